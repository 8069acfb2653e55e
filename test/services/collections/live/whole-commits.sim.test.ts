import { expect } from 'chai';
import { live } from '../../../../src/services/collections/index.ts';
import { isLong, long } from '../../../support/scale.ts';
import { SPREAD, untilWhole, World } from '../../../support/world.ts';
import { delayReports } from '../late-reports.ts';
import { clientOf, fill, MODES, open, statesOf } from './planner.ts';

/*
 * Goal: a live function shows only committed states, and keeps up with constant writers. Method: the reports of each run
 * reach the reader with another delay, while a peer writes several runs of two collections without a pause.
 */

/** Enough for two runs. */
const COUNT = 300;

/** A peer's code serves a gateway, so clients show most. */
const USUAL = MODES.filter(({ isClient, copies }) => isLong || (copies === 'offline') !== isClient);

for (const { isClient, copies, name } of USUAL) {
  describe(`a live join of ${name}, beside a constant writer,`, () => {
    async function setUp(world: World) {
      const [writer] = await world.joinAll(3);
      await untilWhole(world.sim);
      const own = open(writer);
      await fill(own, COUNT);
      const reader = await world.join({ role: 'guest' });
      delayReports(reader);
      const store = isClient ? await clientOf(reader) : reader;
      return { writer, own, store, db: open(store, copies) };
    }

    // offline/whole-commits.sim.test.ts has a live join of offline copies too.
    const declare = copies === 'offline' ? long(it) : it;
    declare(
      'shows whole commits in their order, and keeps up even if each makes it read another row',
      () => {
        const latency = { type: 'uniform', minMs: 5, maxMs: 60 } as const;
        // In spread placement, different owners report the parts of a commit.
        const world = new World({ degree: 3, join: SPREAD, network: { latency } });
        return world.sim.drive(
          async () => {
            const { writer, own, store, db } = await setUp(world);
            const states = statesOf(
              live(store, async tx => {
                const [first, last] = await Promise.all(
                  [0, COUNT - 1].map(id => db.shifts.in(tx).get(id)),
                );
                return [
                  first!.round,
                  last!.round,
                  (await db.people.in(tx).get(first!.leadId))!.round,
                ];
              }),
            );
            await world.until(() => states.length > 0, 60_000);
            let round = 0;
            const writeUntil = async (
              count: number,
              write: () => Promise<unknown>,
            ): Promise<void> => {
              for (const [start, seen] = [round, states.length]; states.length < seen + count;) {
                expect(++round - start, `commits before it has shown ${count}`).to.be.below(120);
                await write();
              }
              await world.until(() => states.at(-1)!.value!.every(one => one === round), 60_000);
            };
            const together = (leadId: number) =>
              writer.transaction(async tx => {
                await Promise.all([
                  own.shifts.in(tx).update(0, { round, leadId }),
                  own.shifts.in(tx).update(COUNT - 1, { round }),
                  own.people.in(tx).update(leadId, { round }),
                ]);
              });
            await writeUntil(6, () => together(round));
            await writeUntil(6, () => together(0));
            expect(
              states.filter(({ value, error }) => error ?? new Set(value).size > 1),
            ).to.deep.equal([]);

            // Copies have whole commits, but may get independent ones in another order.
            if (copies === 'offline') return;
            const count = states.length;
            await writeUntil(12, async () => {
              await own.people.update(0, { round });
              await own.shifts.update(COUNT - 1, { round });
              await own.shifts.update(0, { round });
            });
            const isPrefix = ([first = 0, last = 0, lead = 0]: number[]) =>
              first <= last && last <= lead && lead <= first + 1;
            expect(states.slice(count).filter(({ value }) => !isPrefix(value!))).to.deep.equal([]);
          },
          { withinMs: 3_600_000 },
        );
      },
    );
  });
}
