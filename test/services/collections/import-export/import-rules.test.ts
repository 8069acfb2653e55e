import { expect } from 'chai';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { BOOLEAN_WORDS } from '../../../../src/services/collections/import-export/booleans.ts';
import {
  streamCsv,
  readCsv,
  writeCell,
} from '../../../../src/services/collections/import-export/csv.ts';
import { streamJson } from '../../../../src/services/collections/import-export/json-rows.ts';
import {
  collection,
  exportFile,
  importFile,
  type FileContent,
  type ImportFileOptions,
  type StandardSchema,
} from '../../../../src/services/collections/index.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf, messageOf } from '../tasks.ts';

const [text, number] = [v.string(), v.number()];
const day = v.pipe(text, v.isoDate());
const rowOf = (fields: v.ObjectEntries) => v.object({ id: text, ...fields });
const hidden = (schema: StandardSchema): StandardSchema => ({ '~standard': schema['~standard'] });

async function imported(
  row: StandardSchema,
  file: FileContent,
  options?: ImportFileOptions,
): Promise<unknown[]> {
  const rows = collection(new MemoryStore(), 'rows', { row });
  await importFile(rows, file, options);
  return rows.where({}).all();
}

for (const [kind, wrap] of [
  ['with', (schema: StandardSchema) => schema],
  ['without', hidden],
] as const) {
  describe(`an import, for a validator ${kind} a description,`, () => {
    const read = (fields: v.ObjectEntries, file: FileContent, options?: ImportFileOptions) =>
      imported(wrap(rowOf(fields)), file, options);
    const refusal = (...given: Parameters<typeof read>) => messageOf(read(...given));

    it('reads each word for true together with its word for false, in any case', async () => {
      const pairs = [...BOOLEAN_WORDS, ['VERDADEIRO', 'FALSO'], ['Doğru', 'YANLIŞ']];
      const words = pairs.flatMap(pair => [...pair, ...pair.map(word => word.toUpperCase())]);
      const lines = words.map((word, at) => `${1_000 + at},${word}`);
      expect(await read({ flag: v.boolean() }, ['id,flag', ...lines].join('\n'))).to.deep.equal(
        words.map((_, at) => ({ id: `${1_000 + at}`, flag: at % 2 === 0 })),
      );
    });

    it('loses no column', async () => {
      const fields = { postalCode: v.optional(text) };
      const rows = [{ id: '1', postalCode: '01067' }];
      expect(await read(fields, 'ID,Postal code\n1,01067')).to.deep.equal(rows);
      expect(
        await read(fields, '{"id":"1","zip":"01067"}', { columns: { zip: 'postalCode' } }),
      ).to.deep.equal(rows);
      expect(await refusal(fields, '{"id":"1","zip":"01067"}')).to.match(/no field “zip”/);
      expect(await refusal(fields, 'id,,postalCode\n1,x,2')).to.match(
        /column 2, which has no name/,
      );
      expect(await read(fields, 'id,zip\n1,5', { ignoreUnknown: true })).to.deep.equal([
        { id: '1' },
      ]);
      const strict = wrap(v.strictObject({ id: text, name: text }));
      expect(await messageOf(imported(strict, 'id,Name,Extra\n1,Ann,null'))).to.match(/Extra/);
    });

    it('decides formats by column', async () => {
      const file = 'id;a;b\n1;1.250;1.250\n2;3,5;3.5';
      expect(await read({ a: number, b: number }, file)).to.deep.include({
        id: '1',
        a: 1250,
        b: 1.25,
      });
      expect(await refusal({ a: day }, 'id,a\n1,13/1/2027\n2,1/13/2027')).to.match(
        /^line 3: .*a different order/,
      );
      expect(await refusal({ a: day }, 'id,a\n1,1/25/27')).to.match(/yearsFrom/);
      expect(await read({ a: day }, 'id,a\n1,25 Jan 68', { yearsFrom: 1950 })).to.deep.equal([
        { id: '1', a: '1968-01-25' },
      ]);
    });

    it('is not misled by a validator that converts with Number', async () => {
      const fields = { n: v.pipe(v.unknown(), v.transform(Number), number) };
      expect(await read(fields, 'id;n\n1;1.250', { decimal: ',' })).to.deep.equal([
        { id: '1', n: 1250 },
      ]);
      expect(await refusal(fields, 'id,n\n1,')).to.match(/^line 2: n/);
    });

    it('refuses 1.250 where the file speaks against its guess, or gives it no basis', async () => {
      const fields = { a: number, b: number };
      for (const body of ['1,1.125,"12,50"', '1,1.125 €,2', '1,1.250,2\n2,980,2']) {
        expect(await refusal(fields, `id,a,b\n${body}`), body).to.match(/ambiguous.*decimal/);
      }
      const single = imported(wrap(v.object({ id: number })), 'id\n1.125');
      expect(await messageOf(single)).to.match(/ambiguous.*decimal/);
      expect(await read(fields, 'id,a,b\n1,1.125,2')).to.deep.equal([{ id: '1', a: 1.125, b: 2 }]);
    });

    it('joins no lines at ditto marks', async () => {
      for (const body of ['2,b,"\n3,c,"', '2,",b\n3,",c']) {
        const file = `id,a,b\n1,x,y\n${body}\n`;
        expect(await refusal({ a: text, b: text }, file), body).to.match(/^line 3: .*ditto/);
      }
    });

    it('refuses shifted lines', async () => {
      const fields = { name: text, note: v.optional(text) };
      expect(await refusal(fields, 'id,name,note\n1,a,\n2,b,c,')).to.match(/^line 3: .*more cells/);
      expect(await refusal(fields, 'id,name,note\n1,a')).to.match(/^line 2: .*fewer cells/);
      expect(await read(fields, 'id,name,note\n1,a', { allowShortLines: true })).to.have.length(1);
      expect(await refusal(fields, 'id,name\n1,a\nid,name')).to.match(/^line 3: the header/);
      expect(await refusal(fields, 'id,name\n1,a\n,sum')).to.match(
        /^line 3: the key field id is empty/,
      );
    });

    it('names the real cause', async () => {
      const fields = { n: v.pipe(number, v.minValue(0, 'negative')) };
      expect(await refusal(fields, 'id,n\n1,-5')).to.equal('line 2: n: negative (“-5”)');
      expect(await refusal(fields, '{"id":"1","n":9007199254740993}')).to.match(/more digits/);
      expect(await refusal(fields, new Uint8Array([0x50, 0x4b, 3, 4, 20, 0]))).to.match(/workbook/);
      expect(await refusal({ a: text }, `id,a\n1,${'x'.repeat(2 ** 20)}`)).to.match(
        /^line 2: .*too large/,
      );
    });
  });
}

describe('an import', () => {
  it('validates each row once, and takes types from the option fields', async () => {
    let count = 0;
    const counted = v.pipe(
      rowOf({ n: number, any: v.unknown() }),
      v.rawCheck(() => void count++),
    );
    const rows = await imported(counted, 'id,n,any\n1,2,3', { fields: { any: 'number' } });
    expect([rows, count]).to.deep.equal([[{ id: '1', n: 2, any: 3 }], 1]);
  });

  it('checks unique values before it writes, and lets one move to a later row', async () => {
    const row = v.object({ id: text, mail: text });
    const people = collection(new MemoryStore(), 'people', { row, unique: { mail: ['mail'] } });
    await people.insert({ id: 'a', mail: 'x' });
    const replace = (lines: string) => importFile(people, `id,mail\n${lines}`, { replace: true });
    expect(await messageOf(replace('b,y\nc,y'))).to.match(/^line 3: .*line 2/);
    expect(await messageOf(replace('b,y\nc,x'))).to.match(/^line 3: .*existing row "a"/);
    expect(await people.where({}).count()).to.equal(1);
    expect(await replace('a,y\nb,x')).to.equal(2);
  });

  it('checks unique values that ignore case', async () => {
    const row = v.object({ id: text, mail: text });
    const unique = { mail: ['folded(mail)'] } as const;
    const people = collection(new MemoryStore(), 'people', { row, unique });
    const refusal = await messageOf(importFile(people, 'id,mail\na,x\nb,X'));
    expect(refusal).to.match(/^line 3: the mail “X” must be unique, and is in line 2/);
    expect(await people.where({}).count()).to.equal(0);
  });

  it('stops on a signal while it checks, and refuses a file that is too large', async () => {
    const rows = collection(new MemoryStore(), 'rows', { row: rowOf({}) });
    const stopper = new AbortController();
    const options = { signal: stopper.signal, onCheckProgress: () => stopper.abort() };
    expect(await codeOf(importFile(rows, 'id\n1\n2', options))).to.equal('aborted');
    expect(await rows.where({}).count()).to.equal(0);
    expect(await messageOf(importFile(rows, new Uint8Array(101 * 2 ** 20)))).to.match(/100 MiB/);
  });

  it('keeps transformed values of an edited export, and validates the others', async () => {
    const row = v.object({
      id: v.pipe(text, v.length(1)),
      price: v.pipe(
        number,
        v.transform(euros => euros * 100),
      ),
    });
    const prices = collection(new MemoryStore(), 'prices', { row });
    await prices.insert({ id: 'a', price: 3.5 });
    const file = await (await exportFile(prices, { format: 'csv' })).text();
    for (const edited of [`${file}b,400,`, file.replace('a,350', 'a,-350')]) {
      expect(await messageOf(imported(row, edited))).to.match(/changed after its export.*stored/);
    }
    expect(await imported(row, file.replace('a,350', 'b,350'))).to.deep.equal([
      { id: 'b', price: 350 },
    ]);
    expect(await imported(row, `${file}b,400,`, { stored: true })).to.deep.equal([
      { id: 'a', price: 350 },
      { id: 'b', price: 400 },
    ]);
    expect(await imported(row, file, { stored: false })).to.deep.equal([
      { id: 'a', price: 35_000 },
    ]);
    expect(await imported(row, 'id,price\na,350', { stored: true })).to.deep.equal([
      { id: 'a', price: 350 },
    ]);
    const unmarked = imported(row, 'id,price\na,free', { stored: true });
    expect(await messageOf(unmarked)).to.match(/^line 2: price/);
    expect(await messageOf(imported(row, `${file}bb,400,`))).to.match(/^line 3: id/);
    expect(await messageOf(imported(row, `${file}b,free,`))).to.match(/^line 3: “free”/);
  });

  it('reads the same records wherever the chunks of a file end', async () => {
    const cell = fc.string({ unit: fc.constantFrom('"', ',', '\n', '\r', ' ', 'a', '\\', '}') });
    const table = fc.array(fc.array(cell, { minLength: 1, maxLength: 3 }), { maxLength: 4 });
    const property = fc.property(table, fc.integer({ min: 1, max: 9 }), async (rows, size) => {
      async function* chunks(whole: string): AsyncGenerator<string> {
        for (let at = 0; at < whole.length; at += size) yield whole.slice(at, at + size);
      }
      const csv = rows.map(row => row.map(one => writeCell(one, ',')).join(',')).join('\r\n');
      const [records, objects]: [unknown[], unknown[]] = [[], []];
      for await (const record of streamCsv(chunks(csv), ',')) records.push(record);
      expect(records).to.deep.equal([...readCsv(csv, ',')]);
      const json = JSON.stringify(
        rows.map(row => ({ row })),
        null,
        1,
      );
      for await (const { fields } of streamJson(chunks(json))) objects.push(fields['row']);
      expect(objects).to.deep.equal(rows);
    });
    await fc.assert(property, { seed: 5, numRuns: 300 });
  });
});
