import { expect } from 'chai';
import * as Y from 'yjs';
import type { DocumentRow } from '../../../src/apps/yjs/index.ts';
import { rowsOf, sum } from '../../../src/apps/yjs/rows.ts';
import { sizeOf } from '../../../src/kit/value-size.ts';
import { outbox } from '../../../src/services/collections/index.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';
import { append, JOIN, SETTLE_MS, textOf, withWriters } from './writers.ts';

const bytesOf = (rows: readonly DocumentRow[]): number => sum(rows, row => sizeOf({ ...row }));

describe('the compaction of Yjs documents', () => {
  for (const [declare, burst, pauseMs] of [
    [it, isLong ? 25 : 500, 250],
    [long(it), 50_000, 0],
  ] as const) {
    declare(
      `keeps 50,000 keystrokes in bursts of ${burst} within three times the document`,
      withWriters(async (writers, home) => {
        const ann = await writers.synced(home);
        const [text, { random }] = [ann.doc.getText(), home.environment];
        for (let count = 1, at = 0; count <= 50_000; count++) {
          if (random() < 0.005) at = Math.floor(random() * text.length);
          if (at > 0 && random() < 0.05) text.delete(--at, 1);
          else text.insert(at++, 'etaoin s'[count % 8]!);
          if (count % burst === 0) await writers.sim.sleep(pauseMs);
        }
        await writers.sim.sleep(SETTLE_MS);
        const size = Y.encodeStateAsUpdate(ann.doc).length;
        expect(bytesOf(await writers.rows(home))).to.be.at.most(3 * size);
        expect(await writers.read(home)).to.equal(textOf(ann));
      }),
    );
  }

  // One transaction can rewrite the first document, but not the second.
  // In provider.test.ts, "the gateway compacts the rows" also bounds the rows, and shares more than 1 MiB.
  for (const [mebibytes, editCount] of [
    [1.5, 5],
    [5, 130],
  ] as const) {
    long(it)(
      `stores a document of ${mebibytes} MiB, and bounds the number of its rows`,
      withWriters(async (writers, home) => {
        const ann = await writers.synced(home);
        const bob = await writers.synced(await writers.sim.join(JOIN));
        append(ann, '0123456789abcde\n'.repeat(mebibytes * 65_536));
        for (let count = 0; count < editCount; count++) {
          append(ann, 'x');
          await writers.sim.sleep(250);
        }
        await writers.sim.sleep(SETTLE_MS);
        expect(await writers.rows(home)).to.have.length.below(100);
        expect(textOf(bob) === textOf(ann)).to.equal(true);
        expect((await writers.read(home)) === textOf(ann)).to.equal(true);
      }),
    );
  }

  it(
    'frees deleted text, unless the document has `gc: false`',
    withWriters(async (writers, home) => {
      const plain = await writers.synced(home);
      const history = await writers.synced(home, 'b', writers.newDoc({ gc: false }));
      for (const one of [plain, history]) append(one, 'x'.repeat(50_000));
      const snapshot = Y.snapshot(history.doc);
      await writers.sim.sleep(SETTLE_MS);
      for (const { doc } of [plain, history]) doc.getText().delete(0, 49_999);
      await writers.sim.sleep(SETTLE_MS);
      expect(bytesOf(await writers.rows(home))).to.be.below(500);
      expect(await writers.rows(home, 'b')).to.have.length(1);
      const { doc } = await writers.synced(home, 'b', writers.newDoc({ gc: false }));
      expect(textOf({ doc: Y.createDocFromSnapshot(doc, snapshot) })).to.have.length(50_000);
    }),
  );

  it(
    'reads and merges more rows than a page has',
    withWriters(async (writers, home) => {
      const [doc, rows] = [writers.newDoc(), [] as DocumentRow[]];
      doc.on('update', update =>
        rows.push(...rowsOf(home.environment, update, { document: 'a', waste: 200 })),
      );
      for (let count = 0; count < 1_100; count++) {
        if (count % 5 === 4) doc.getText().delete(count, 2);
        else append({ doc }, `${count} `);
      }
      await writers.documents(home).collection.insertAll(rows);
      expect(await writers.read(home)).to.equal(textOf({ doc }));
      await writers.sim.sleep(2 * SETTLE_MS);
      expect(await writers.rows(home)).to.have.length(1);
      expect(await writers.read(home)).to.equal(textOf({ doc }));
    }),
  );

  /*
   * Three people type and delete words, and all of their tabs compact. Two of them are cut off, reloaded and crashed at
   * random. Each edit also goes straight to a reference document, which all must equal in the end.
   */
  for (const seed of seedsTo(100)) {
    it(
      `loses nothing beside offline typing (seed ${seed})`,
      withWriters(async (writers, home) => {
        const [{ sim }, { random }, reference] = [writers, home.environment, writers.newDoc()];
        const pick = (count: number): number => Math.floor(random() * count);
        const rings = [home, await sim.join(JOIN), await sim.join(JOIN)];
        const providers = await Promise.all(rings.map(ring => writers.synced(ring)));
        const type = (who: number): void => {
          const { doc } = providers[who]!;
          const [text, record] = [
            doc.getText(),
            (edit: Uint8Array) => Y.applyUpdate(reference, edit),
          ];
          doc.once('update', record);
          if (text.length > 5 && random() < 0.2) text.delete(pick(text.length - 5), 5);
          else text.insert(pick(text.length + 1), `<${pick(1e6)}>`);
        };
        const merged = new Set<string>();
        let besideCount = 0;
        for (let round = 0; round < 2; round++) {
          const away = 1 + pick(2);
          sim.partition([[rings[away]!.id]]);
          for (let step = 0; step < 24; step++) {
            type(step % 3);
            await sim.sleep(pick(step % 3 === 2 ? 1_500 : 100));
          }
          await sim.sleep(6_000); // The last batch is saved, and each peer has looked for work.
          const rows = await writers.documents(home).collection.localRows();
          const fresh = rows.filter(({ id, waste }) => waste === 0 && !merged.has(id));
          for (const { id } of fresh) merged.add(id);
          if (outbox(rings[away]!).state.pending.length > 0) besideCount += fresh.length;
          // The reload then hits the outbox while it is being sent.
          if (random() < 0.5) sim.heal();
          await sim.sleep(pick(3_000));
          if (random() < 0.5) sim.crash(rings[away]!);
          rings[away] = await sim.reload(rings[away]!);
          providers[away] = writers.open(rings[away]);
          sim.heal();
          await sim.sleep(pick(3_000));
        }
        await Promise.all(rings.map(ring => outbox(ring).flush()));
        await sim.sleep(SETTLE_MS);
        expect(besideCount, 'compactions beside offline edits').to.be.above(0);
        const expected = textOf({ doc: reference });
        expect(providers.map(textOf)).to.deep.equal([expected, expected, expected]);
        expect(await writers.read(home)).to.equal(expected);
        expect(rings.flatMap(ring => outbox(ring).state.rejected)).to.deep.equal([]);
      }, seed),
    );
  }
});
