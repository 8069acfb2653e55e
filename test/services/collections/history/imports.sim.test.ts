// A call that commits several times is one entry, with one revert.
import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import {
  history,
  RevertError,
  type HistoryPage,
} from '../../../../src/services/collections/history/index.ts';
import { collection, importFile } from '../../../../src/services/collections/index.ts';
import { inHome } from '../../../runtime/vault/home.ts';
import { codeOf } from '../../../support/errors.ts';
import { long } from '../../../support/scale.ts';
import { until, withRings } from '../../../support/world.ts';
import { entriesOf, newest, openClub, storedIdsOf } from './club.ts';

const events = (count: number, title = 'Event') =>
  Array.from({ length: count }, (_, at) => ({ id: `e${at}`, title: `${title} ${at}` }));

const csvOf = (rows: ReturnType<typeof events>) =>
  ['id,title', ...rows.map(({ id, title }) => `${id},${title}`)].join('\n');

/** The number of commits in which the newest entry was stored. */
async function commitCountOf(ring: Tabring, id: string): Promise<number> {
  const ids = (await storedIdsOf(ring)).filter(one => one.startsWith(id.slice(0, -4)));
  const read = (one: string) => ring.partition(`tabring/history/${one.at(-1)}`).get(`e${one}`);
  const parts = (await Promise.all(ids.map(read))) as { commit: string }[];
  return new Set(parts.map(({ commit }) => commit)).size;
}

describe('an import in the history', () => {
  for (const [declare, format, textOf] of [
    [it, 'CSV', csvOf],
    [long(it), 'JSON', JSON.stringify],
  ] as const) {
    declare(
      `is one entry, and one transaction takes it back (${format})`,
      inHome(async home => {
        const club = openClub(await home.open(), 'Ann', { inSteps: true });
        const { ring, log } = club;
        await importFile(club.events, textOf(events(100)));
        const [entry, ...others] = await entriesOf(log);
        expect(others).to.eql([]);
        expect(entry).to.include({ rowCount: 100, canRevert: true, author: 'Ann' });
        expect(entry!.changes.map(({ after }) => after)).to.have.deep.members(events(100));
        expect(await commitCountOf(ring, entry!.id)).to.be.above(4);

        // A round trip for each row would take longer.
        expect(await log.revert(entry!.id, { timeoutMs: 3_000 })).to.equal(true);
        expect(await club.events.where({}).count()).to.equal(0);
        expect(await log.revert(entry!.id)).to.equal(false);
        const revert = await newest(log);
        expect(revert).to.include({ reverts: entry!.id, rowCount: 100 });
        expect(await commitCountOf(ring, revert.id)).to.equal(1);

        await log.revert(revert.id);
        expect(await club.events.where({}).count()).to.equal(100);
      }),
    );
  }

  it('is one line of a page and of an observer, also with edits in between', () =>
    withRings({ count: 1 }, async ([ring], sim) => {
      const club = openClub(ring, 'Ann', { inSteps: true });
      const { log } = club;
      const row = { collection: 'events', id: 'e50' };
      const shown: Record<string, HistoryPage> = {};
      log.observe(page => (shown['all'] = page), { size: 2 });
      await club.events.insert({ id: 'first', title: 'First' });
      let between: Promise<unknown> | undefined;
      const onProgress = () => void (between ??= club.events.insert({ id: 'mid', title: 'Mid' }));
      await importFile(club.events, csvOf(events(200)), { onProgress });
      await between;
      await club.events.where({ id: { from: 'e', to: 'f' } }).delete();

      const counts: number[] = [];
      for (let after: string | null | undefined; after !== null;) {
        const page: HistoryPage = await log.page({ size: 1, after });
        counts.push(page.entries[0]!.rowCount);
        after = page.end;
      }
      expect(counts).to.eql([200, 1, 200, 1]);

      log.observe(page => (shown['row'] = page), { row });
      await until(sim, () => shown['row'] && shown['all']?.entries[0]?.rowCount === 200);
      for (const { entries } of [shown['row']!, await log.page({ row })]) {
        expect(entries.map(({ rowCount }) => rowCount)).to.eql([200, 200]);
        expect(entries[1]!.changes.map(({ id }) => id)).to.include('e50');
      }
    }));

  it('brings back the rows that it has replaced, after a later edit is taken back', () =>
    withRings({ count: 1 }, async ([ring]) => {
      const club = openClub(ring, 'Ann', { inSteps: true });
      const { log } = club;
      await club.events.insertAll(events(60, 'Old'));
      // The first row takes the title of the second, so the import writes them in separate calls.
      const [, , ...others] = events(80);
      const imported = [{ id: 'e0', title: 'Old 1' }, { id: 'e1', title: 'New' }, ...others];
      await importFile(club.events, csvOf(imported), { replace: true });
      const { id } = await newest(log);
      await club.events.update('e3', { title: 'Renamed' });
      const later = await newest(log);

      const refusal = (await log.revert(id).catch((error: unknown) => error)) as RevertError;
      expect(refusal.message).to.include('"e3"').and.to.include(later.id);
      expect(await club.events.where({}).count()).to.equal(80);

      await log.revert(later.id);
      await log.revert(id);
      expect(await club.events.where({}).all()).to.have.deep.members(events(60, 'Old'));
    }));

  it('is later than an edit that it has overwritten, although it began earlier', () =>
    withRings({ count: 2 }, async ([ring, other]) => {
      const bob = openClub(other, 'Bob', { inSteps: true });
      const { events: rows, log } = openClub(ring, 'Ann', { inSteps: true });
      await rows.insert({ id: 'e199', title: 'Old' });
      let edit: Promise<unknown> | undefined;
      const onProgress = (count: number): void => {
        if (count > 0) edit ??= bob.events.update('e199', { title: 'Edited' });
      };
      await importFile(rows, csvOf(events(200)), { replace: true, onProgress });
      await edit;
      const [edited, imported] = await entriesOf(log);
      expect(edited!.changes[0]!.before).to.eql({ title: 'Old' });

      const refusal = await log.revert(edited!.id).catch((error: unknown) => error);
      expect((refusal as RevertError).laterEntry?.id).to.equal(imported!.id);

      await log.revert(imported!.id);
      expect(await log.revert(edited!.id)).to.equal(true);
      expect(await rows.where({}).all()).to.eql([{ id: 'e199', title: 'Old' }]);
    }));

  it('is not in the way after a revert whose entry is short', () =>
    withRings({ count: 1, degree: 1 }, async ([ring]) => {
      const rows = collection(ring, 'rows');
      const scans = (letter: string) =>
        Array.from({ length: 24 }, (_, id) => ({ id, scan: letter.repeat(70_000) }));
      await rows.insertAll(scans('o'));
      const log = history(ring, { of: [rows] });
      for (const { id } of scans('')) await rows.update(id, { isChecked: true });
      const edits = await entriesOf(log);
      await rows.insertAll(scans('n'), { replace: true });

      await log.revert((await newest(log)).id);
      const { changes, canRevert } = await newest(log);
      expect(canRevert).to.equal(false);
      const named = new Set(changes.map(({ id }) => id));
      const unnamed = edits.find(edit => !named.has(edit.changes[0]!.id));
      expect(await log.revert(unnamed!.id)).to.equal(true);
    }));

  it('takes several transactions if it is too large for one, and resumes', () =>
    withRings({ count: 1, degree: 1 }, async ([ring]) => {
      const rows = collection<{ id: number; scan: string }>(ring, 'rows');
      const scans = (letter: string) =>
        Array.from({ length: 55 }, (_, id) => ({ id, scan: letter.repeat(100_000) }));
      const oldCount = async () =>
        (await rows.where({}).all()).filter(({ scan }) => scan.startsWith('o')).length;
      await rows.insertAll(scans('o'));
      const first = history(ring, { of: [rows] });
      await rows.insertAll(scans('n'), { replace: true });
      const { id } = await newest(first);

      await rows.update(0, { scan: 'edited' });
      expect(await codeOf(first.revert(id))).to.equal('changed');
      expect(await oldCount(), 'a later entry stops it at the start').to.equal(0);
      await first.revert((await newest(first)).id);

      // Only its values reveal an edit without an entry.
      await first.close();
      await rows.update(0, { scan: 'edited' });
      const log = history(ring, { of: [rows] });
      expect(await codeOf(log.revert(id))).to.equal('changed');
      expect(await oldCount()).to.be.within(1, 54);
      expect(await newest(log)).to.include({ reverts: id, isPartial: true });

      await log.close();
      await rows.put(scans('n')[0]!);
      const last = history(ring, { of: [rows] });
      expect(await last.revert(id)).to.equal(true);
      expect(await oldCount()).to.equal(55);
      expect(await newest(last))
        .to.include({ reverts: id })
        .and.not.to.have.property('isPartial');
    }));
});

describe('a refused revert', () => {
  it('names the row and the later entry', () =>
    withRings({ count: 1 }, async ([ring]) => {
      const { events: rows, signups, log } = openClub(ring, 'Ann');
      const idOf = async (write: Promise<unknown>) => (await write, (await newest(log)).id);
      const refusalOf = async (id: string) => {
        const error = await log.revert(id).catch((thrown: unknown) => thrown);
        expect(error).to.be.instanceOf(RevertError);
        const { code, change, laterEntry } = error as RevertError;
        return [code, change.id, laterEntry?.id];
      };

      const inserted = await idOf(rows.insertAll(events(3)));
      const signed = await idOf(signups.insert({ id: 'Cy', event: 'e2', name: 'Cy' }));
      expect(await refusalOf(inserted)).to.eql(['referenced', 'e2', signed]);

      const renamed = await idOf(rows.update('e1', { title: 'Lunch' }));
      expect(await refusalOf(inserted)).to.eql(['changed', 'e1', renamed]);

      const reused = await idOf(rows.insert({ id: 'other', title: 'Event 1' }));
      expect(await refusalOf(renamed)).to.eql(['duplicate', 'e1', reused]);

      const left = await idOf(signups.delete('Cy'));
      const cancelled = await idOf(rows.delete('e2'));
      expect(await refusalOf(left)).to.eql(['not-found', 'Cy', cancelled]);

      await log.close();
      await rows.update('other', { seats: 1 });
      const error = await history(ring, { of: [rows] })
        .revert(reused)
        .catch((one: unknown) => one);
      expect(error).to.deep.include({ code: 'changed', laterEntry: null });
    }));

  for (const isAlone of [true, false]) {
    it(
      `says at once that the page is offline (${isAlone ? 'alone' : 'beside another person'})`,
      inHome(async home => {
        const { sim } = home;
        if (!isAlone) await home.open();
        const { ring, events: rows, log } = openClub(await home.open(), 'Ann');
        await rows.insert({ id: 'a', title: 'Picnic' });
        const { id } = await newest(log);
        await sim.sleep(5_000); // The first download of the log would get the time that a slow line needs.
        sim.vault.cutOff.add(ring.id);
        sim.partition([[ring.id]]);
        await until(sim, () => ring.snapshot().vault?.status === 'away');

        const startMs = sim.nowMs;
        expect(await codeOf(log.revert(id))).to.equal('unreachable');
        expect(sim.nowMs - startMs).to.be.below(1_000);
      }),
    );
  }
});
