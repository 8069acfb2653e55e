import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { mayStepAside } from '../../../../src/core/replication/lineage/histories.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import type { Tabring } from '../../../../src/index.ts';
import { Simulation, type SimulatedPeer } from '../../../../src/simulation/index.ts';
import { isLong } from '../../../support/scale.ts';

/*
 * Goal: a member notices that the always-on peer's disk was put back, while its own store still has the later writes;
 * and no crash looks like that. A simulated store cannot be set aside: a test with real tabs covers the rest.
 */

const TABLES = ['meta', 'items', 'cells', 'transactions'] as const;
const SEEDS = Array.from({ length: isLong ? 30 : 2 }, (_, i) => i + 1);

/** Returns a function that puts the present content back. */
function imageOf({ store }: SimulatedPeer): () => void {
  const rows = () => TABLES.flatMap(table => [...store.rows(table)]);
  const image = rows();
  return () => {
    const deletions = rows().map(row => ({ ...row, value: undefined }));
    store.commit([...deletions, ...image], store.incarnation);
  };
}

function club(seed: number) {
  const sim = new Simulation({ seed, slotCount: 4, alwaysOn: ['club'] });
  /** For each notice, whether that peer still had the order. */
  const notices: boolean[] = [];
  sim.onEvent.push((host, event) => {
    if (event.type === 'lineage.rolledBack') notices.push(!!host.store.get('items', 'order'));
  });
  const join = (role: 'always-on' | 'member' | 'guest') => sim.join({ network: 'club', role });
  return { sim, notices, join };
}

describe('the history of an always-on peer', () => {
  for (const seed of SEEDS) {
    for (const ann of ['returns', 'stays open', 'returns behind a guest'] as const) {
      it(`shows a rollback to a member that ${ann}, seed ${seed}`, async () => {
        const { sim, notices, join } = club(seed);
        await sim.drive(async () => {
          const [peer, member] = [await join('always-on'), await join('member')];
          await member.put('price', 'monday');
          await sim.sleep(3_000);
          const putBack = imageOf(sim.tabOf(peer));
          await member.put('order', 'tuesday');
          await sim.sleep(2_000);
          sim.crash(peer);
          if (ann !== 'stays open') sim.close(member);
          putBack();
          await sim.reload(peer);
          const bob = await join('guest');
          // The new run comes further than the lost one had.
          for (let i = 0; i < 8; i++) await bob.put('price', i).then(() => sim.sleep(1_000));
          if (ann === 'returns behind a guest') sim.crash(peer);
          if (ann !== 'stays open') await sim.reload(member);
          await sim.sleep(10_000);
          expect(notices).to.deep.equal([true]);
        });
      });
    }

    it(`shows no rollback after crashes in the middle of writes, seed ${seed}`, async () => {
      const { sim, notices, join } = club(seed);
      await sim.drive(async () => {
        const tabs: Tabring[] = [];
        for (const role of ['always-on', 'member', 'member'] as const) tabs.push(await join(role));
        let stepCount = 0;
        sim.onSend.push((_host, message) => {
          stepCount += Number(
            message.type === 'lineage.history' && message.histories[0]!.count > 0,
          );
        });
        for (let round = 0; round < 12; round++) {
          tabs[1]!.put('price', round).catch(() => {}); // The crash may interrupt it.
          await sim.sleep(sim.random.between(0, 2_000));
          const at = sim.random.pick([0, 0, 1, 2]);
          sim.crash(tabs[at]!);
          sim.setClockOffset(tabs[0]!, sim.random.between(-60_000, 60_000));
          tabs[at] = await sim.reload(tabs[at]!);
        }
        await sim.sleep(5_000);
        expect(stepCount).to.be.above(0);
        expect(notices).to.deep.equal([]);
      });
    });
  }

  it('lets a member step aside only if the other owners keep a majority without it', () => {
    const peers = { self: 'a' as PeerId, alwaysOn: 'p' as PeerId };
    const may = (owners: string): boolean =>
      mayStepAside([{ owners: owners.split('') } as unknown as View], peers);
    expect(['pppa', 'pppb', 'ppaa', 'abcd'].map(may)).to.deep.equal([true, true, false, false]);
  });
});
