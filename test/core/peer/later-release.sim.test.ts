import { expect } from 'chai';
import { encode } from '../../../src/core/kernel/codec.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import { likeLaterRelease } from '../../support/later-release.ts';
import { runOverlay } from '../../simulation/workloads/overlay-run.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { grow } from '../scenario/helpers.ts';
import { isLong, long } from '../../support/scale.ts';

/** Two peers without a link, and one that has a link to the first: whatever goes to the second is passed on. */
function farApart(sim: Simulation): Record<'by' | 'at' | 'far', SimulatedPeer> {
  for (const at of sim.members) {
    const linked = sim.members.filter(({ id }) => at.peer?.links.isOpen(id));
    const far = sim.members.find(other => other !== at && !linked.includes(other));
    const [by] = linked;
    if (far && by) return { by, at, far };
  }
  throw new Error('everybody has a link to everybody');
}

describe('a peer that receives messages of a later release (simulated)', function () {
  this.timeout(120_000);

  for (const workload of ['append', 'set', 'range'] as const) {
    const test = workload === 'range' ? it : long(it);

    test(`ignores unknown fields, and runs the ${workload} workload correctly under faults`, () => {
      const faults = ['crash', 'churn', 'partition', 'link', 'disk'] as const;
      const options = { seed: 3, nodes: 6, durationMs: 8_000, faults, workload };
      const { found, work } = runOverlay({
        ...options,
        placement: 'auto',
        slotCount: isLong ? 64 : 8,
        tamper: likeLaterRelease,
      });
      expect(found).to.deep.equal([]);
      expect(work['transactionsCommitted']).to.be.above(20);
    });
  }

  it('forwards a request of an unknown type, and its target answers routing.unknown', () => {
    const sim = grow(24, { seed: 1, config: { hasReplicas: isLong } });
    const { by, at, far } = farApart(sim);
    const answers: string[] = [];
    sim.onSend.push((host, message) => {
      if (message.type === 'route.answer') answers.push(`${host.id} ${message.payload.type}`);
    });
    const question: Value = {
      type: 'route.forward',
      key: far.peer!.ring.state.self.position,
      request: 7,
      root: null,
      ideal: null,
      only: far.id,
      trail: [by.id],
      incarnation: 1,
      payload: { type: 'future.question', about: ['anything'] },
    };
    const counted = (host: SimulatedPeer): number =>
      host.peer!.counters.get('message.unknown') ?? 0;
    sim.inject(at, by.id, encode(question));
    sim.run(2_000);
    expect(counted(at), 'it only passes it on').to.equal(0);
    expect(counted(far)).to.equal(1);
    expect(answers).to.include(`${far.id} routing.unknown`);
  });

  it('counts a link message of an unknown type as unknown, not as malformed', () => {
    const sim = grow(3, { seed: 2 });
    const [at, by] = sim.members as [SimulatedPeer, SimulatedPeer];
    sim.inject(at, by.id, encode({ type: 'future.news', of: 1 }));
    expect(at.peer!.counters.get('message.unknown')).to.equal(1);
    expect(at.peer!.counters.get('message.malformed')).to.equal(undefined);
  });
});
