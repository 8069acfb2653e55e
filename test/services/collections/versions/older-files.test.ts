import { expect } from 'chai';
import * as v from 'valibot';
import * as z from 'zod';
import { toPlain } from '../../../../src/services/collections/import-export/plain-value.ts';
import { markedAsStored } from '../../../../src/services/collections/import-export/stored-marks.ts';
import {
  collection,
  exportFile,
  importFile,
  type FileError,
  type StandardSchema,
} from '../../../../src/services/collections/index.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf } from '../tasks.ts';

const refusalOf = (call: Promise<unknown>) =>
  call.then(
    () => null,
    ({ line, option, code }: FileError) => ({ line, option, code }),
  );

describe('a file of an earlier version', () => {
  const OLD = v.object({
    id: v.string(),
    euros: v.number(),
    zip: v.string(),
    done: v.boolean(),
    tip: v.pipe(
      v.number(),
      v.transform(euros => euros * 100),
    ),
    note: v.optional(v.string()),
  });
  const VALIDATORS: Record<string, StandardSchema> = {
    Valibot: v.object({
      ...v.pick(OLD, ['id', 'tip']).entries,
      cents: v.number(),
      postcode: v.string(),
      isOpen: v.boolean(),
      memo: v.optional(v.string()),
    }),
    Zod: z.object({
      id: z.string(),
      tip: z.number().transform(euros => euros * 100),
      cents: z.number(),
      postcode: z.string(),
      isOpen: z.boolean(),
      memo: z.string().optional(),
    }),
  };
  const upgrade = ({ euros, zip, done, note, ...rest }: Record<string, unknown>) => ({
    ...rest,
    ...{ cents: (euros as number) * 100, postcode: zip, isOpen: !done, memo: note },
  });
  const open = (row: StandardSchema) =>
    collection(new MemoryStore(), 'bills', { row, version: 1, upgrade });

  for (const [name, row] of Object.entries(VALIDATORS)) {
    it(`is upgraded in every format, and no transform runs again (${name})`, async () => {
      const old = collection(new MemoryStore(), 'bills', { row: OLD });
      await old.insert({ id: '1', euros: 2.5, zip: '10115', done: false, tip: 1, note: 'true' });
      await old.insert({ id: '2', euros: 0, zip: '01067', done: true, tip: 0.5 });
      for (const options of [{ format: 'jsonl' }, { format: 'csv', separator: ';' }] as const) {
        const [file, bills] = [await exportFile(old, options), open(row)];
        expect((await refusalOf(importFile(bills, file)))?.option).to.equal('version');
        await importFile(bills, file, { version: 0 });
        expect(await bills.where({}).all()).to.deep.equal([
          { id: '1', cents: 250, postcode: '10115', isOpen: true, tip: 100, memo: 'true' },
          { id: '2', cents: 0, postcode: '01067', isOpen: false, tip: 50 },
        ]);
      }
    });

    it(`is refused with its line if the upgraded row is not valid (${name})`, async () => {
      const bills = open(row);
      const line = (id: string, zip: unknown) => JSON.stringify({ id, euros: 1, zip, tip: 1 });
      const file = `${line('1', 'a')}\n${line('2', 7)}`;
      expect((await refusalOf(importFile(bills, file, { version: 0 })))?.line).to.equal(2);
      expect(await codeOf(importFile(bills, file, { version: 2 }))).to.equal('invalid-argument');
      expect(await bills.where({}).count()).to.equal(0);
    });
  }

  it('is not suggested for a file that only has a further column', async () => {
    const file = 'id,tip,cents,postcode,isOpen,tax\n1,1,1,a,true,19';
    const refusal = await refusalOf(importFile(open(VALIDATORS['Valibot']!), file));
    expect(refusal?.option).to.equal('ignoreUnknown');
  });
});

describe('the rows of a dump', () => {
  it('are imported as they were stored', async () => {
    const price = z.number().transform(euros => euros * 100);
    const row = z.object({ id: z.number(), price, data: z.unknown() }).refine(r => r.price < 999);
    const goods = collection(new MemoryStore(), 'goods', { row });
    const stored = { id: 1, price: 350, data: [Uint8Array.of(1), { $bytes: 'own' }] };
    await importFile(goods, JSON.stringify(toPlain(markedAsStored(stored) as never)));
    expect(await goods.get(1)).to.deep.equal(stored);
  });
});

describe('an import into a collection with constraints', () => {
  async function open() {
    const store = new MemoryStore();
    const rooms = collection(store, 'rooms');
    const noOverlap = { slot: { equal: ['room'], from: 'from', to: 'to' } } as const;
    const row = v.object({ id: v.number(), room: v.string(), from: v.number(), to: v.number() });
    const bookings = collection(store, 'bookings', { row, noOverlap, references: { room: rooms } });
    await rooms.insert({ id: 'hall' });
    await bookings.insert({ id: 0, room: 'hall', from: 0, to: 1 });
    return bookings;
  }

  it('names the line that breaks one, and writes nothing', async () => {
    const bookings = await open();
    const lines = Array.from({ length: 60 }, (_, at) => `${at + 1},hall,${at + 1},${at + 2}`);
    for (const [bad, code] of [
      ['51,hal,51,52', 'not-found'],
      ['51,hall,3,4', 'overlap'],
      ['51,hall,0,1', 'overlap'],
    ] as const) {
      const file = ['id,room,from,to', ...lines.with(50, bad)].join('\n');
      expect(await refusalOf(importFile(bookings, file))).to.include({ line: 52, code });
      expect(await bookings.where({}).count()).to.equal(1);
    }
  });

  it('writes parents before their children', async () => {
    const folders = collection(new MemoryStore(), 'folders', { references: { parent: 'self' } });
    const rows = Array.from({ length: 80 }, (_, id) => ({ id, parent: id < 79 ? id + 1 : null }));
    expect(await importFile(folders, JSON.stringify(rows))).to.equal(80);
  });
});
