import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import {
  collection,
  live,
  RowsSource,
  type Query,
} from '../../../src/services/collections/index.ts';
import { codeOf } from '../../../src/kit/errors.ts';
import { NETWORK, World } from '../../support/world.ts';
import { clientOf, fill, open, statesOf, type Shift } from './live/planner.ts';

const LOCAL_FIRST = { localFirst: true } as const;

/** Longer than a read waits for a majority. */
const WAIT_MS = 70_000;

/** Seven browsers have three shifts. The first six hold the replicas, and the last one a standby copy. */
function withShifts(
  test: (world: World, rings: readonly Tabring[]) => Promise<void>,
): Promise<void> {
  const world = new World({ network: NETWORK });
  return world.sim.drive(async () => {
    const rings = await world.joinAll(7);
    await fill(open(rings[0]), 3);
    await world.sim.sleep(60_000);
    expect(rings.map(ring => ring.snapshot().standby?.isCurrent).at(-1)).to.equal(true);
    await test(world, rings);
  });
}

/** All browsers crash, and one comes back. `meet` brings the others back. */
async function returnAlone({ sim }: World, rings: readonly Tabring[], index: number) {
  for (const ring of rings) sim.crash(ring);
  const ring = await sim.reload(rings[index]!);
  const meet = () => Promise.all(rings.filter((_, at) => at !== index).map(one => sim.reload(one)));
  return { ring, meet };
}

/** Records the keys of each report, and the code of each error. */
function reportsOf(
  query: Query<Shift>,
  options: { localFirst?: boolean; size?: number } = LOCAL_FIRST,
): string[] {
  const reports: string[] = [];
  query.observe(
    (rows, { isLocal }) =>
      reports.push(`${isLocal ? 'local' : 'confirmed'} ${rows.map(({ id }) => id).join()}`),
    { ...options, onError: error => reports.push(String(codeOf(error))) },
  );
  return reports;
}

describe('localFirst', () => {
  for (const [copy, index] of [
    ['replica', 1],
    ['standby copy', 6],
  ] as const) {
    it(`shows the ${copy} of a browser that returns alone, and confirmed rows with a majority`, () =>
      withShifts(async (world, rings) => {
        const { ring, meet } = await returnAlone(world, rings, index);
        const { shifts, board } = open(ring);
        const query = shifts.where({ day: 'mon' });
        const [reports, usual] = [reportsOf(query), reportsOf(query, {})];
        const states = statesOf(live(ring, board, LOCAL_FIRST));
        await world.sim.sleep(100);
        expect([reports.length, states.length]).to.deep.equal([1, 1]);
        await world.sim.sleep(WAIT_MS);
        expect([...new Set(usual)]).to.deep.equal(['no-majority']);
        expect(reports).to.deep.equal(['local 0,1,2']);
        expect(states).to.have.length(1);
        const { value, ...rest } = states[0]!;
        expect(rest).to.deep.equal({ error: null, isLoading: false, isLocal: true });
        expect(value?.map(({ lead }) => lead?.name)).to.deep.equal([
          'person 0',
          'person 1',
          'person 2',
        ]);

        await meet();
        await world.until(() => reports.length > 1 && states.length > 1, WAIT_MS);
        expect(states.slice(1)).to.deep.equal([{ value, error: null, isLoading: false }]);
        await shifts.delete(0);
        await world.until(() => reports.length > 2 && states.at(-1)?.value?.length === 2);
        expect(reports).to.deep.equal(['local 0,1,2', 'confirmed 0,1,2', 'confirmed 1,2']);
      }));
  }

  it('shows the former replica of a browser that was replaced while it was away', async () => {
    const world = new World({ network: NETWORK });
    const { sim } = world;
    await sim.drive(async () => {
      const [first, second, third, former] = await world.joinAll(4);
      await fill(open(first), 3);
      await sim.sleep(200_000);
      sim.crash(former);
      await sim.sleep(30_000);
      for (const ring of [first, second, third]) {
        sim.close(ring);
        await sim.sleep(2_000);
      }
      // It hears of its replacement from a browser that has no majority either, so it gets no standby copy.
      const met = [await sim.reload(former), await sim.reload(first)];
      await sim.sleep(10_000);
      for (const ring of met) sim.crash(ring);

      const ring = await sim.reload(met[0]!);
      await sim.sleep(60_000); // Longer than a peer keeps items that it does not need.
      const reports = reportsOf(open(ring).shifts.where({}));
      await sim.sleep(100);
      expect(ring.snapshot().replicas).to.include({ activeCells: 0, frozenCells: 0 });
      expect(ring.snapshot().standby).to.equal(null);
      expect(reports).to.deep.equal(['local 0,1,2']);
    });
  });

  it('sorts the rows itself if the copy lacks an index of the page', () =>
    withShifts(async (world, rings) => {
      const { ring } = await returnAlone(world, rings, 1);
      const shifts = collection<Shift>(ring, 'shifts', { indexes: { lead: ['leadId'] } });
      const query = shifts.where({}).orderBy('leadId', { reverse: true });
      const reports = reportsOf(query, { localFirst: true, size: 2 });
      await world.sim.sleep(100);
      expect(reports).to.deep.equal(['local 2,1']);
    }));

  it('reports the missing majority, and no empty list, if the copy lacks the collection', () =>
    withShifts(async (world, rings) => {
      const { ring } = await returnAlone(world, rings, 1);
      const query = collection<Shift>(ring, 'unknown');
      const reports = reportsOf(query.where({}));
      const states = statesOf(live(ring, tx => query.in(tx).where({}).all(), LOCAL_FIRST));
      await world.sim.sleep(WAIT_MS);
      expect([...new Set(reports)]).to.deep.equal(['no-majority']);
      expect(states.map(({ value, error }) => [value, codeOf(error)])).to.deep.equal([
        [undefined, 'no-majority'],
      ]);
    }));

  it('draws pending writes on the last known rows', () =>
    withShifts(async (world, rings) => {
      const { ring, meet } = await returnAlone(world, rings, 1);
      const { shifts } = open(ring);
      const source = new RowsSource(shifts.where({}), LOCAL_FIRST);
      source.listen(() => {});
      const states = statesOf(live(ring, tx => shifts.in(tx).where({}).count(), LOCAL_FIRST));
      await world.sim.sleep(100);
      const deleted = shifts.delete(0);
      await world.sim.sleep(100);
      expect([source.state.rows.length, source.state.isLocal]).to.deep.equal([2, true]);
      expect(states.at(-1)).to.include({ value: 2, isLocal: true });
      await Promise.all([meet(), deleted]);
      await world.until(() => !source.state.isLocal && !states.at(-1)?.isLocal);
      expect(states.map(({ value }) => value)).to.deep.equal([3, 2, 2]);
    }));

  it('keeps confirmed rows while a larger page loads', () =>
    withShifts(async (world, rings) => {
      const query = open(rings[4]!).shifts.where({});
      const marks: boolean[] = [];
      const first = new RowsSource(query, { size: 2, localFirst: true });
      first.listen(() => marks.push(first.state.isLocal));
      await world.until(() => marks.length === 2);
      const second = new RowsSource(query, { size: 3, localFirst: true }, first);
      second.listen(() => marks.push(second.state.isLocal));
      await world.sim.sleep(5_000);
      expect(marks).to.deep.equal([true, false, false]);
    }));

  it('marks the value of offline collections while there is no majority', () =>
    withShifts(async (world, rings) => {
      const before = statesOf(live(rings[1], open(rings[1]!, 'offline').board));
      await world.until(() => before.length > 0);
      await world.sim.sleep(5_000);
      const { ring, meet } = await returnAlone(world, rings, 1);
      const { shifts, board } = open(ring, 'offline');
      await shifts.delete(0);
      const reports = reportsOf(shifts.where({}));
      const states = statesOf(live(ring, board, LOCAL_FIRST));
      await world.sim.sleep(WAIT_MS);
      expect(reports).to.deep.equal(['local 1,2']);
      await meet();
      await world.until(() => !states.at(-1)?.isLocal, WAIT_MS);
      expect(states.map(({ value, isLocal }) => [value?.length, isLocal])).to.deep.equal([
        [2, true],
        [2, undefined],
      ]);
    }));

  it('gives a client confirmed rows only', () =>
    withShifts(async (world, rings) => {
      const client = await clientOf(rings[0]!);
      const { shifts, board } = open(client);
      const reports = reportsOf(shifts.where({}));
      const states = statesOf(live(client, board, LOCAL_FIRST));
      await world.sim.sleep(5_000);
      expect(reports).to.deep.equal(['confirmed 0,1,2']);
      expect(states.map(({ value, isLocal }) => [value?.length, isLocal])).to.deep.equal([
        [3, undefined],
      ]);
    }));
});
