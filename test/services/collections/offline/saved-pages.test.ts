import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import { collection, outbox, RowsSource } from '../../../../src/services/collections/index.ts';
import { devices } from '../../../../src/services/collections/local/offline/disk/device.ts';
import { Household } from './household.ts';
import type { SimulatedBrowser } from './simulated-browser.ts';

const FIELDS = { id: v.number(), text: v.string() };
const ROWS = Array.from({ length: 510 }, (_, id) => ({ id, text: `note ${id}` }));
const SLOW_MS = 5_000;

const sleep = (ring: Tabring, ms: number) => new Promise<void>(done => ring.after(ms, done));

function show(ring: Tabring, fields = FIELDS) {
  const notes = collection(ring, 'notes', { row: v.object(fields), offline: true });
  const view = new RowsSource(notes.where({}), 2);
  view.listen(() => {});
  return { ring, notes, view };
}

/** Reloads the tab with a disk that takes long to list rows, and returns while it does. */
async function reload(browser: SimulatedBrowser, former: Tabring, fields = FIELDS) {
  const ring = await browser.open(former);
  const device = devices.get(ring)!;
  devices.set(ring, {
    ...device,
    async transact(mode, work) {
      let isSlow = false;
      const result = await device.transact(mode, tx =>
        work({
          ...tx,
          list(from, to) {
            isSlow ||= from.startsWith('pack/');
            return tx.list(from, to);
          },
        }),
      );
      if (isSlow) await sleep(ring, SLOW_MS);
      return result;
    },
  });
  const page = show(ring, fields);
  await sleep(ring, 200);
  return page;
}

type Visit = ReturnType<typeof show> & { household: Household; browser: SimulatedBrowser };

function afterVisit(work: (visit: Visit) => Promise<void>): Promise<void> {
  return Household.withHost(async household => {
    const [browser, ring] = await household.open('ann');
    const page = show(ring);
    await page.notes.insertAll(ROWS);
    await household.until(() => browser.disk.records.has('pages/notes'));
    await work({ ...page, household, browser });
  });
}

describe('the saved pages of an offline collection', () => {
  it('show rows and pending edits before the copy is read, and never hide a new write', () =>
    afterVisit(async ({ household, browser, ring, notes }) => {
      household.sim.partition([[ring.id]]);
      await notes.insert({ id: -1, text: 'pending' });
      await sleep(ring, 1_000);
      const next = await reload(browser, ring);
      const early = next.view.state;
      const rows = [{ id: -1, text: 'pending' }, ROWS[0]];
      expect(early).to.deep.include({ rows, pending: new Set([-1]), hasMore: true, isLocal: true });
      const read = (from = -1) =>
        next.notes.where(from < 0 ? {} : { id: { from } }).page({ size: 2, optimistic: true });
      const first = await Promise.race([read(), sleep(next.ring, 100)]);
      expect(first?.rows).to.deep.equal(rows);
      const other = read(7);
      const [, afterWrite] = await Promise.all([next.notes.delete(-1), read()]);
      expect((await other).rows).to.deep.equal(ROWS.slice(7, 9));
      expect(afterWrite.rows).to.deep.equal(ROWS.slice(0, 2));
      expect(next.view.state.rows).to.deep.equal(ROWS.slice(0, 2));
    }));

  for (const isCommitted of [false, true]) {
    it(`are not used if they lack a ${isCommitted ? 'committed' : 'pending'} edit`, () =>
      afterVisit(async ({ household, browser, ring, notes }) => {
        const { records } = browser.disk;
        const old = records.get('pages/notes');
        if (!isCommitted) household.sim.partition([[ring.id]]);
        await notes.delete(0);
        if (isCommitted) await outbox(ring).flush();
        browser.crash(ring);
        expect(JSON.stringify([...records]).includes('"note 0"')).to.equal(!isCommitted);
        records.set('pages/notes', old); // A tab of an earlier release leaves the record as it is.
        const { view } = await reload(browser, ring);
        expect(view.state.isLoading).to.equal(true);
        await household.until(() => !view.state.isLoading);
        expect(view.state.rows).to.deep.equal(ROWS.slice(1, 3));
      }));
  }

  it('get the defaults of a newer page', () =>
    afterVisit(async ({ browser, ring }) => {
      const fields = { ...FIELDS, color: v.optional(v.string(), 'red') };
      const { view } = await reload(browser, ring, fields);
      expect(view.state.rows[0]).to.deep.equal({ ...ROWS[0], color: 'red' });
    }));
});
