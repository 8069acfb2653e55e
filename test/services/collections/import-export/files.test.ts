import { expect } from 'chai';
import * as fc from 'fast-check';
import * as v from 'valibot';
import {
  collection,
  exportFile,
  importFile,
  type FileContent,
  type ImportFileOptions,
} from '../../../../src/services/collections/index.ts';
import { describeInLabs } from '../labs.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf, messageOf } from '../tasks.ts';

const INVOICE = v.object({
  id: v.string(),
  amount: v.number(),
  due: v.pipe(v.string(), v.isoDate()),
  paid: v.boolean(),
  note: v.optional(v.string()),
});
type Invoice = v.InferOutput<typeof INVOICE>;

const newInvoices = () => collection(new MemoryStore(), 'invoices', { row: INVOICE });

async function imported(
  content: FileContent,
  options?: ImportFileOptions,
): Promise<readonly Invoice[]> {
  const invoices = newInvoices();
  const count = await importFile(invoices, content, options);
  const rows = await invoices.where({}).all();
  expect(rows).to.have.length(count);
  return rows;
}

const first = async (content: FileContent, options?: ImportFileOptions): Promise<Invoice> =>
  (await imported(content, options))[0]!;

const problem = (content: FileContent, options?: ImportFileOptions): Promise<string> =>
  messageOf(imported(content, options));

const ROWS: readonly Invoice[] = [
  { id: 'a', amount: 1234.5, due: '2026-12-24', paid: true, note: 'Müller, Köln' },
  { id: 'b', amount: -3, due: '2026-02-01', paid: false },
];

describe('a file to import', () => {
  const files: Readonly<Record<string, string>> = {
    'from a program':
      'id,amount,due,paid,note\na,1234.5,2026-12-24,true,"Müller, Köln"\nb,-3,2026-02-01,false,\n',
    'of a German spreadsheet':
      'ID;Amount;Due;Paid;Note\r\na;1.234,50;24.12.2026;WAHR;Müller, Köln\r\nb;-3;1.2.2026;FALSCH;\r\n',
    'with tabs and old line ends':
      'id\tamount\tdue\tpaid\tnote\ra\t1,234.50\t12/24/2026\tyes\tMüller, Köln\rb\t-3\t2/1/2026\tno\t\r',
    'with a title, notes and empty lines':
      'Invoices 2026,,,,\n\nid,amount,due,paid,note\na,1234.5,2026-12-24,1,"Müller, Köln"\n,,,,\nb,\u22123,2026/2/1,0,\n,,,,\n',
    'that says its separator':
      'sep=;\nid;amount;due;paid;note\na;1234,5;2026-12-24;x;Müller, Köln\nb;-3;2026-02-01;no;\n',
    'of JSON Lines': ROWS.map(row => JSON.stringify(row)).join('\r\n'),
    'with a JSON array': JSON.stringify(ROWS, null, 2),
  };
  for (const [name, text] of Object.entries(files)) {
    it(`is read ${name}`, async () => {
      expect(await imported(text)).to.deep.equal(ROWS);
      expect(await imported(`\uFEFF${text}`)).to.deep.equal(ROWS);
      expect(await imported(new Blob([text]))).to.deep.equal(ROWS);
      expect(await imported(utf16(`\uFEFF${text}`))).to.deep.equal(ROWS);
      expect(await imported(utf16(text), { encoding: 'utf-16le' })).to.deep.equal(ROWS);
      expect(
        await imported(latin1(text.replace('\u2212', '-')), { encoding: 'windows-1252' }),
      ).to.deep.equal(ROWS);
    });
  }

  it('is refused where it can be read in two ways, with what decides it', async () => {
    const of = (amount: string, due: string): string =>
      `id;amount;due;paid\na;${amount};${due};true`;
    const [thousand, february] = [of('1.234', '2026-12-24'), of('5', '1/2/2026')];
    expect(await problem(thousand)).to.match(
      /^line 2: “1.234” in amount is ambiguous.*decimal: ','/,
    );
    expect((await first(thousand, { decimal: ',' })).amount).to.equal(1234);
    expect((await first(thousand, { decimal: '.' })).amount).to.equal(1.234);
    expect((await first(`${thousand}\nb;1,5;2026-12-24;true`)).amount).to.equal(1234);
    expect(await problem(february)).to.match(
      /^line 2: “1\/2\/2026” in due may begin with .*dayFirst/,
    );
    expect((await first(february, { dayFirst: true })).due).to.equal('2026-02-01');
    expect((await first(`${february}\nb;5;13/2/2026;true`)).due).to.equal('2026-02-01');
  });

  it('is refused with the likely causes if its bytes are not text in its encoding', async () => {
    const text = files['from a program']!;
    const ascii = 'id,amount,due,paid\na,5,2026-02-03,true\n';
    const workbook = latin1('PK\x03\x04\x14\0\x06\0\xEE\x9D[Content_Types].xml');
    const unreadable = [
      problem(latin1(text)),
      problem(utf16(ascii)),
      problem(Buffer.from(utf16(ascii)).swap16()),
      problem(utf16(`\n${ascii}`)),
      problem(new TextEncoder().encode(`${ascii}ü`).slice(0, -1)),
      problem(workbook),
      problem(workbook, { encoding: 'windows-1252' }),
    ];
    for (const message of await Promise.all(unreadable)) {
      expect(message).to.match(/^(line \d: )?the file is not text in .*another encoding.*workbook/);
    }
  });

  it('is refused with the one line that has another encoding, in whichever chunk', async () => {
    for (const count of [3, 400]) {
      const lines = Array.from(
        { length: count },
        (_, at) => `${at}${'€'.repeat(200)},5,2026-02-03,true\r\n`,
      );
      const file = new Blob([
        'id,amount,due,paid\r\n',
        ...lines,
        latin1('Café,5,2026-02-03,true\r\n'),
        ...lines,
      ]);
      expect(await problem(file)).to.match(
        RegExp(`^line ${count + 2}: the file is not text in UTF-8`),
      );
    }
  });

  it('is refused if an interrupted save has left zeros at its end, or lines in UTF-16 were appended', async () => {
    const text = 'amount,due,paid,id\n5,2026-02-03,true,a';
    const ends = [new Uint8Array(20), new Uint8Array(100_000), utf16('\n6,2026-02-03,true,b\n')];
    for (const end of ends) {
      expect(await problem(new Blob([text, end]))).to.match(/^the file ends in zero bytes/);
    }
  });

  it('keeps a character whose bytes lie in two chunks, and a NUL in a cell', async () => {
    const ids = Array.from({ length: 400 }, (_, at) => `${at}\0${'€'.repeat(200)}`);
    const lines = ids.map(id => `${id},5,2026-02-03,true`);
    const rows = await imported(new Blob([['id,amount,due,paid', ...lines].join('\n')]));
    expect(rows.map(({ id }) => id)).to.have.members(ids);
  });

  it('is refused with the line that is wrong, before anything is written', async () => {
    const header = 'id,amount,due,paid\n';
    expect(await problem(`${header}a,5,2026-13-01,true`)).to.match(/^line 2: due: .*“2026-13-01”/);
    expect(await problem(`${header}a,5,2026-02-03,true\nb,five,2026-02-03,true`)).to.match(
      /^line 3: amount: .*“five”/,
    );
    expect(await problem(`${header}a,5,2026-02-03,true,6`)).to.match(
      /^line 2: there are more cells/,
    );
    expect(await problem(`${header}a,5,2026-02-03,true\n"a",6,2026-02-03,true`)).to.match(
      /^line 3: the id “a” is in line 2/,
    );
    expect(await problem('name,amount\nx,5')).to.match(/names a column “id”.*columns/);
    expect(await problem('id,id\nx,5')).to.match(/^line 1: two columns are called “id”/);
    expect(await problem('{"id":"a"}\n')).to.match(/^line 1: amount is missing/);
    expect(await problem('{"id":"a",}\n')).to.match(/^line 1: invalid JSON/);
    expect(await imported('')).to.deep.equal([]);
    expect(await codeOf(imported(latin1('id'), { encoding: 'latin-99' }))).to.equal(
      'invalid-argument',
    );
  });

  it('has numbers as people and spreadsheets write them', async () => {
    const amounts = {
      '1 234,5': 1234.5,
      '1’234.50': 1234.5,
      '12,-': 12,
      '12.–': 12,
      '1.250,-- €': 1_250,
      '-12,-': -12,
      '12,50-': -12.5,
      '1.234.567': 1_234_567,
      '1,234,567.8': 1_234_567.8,
      '€ 12,50': 12.5,
      '12.5 $': 12.5,
      '-$3': -3,
      '(3.5)': -3.5,
      '3-': -3,
      '１２．５': 12.5,
      ',5': 0.5,
      '1,23E+05': 123_000,
      '007': 7,
    };
    for (const [text, amount] of Object.entries(amounts)) {
      const [row] = await imported(`id\tamount\tdue\tpaid\na\t${text}\t2026-12-24\ttrue`);
      expect(row?.amount, text).to.equal(amount);
    }
    for (const text of [
      '1.2.3',
      '12 %',
      '1,23,456',
      '0x10',
      '-',
      '.',
      '5 kg',
      '1..5',
      'Infinity',
    ]) {
      const table = `id\tamount\tdue\tpaid\na\t${text}\t2026-12-24\ttrue`;
      expect(await problem(table), text).to.match(/^line 2: amount: /);
    }
  });

  it('can have other names for its columns', async () => {
    const text = 'No.;Sum;Due on;Paid?\n7;5,5;24.12.2026;ja';
    expect(await problem('id,amount,due,paid,tax\na,5,2026-02-03,true,19')).to.match(
      /^line 2: rows have no field “tax”.*leave it out/,
    );
    const columns = { 'No.': 'id', Sum: 'amount', 'Due on': 'due', 'Paid?': 'paid' };
    const row = { id: '7', amount: 5.5, due: '2026-12-24', paid: true };
    expect(await imported(text, { columns })).to.deep.equal([row]);
  });

  it('replaces rows only if it may, and otherwise writes nothing', async () => {
    const invoices = newInvoices();
    await invoices.insert({ ...ROWS[0]!, id: 'k250' });
    const rows = Array.from({ length: 300 }, (_, at) => ({ ...ROWS[1]!, id: `k${at}` }));
    const text = rows.map(row => JSON.stringify(row)).join('\n');
    const message = await messageOf(importFile(invoices, text));
    expect(message).to.match(/^line 251: a row with the id “k250” exists/);
    expect(await invoices.where({}).count()).to.equal(1);
    expect(await importFile(invoices, text, { replace: true })).to.equal(300);
    expect(await invoices.get('k250')).to.deep.equal(rows[250]);
  });
});

describe('an exported file', () => {
  const ANY = v.object({
    id: v.string(),
    n: v.number(),
    flag: v.boolean(),
    list: v.array(v.unknown()),
  });

  for (const options of [
    { format: 'jsonl' },
    { format: 'csv' },
    { format: 'csv', separator: ';' },
    { format: 'csv', separator: '\t' },
  ] as const) {
    it(`gives the same rows back (${Object.values(options).join(' ')})`, async () => {
      const row = fc.record({
        id: fc.oneof(
          fc.string({ unit: 'binary', minLength: 1 }),
          fc.constantFrom('=1+1', '-5', "'x", '007', 'true', ' a'),
        ),
        n: fc.oneof(
          fc.double({ noNaN: true, noDefaultInfinity: true }),
          fc.constantFrom(1.234, -12.345, 1234, 1e21),
        ),
        flag: fc.boolean(),
        list: fc.constantFrom<unknown[]>([], [1, 'a;b,c'], [{ a: null }]),
      });
      const rows = fc.uniqueArray(row, { selector: ({ id }) => id, minLength: 1, maxLength: 5 });
      await fc.assert(
        fc.property(rows, async given => {
          const [from, to] = [1, 2].map(() => collection(new MemoryStore(), 'any', { row: ANY }));
          await from!.insertAll(given.map(each => ({ ...each, n: each.n || 0 })));
          await importFile(to!, await exportFile(from!, options));
          expect(await to!.where({}).all()).to.deep.equal(await from!.where({}).all());
        }),
        { seed: 6, numRuns: 25 },
      );
    });
  }

  it('has bytes in both formats', async () => {
    const row = v.object({ id: v.string(), photo: v.instance(Uint8Array) });
    for (const format of ['csv', 'jsonl'] as const) {
      const [from, to] = [1, 2].map(() => collection(new MemoryStore(), 'photos', { row }));
      await from!.insert({ id: 'a', photo: new Uint8Array([0, 255, 7]) });
      await importFile(to!, await exportFile(from!, { format }));
      expect(await to!.get('a')).to.deep.equal({ id: 'a', photo: new Uint8Array([0, 255, 7]) });
    }
  });

  it('has no formulas', async () => {
    const invoices = newInvoices();
    await invoices.insert({ ...ROWS[1]!, note: '=HYPERLINK("http://localhost")' });
    const file = await exportFile(invoices, { format: 'csv' });
    expect(await file.text())
      .to.include(`,"'=HYPERLINK(""http`)
      .and.to.include(',-3,');
    const mark = [...new Uint8Array(await file.slice(0, 3).arrayBuffer())];
    expect(mark, 'the mark by which spreadsheets know UTF-8').to.deep.equal([0xef, 0xbb, 0xbf]);
  });
});

describeInLabs('many rows', (it, lab) => {
  it('are inserted some at a time', async () => {
    const options = {
      row: INVOICE,
      indexes: { byDue: ['due'] },
      unique: { note: ['note'] },
    } as const;
    const invoices = collection(await lab.openTab(), 'invoices', options);
    const count = 1_000; // More than one transaction holds.
    const rows = Array.from({ length: count }, (_, at) => ({
      ...ROWS[1]!,
      id: `k${at}`,
      note: `n${at}`,
    }));
    const progress: number[] = [];
    await invoices.insertAll(rows, { onProgress: each => progress.push(each) });
    expect(progress.length).to.be.within(2, count / 10);
    expect(await invoices.where({ due: '2026-02-01' }).count()).to.equal(count);
    expect(await invoices.where({ note: 'n7' }).all()).to.deep.equal([rows[7]]);
  });
});

function utf16(text: string): Uint8Array {
  const units = Uint16Array.from(text.split(''), unit => unit.charCodeAt(0));
  return new Uint8Array(units.buffer);
}

function latin1(text: string): Uint8Array {
  return Uint8Array.from(text, character => character.charCodeAt(0));
}

describe('a line of totals', () => {
  async function warnedLines(text: string): Promise<number[]> {
    const lines: number[] = [];
    const rows = collection(new MemoryStore(), 'rows');
    const count = await importFile(rows, text, { onWarning: ({ line }) => lines.push(line) });
    expect(await rows.where({}).count()).to.equal(count);
    return lines;
  }

  it('is named in a warning if all its numbers are the sums of their columns', async () => {
    expect(await warnedLines('id,net,tax\na,0.1,1\nb,0.2,\n\nTotal,0.3,1\n')).to.deep.equal([5]);
    expect(
      await warnedLines('id;day;sum\na;1.2.2027;1.200,50 €\nb;3.2.2027;-0,50 €\nSumme;;1.200,00 €'),
    ).to.deep.equal([4]);
  });

  it('is named also if it has a balance beside its sum', async () => {
    const text = 'id,paid,balance\na,1,99\nb,2,97\nc,4,93\nTotal,7,93';
    expect(await warnedLines(text)).to.deep.equal([5]);
  });

  it('ends the import if onWarning rejects', async () => {
    const [rows, refusal] = [collection(new MemoryStore(), 'rows'), new Error('no')];
    const onWarning = () => Promise.reject(refusal);
    const end = importFile(rows, 'id,net\na,1\nb,2\nTotal,3', { onWarning });
    expect(await end.catch((error: unknown) => error)).to.equal(refusal);
    expect(await rows.where({}).count()).to.equal(0);
  });

  it('is not seen in other lines', async () => {
    for (const text of [
      'id,net,tax\na,1,1\nb,2,1\nc,3,1',
      'id,name\n1,a\n2,b\n3,c',
      'id,net\na,5\nb,5',
      'id,net\na,0\nb,0\nc,0',
    ]) {
      expect(await warnedLines(text), text).to.deep.equal([]);
    }
  });
});
