// A row may have more levels than fit into an entry.
import { expect } from 'chai';
import type { Value } from '../../../../src/index.ts';
import { history, type HistoryPage } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { until, withRings } from '../../../support/world.ts';
import { entriesOf, newest, storedOf } from './club.ts';

const nested = (depth: number, leaf: Value): Value =>
  depth === 0 ? leaf : [nested(depth - 1, leaf)];

describe('a deep row in the history', () => {
  for (const [size, text] of [
    ['small', ''],
    ['large', 'x'.repeat(5_000)],
  ] as const) {
    it(`is listed, reverted and erased whole (${size} entries)`, () =>
      withRings({ count: 1 }, async ([ring], sim) => {
        const rows = collection(ring, 'rows');
        const log = history(ring, { of: [rows] });
        let shown: HistoryPage | undefined;
        log.observe(page => (shown = page));

        const first = { id: 'a', tree: nested(63, `first${text}`) };
        const second = { id: 'a', tree: nested(61, `second${text}`) };
        await rows.insertAll([first]);
        await rows.put(second);
        await rows.delete('a');
        await until(sim, () => shown?.entries.length === 3);
        expect(shown!.entries.map(({ canRevert }) => canRevert)).to.eql([true, true, true]);

        // A tab of 0.8.0 refuses to revert an entry with a count.
        const stored = (await storedOf(ring)).map(row => JSON.parse(row) as [string, object]);
        const entries = stored.filter(([key]) => /^[ef]/.test(key));
        expect(entries).to.have.length(text ? 6 : 3);
        for (const [, entry] of entries) expect(entry).to.include({ count: 1 });

        const [deleted, updated, inserted] = await entriesOf(log);
        expect(inserted!.changes[0]!.after).to.eql(first);
        await log.revert(deleted!.id);
        expect(await rows.get('a')).to.eql(second);
        await log.revert(updated!.id);
        expect(await rows.get('a')).to.eql(first);
        await log.revert(inserted!.id);
        expect(await rows.get('a')).to.equal(undefined);

        await log.erase({ collection: rows, id: 'a' });
        expect((await storedOf(ring)).filter(row => !row.startsWith('["d'))).to.eql([]);
      }));
  }

  it('is not reverted after another row of its entry was erased', () =>
    withRings({ count: 1 }, async ([ring]) => {
      const rows = collection(ring, 'rows');
      const log = history(ring, { of: [rows] });
      await ring.transaction(async tx => {
        await rows.in(tx).insert({ id: 'deep', tree: nested(63, 1) });
        await rows.in(tx).insert({ id: 'flat' });
      });

      await log.erase({ collection: rows, id: 'flat' });
      const entry = await newest(log);
      expect(entry.changes[0]!.after).to.eql({ id: 'deep', tree: nested(63, 1) });
      expect(await codeOf(log.revert(entry.id))).to.equal('irreversible');
    }));
});
