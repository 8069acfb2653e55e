import { expect } from 'chai';
import type { PeerId, Tabring } from '../../../src/index.ts';
import { TRIP_MS, withDelays } from '../../api/places.ts';
import { NETWORK, untilWhole, World } from '../../support/world.ts';

type Cost = { readonly trips: number; readonly isProposed: boolean };

/** The cost of the first tab's tenth put, when the line of the last tab is slower by this factor. */
async function costOfPut(roles: readonly ('member' | 'always-on')[], factor: number) {
  const world = new World({ network: NETWORK });
  const { sim } = world;
  let slow: PeerId | undefined;
  let cost: Cost | undefined;
  const run = async (): Promise<void> => {
    const rings: Tabring[] = [];
    for (const role of roles) rings.push(await world.join({ role }));
    await untilWhole(sim);
    const [first, last] = [rings[0]!, rings.at(-1)!];
    slow = last.id;
    let isProposed = false;
    sim.onSend.push((_, message) => {
      isProposed ||= 'payload' in message && message.payload.type === 'transaction.accept';
    });
    for (let i = 0; i < 10; i++) {
      await sim.sleep(1_000);
      const startMs = sim.nowMs;
      isProposed = false;
      await first.put('key', i);
      cost = { trips: Math.round((sim.nowMs - startMs) / TRIP_MS), isProposed };
    }
    await sim.sleep(1_000);
    expect(await last.get('key', { consistency: 'local' })).to.equal(9);
  };
  await withDelays(
    (from, to, usualMs) => (from === slow || to === slow ? factor * usualMs : usualMs),
    () => sim.drive(run, { withinMs: 600_000 }),
  );
  return cost;
}

describe('a commit beside a slow owner, which still gets the value,', () => {
  const members = ['member', 'member', 'member', 'member'] as const;

  it('takes two round trips to the fast owners', async () => {
    expect(await costOfPut(members, 8)).to.deep.equal({ trips: 2, isProposed: true });
  });

  it('waits for the last vote if that is sooner than a proposal', async () => {
    expect(await costOfPut(members, 1.4)).to.deep.equal({ trips: 1, isProposed: false });
  });

  it('takes no round trip if the writer is an always-on peer', async () => {
    expect((await costOfPut(['always-on', 'member'], 8))?.trips).to.equal(0);
  });
});
