import { expect } from 'chai';
import { rowKey } from '../../../../src/services/collections/model/index-entry.ts';
import * as v from 'valibot';
import type { Tabring } from '../../../../src/index.ts';
import {
  collection,
  exportFile,
  importFile,
  UndoManager,
  type Attachment,
} from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { codeOf, errorOf } from '../../../support/errors.ts';
import { withRings } from '../../../support/world.ts';
import { firstRunOf } from '../first-run.ts';
import { pinFaults } from './pin-faults.ts';

const File = v.nullish(v.object({ id: v.string(), size: v.number() }));
const Doc = v.object({ id: v.string(), folder: v.nullish(v.string()), front: File, back: File });
const FIELDS = ['front', 'back'] as const;
const MINUTE_MS = 60_000;

const foldersOf = (ring: Tabring) => collection(ring, 'folders');
const docsOf = (ring: Tabring, files: readonly (typeof FIELDS)[number][] = FIELDS) =>
  collection(ring, 'docs', {
    row: Doc,
    files,
    references: { folder: { to: foldersOf(ring), onDelete: 'cascade' } },
  });

async function addTwo(ring: Tabring): Promise<[Attachment, Attachment]> {
  const files = await openFiles(ring);
  return [await files.add(new Uint8Array(3_000)), await files.add('small')];
}

describe('the pins of attachments', () => {
  it('follow every kind of write, also in a tab that does not declare them', () =>
    withRings({ count: 2, settleMs: 0 }, async ([ring, other], sim) => {
      const [docs, [a, b], undo] = [docsOf(ring), await addTwo(ring), new UndoManager(ring)];
      const many = Array.from({ length: 30 }, (_, at) => ({
        id: `m${at}`,
        front: a,
        back: at % 2 ? b : a,
      }));
      let text = '';
      const steps = {
        insert: () => docs.insert({ id: 'x', front: a }),
        move: () => docs.update('x', { front: b, back: a }),
        put: () => docs.put({ id: 'x', back: b }),
        delete: () => undo.transaction(tx => docs.in(tx).delete('x')),
        undo: () => undo.undo(),
        together: () =>
          ring.transaction(tx =>
            Promise.all(['y', 'z'].map(id => docs.in(tx).insert({ id, front: b }))),
          ),
        child: () =>
          foldersOf(ring)
            .insert({ id: 'f' })
            .then(() => docs.update('y', { folder: 'f' })),
        cascade: () => foldersOf(other).delete('f'),
        undeclared: () => collection(other, 'docs').update('z', { front: { ...a } }),
        insertAll: () => docs.insertAll(many),
        rebuild: () => docs.rebuild(),
        export: async () =>
          (text = await sim.external((await exportFile(docs, { format: 'csv' })).text())),
        clear: () => docs.clear(),
        import: () => importFile(docs, text),
      };
      for (const [name, step] of Object.entries(steps)) {
        await step();
        expect(await pinFaults(ring, [docs], FIELDS), name).to.deep.equal([]);
      }
      expect([
        await docs.where({}).count(),
        (await docsOf(other).file('z', 'front')).size,
      ]).to.deep.equal([32, 3_000]);
    }));

  it('are set by a bulk insert that no constraint slows down', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const [docs, [a]] = [collection(ring, 'any', { files: ['file'] }), await addTwo(ring)];
      await docs.ready();
      await docs.insertAll([1, 2].map(id => ({ id, file: { ...a } })));
      expect(await pinFaults(ring, [docs], ['file'])).to.deep.equal([]);
    }));

  it('cost a bulk insert and a deletion no commits if the rows have no files', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring], sim) => {
      const rows = Array.from({ length: 150 }, (_, id) => ({ id, file: null }));
      let commitCount = 0;
      ring.addEventListener('transaction', () => (commitCount += 1));
      const commitsOf = async (name: string, files: 'file'[]): Promise<number[]> => {
        const docs = collection(ring, name, { files });
        await docs.ready();

        const counts: number[] = [];
        for (const call of [() => docs.insertAll(rows), () => docs.clear()]) {
          await sim.sleep(5_000);
          commitCount = 0;
          expect(await call()).to.equal(rows.length);
          counts.push(commitCount);
        }
        return counts;
      };

      const plain = await commitsOf('plain', []);
      expect(Math.min(...plain)).to.be.above(0);
      expect(await commitsOf('any', ['file'])).to.deep.equal(plain);
    }));

  it('follow a bulk insert and a deletion in which only a few rows have files', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const [docs, [a]] = [collection(ring, 'any', { files: ['file'] }), await addTwo(ring)];
      const rows = Array.from({ length: 150 }, (_, id) => ({
        id,
        file: id % 70 === 69 ? { ...a } : null,
      }));
      await docs.ready();

      await docs.insertAll(rows);
      expect(await pinFaults(ring, [docs], ['file'])).to.deep.equal([]);
      await docs.clear();
      expect(await pinFaults(ring, [docs], ['file'])).to.deep.equal([]);

      const withBareId = [{ id: 1 }, { id: 2, file: a.id }];
      expect(await codeOf(docs.insertAll(withBareId))).to.equal('invalid-row');
    }));

  it('refuse a value that names no file of this network', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const [docs, [a]] = [collection(ring, 'any', { files: ['file'] }), await addTwo(ring)];
      const values = [
        a.id,
        { id: a.id },
        [{ ...a }],
        { ...a, size: 1 },
        { ...a, id: 'f'.repeat(64) },
      ];
      const codes = await Promise.all(values.map((file, id) => codeOf(docs.insert({ id, file }))));
      expect(codes).to.deep.equal([...Array<string>(4).fill('invalid-row'), 'not-found']);
      expect(
        (await errorOf(() => collection(ring, 'any', { files: 'file' as never }))).message,
      ).to.include('an array of fields');
    }));

  it('are added to the rows that are older than the option', () =>
    withRings({ count: 2, settleMs: 0 }, async ([old, ring], sim) => {
      const [a, b] = await addTwo(old);
      await docsOf(old, []).insert({ id: 'before', front: a });
      const docs = docsOf(ring);
      await docs.get('before');
      await sim.sleep(5_000);
      await docsOf(old, []).insert({ id: 'after', front: b });
      expect(await pinFaults(ring, [docs], FIELDS)).to.deep.equal([]);
    }));

  it('are repaired by ready for the rows that release 0.4.0 has written and deleted without them', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const docs = docsOf(ring);
      const [a] = await addTwo(ring);
      await docs.insert({ id: 'deleted', front: a });

      const run = await firstRunOf(ring, 'docs');
      await run.put(rowKey('written'), { id: 'written', front: { ...a } });
      await run.delete(rowKey('deleted'));
      expect(await pinFaults(ring, [docs], FIELDS)).to.have.length(4);

      await docs.ready();
      expect(await pinFaults(ring, [docs], FIELDS)).to.deep.equal([]);
    }));

  it('keep a file for as long as a row has it, under the options of a later openFiles', () =>
    withRings({ count: 1, settleMs: 0, withinMs: 120 * MINUTE_MS }, async ([ring], sim) => {
      const docs = docsOf(ring);
      await docs.ready();
      const timing = { addedMs: MINUTE_MS, releasedMs: MINUTE_MS, collectMs: MINUTE_MS };
      const files = await openFiles(ring, { timing });
      const [a, b] = await addTwo(ring);
      await docs.insert({ id: 'x', front: a, back: b });
      await docs.update('x', { back: null });
      await sim.sleep(10 * MINUTE_MS);
      expect([
        (await docs.file('x', 'front')).size,
        await codeOf(files.status(b.id)),
      ]).to.deep.equal([3_000, 'gone']);
      expect(await codeOf(openFiles(ring, { space: 1 }))).to.equal('invalid-argument');
    }));
});
