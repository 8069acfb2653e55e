import { expect } from 'chai';
import type { SimulationOptions } from '../../../src/simulation/index.ts';
import { typeOf } from '../messaging/helpers.ts';
import { bytes, get, grow, put } from '../scenario/helpers.ts';
import { finish, readAll } from './helpers.ts';

/** Commits reads, writes and blind writes on three owners. Returns the messages that told the outcome. */
function outcomeMessages(options: Partial<SimulationOptions> = {}): string[] {
  const sim = grow(3, { seed: 1, degree: 3, slotCount: 4, ...options });
  const manager = sim.members[0]!;
  for (const key of ['a', 'c', 'e', 'e']) put(sim, manager, key, 'old');
  finish(sim);
  const items = [
    ...readAll(sim, manager, ['a', 'b', 'c', 'd'], { c: 'new', d: 'new' }),
    ...['e', 'f'].map(key => ({ key, base: null, value: bytes('new') })),
  ];
  const types: string[] = [];
  sim.onSend.push((_, message) => types.push(typeOf(message)));
  const result = sim.await(manager, { type: 'commit', items, attempt: 0 });
  if (result.type !== 'committed') throw new Error(result.type);
  finish(sim);
  for (const { peer } of sim.members) {
    const stored = items.slice(2).map(({ key }) => peer?.keeper?.items.version(key));
    expect(stored).to.deep.equal(result.versions.slice(2));
  }
  const values = items.map(({ key }) => get(sim, manager, key));
  expect(values).to.deep.equal(['old', null, 'new', 'new', 'new', 'new']);
  return types.flatMap(type => /^transaction\.(agreed|decide)$/.exec(type)?.[1] ?? []);
}

/** Changes the payload of each message of this type. */
function changing(
  type: string,
  change: (payload: Record<string, unknown>) => object,
): Partial<SimulationOptions> {
  return {
    tamper: (_, __, message) =>
      message.type === 'route.forward' && message.payload.type === type
        ? ({ ...message, payload: change(message.payload) } as typeof message)
        : message,
  };
}

describe('the outcome of a large unanimous commit (simulated)', () => {
  it("is sent as counters, from which the owners derive the manager's versions", () => {
    expect(outcomeMessages()).to.deep.equal(['agreed', 'agreed']);
  });

  it('is sent in full to owners that have not asked for the short form', () => {
    const older = changing('transaction.vote', ({ type, id, votes }) => ({ type, id, votes }));
    expect(outcomeMessages(older)).to.deep.equal(['decide', 'decide']);
  });

  it('is sent again in full to owners that cannot derive it', () => {
    const cut = changing('transaction.agreed', agreed => ({ ...agreed, counters: [1] }));
    expect(outcomeMessages(cut)).to.deep.equal(['agreed', 'agreed', 'decide', 'decide']);
  });
});
