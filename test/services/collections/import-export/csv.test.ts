import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  readCsv,
  withoutMark,
  writeCell,
} from '../../../../src/services/collections/import-export/csv.ts';

const read = (text: string, separator = ','): (readonly string[])[] =>
  Array.from(readCsv(text, separator), ({ cells }) => cells);

describe('a table in CSV', () => {
  it('gives back what was written, with any separator and line end', async () => {
    const cell = fc.oneof(
      fc.string({
        unit: fc.constantFrom(
          '"',
          "'",
          ',',
          ';',
          '\t',
          '|',
          '\n',
          '\r',
          ' ',
          'a',
          '=',
          '-',
          '\u2060',
        ),
      }),
      fc.string({ unit: 'binary' }),
    );
    const table = fc.array(fc.array(cell, { minLength: 1, maxLength: 4 }), {
      minLength: 1,
      maxLength: 4,
    });
    await fc.assert(
      fc.property(
        table,
        fc.constantFrom(',', ';', '\t', '|'),
        fc.constantFrom('\n', '\r\n', '\r'),
        (rows, separator, end) => {
          const lines = rows.map(row =>
            row.map(text => writeCell(text, separator)).join(separator),
          );
          const found = read(lines.join(end) + end, separator);
          expect(found.map(row => row.map(withoutMark))).to.deep.equal(rows);
        },
      ),
      { seed: 4, numRuns: 1_000 },
    );
  });

  it('has lines of different length, and perhaps no end', () => {
    expect(read('a,b\n\n"c"')).to.deep.equal([['a', 'b'], [''], ['c']]);
    expect(read('a,')).to.deep.equal([['a', '']]);
    expect(read('')).to.deep.equal([]);
  });

  it('takes quotes as people write them', () => {
    expect(read('a, "b, c" ,5" pipe')).to.deep.equal([['a', 'b, c', '5" pipe']]);
    expect(read('5"" pipe,a')).to.deep.equal([['5"" pipe', 'a']]);
    expect(read('a\t"b"\t\t""', '\t')).to.deep.equal([['a', 'b', '', '']]);
  });

  it('says in which line a quote is wrong', () => {
    expect(() => read('a,b\n"c\nd",e\n"f,g\n')).to.throw('line 4: a cell begins with a quote');
    expect(() => read('a\n"b" c')).to.throw('line 2');
  });

  it('has no formula for a spreadsheet that splits at another separator, and so ignores the quotes', async () => {
    const text = fc.string({
      unit: fc.constantFrom('"', ',', ';', '\t', '\n', ' ', 'a', '=', '@'),
    });
    const separator = fc.constantFrom(',', ';', '\t');
    await fc.assert(
      fc.property(text, separator, separator, (name, own, other) => {
        fc.pre(own !== other);
        const line = ['m1', writeCell(name, own), 'last'].join(own);
        for (const cell of line.split(new RegExp(`[${other}\n]`))) {
          expect(cell, line).not.to.match(/^[ "]*[=@]/);
        }
      }),
      { seed: 4, numRuns: 1_000 },
    );
  });

  it('has no formula for a spreadsheet that trims spaces', () => {
    expect(writeCell('  =1+1', ',')).to.equal('"  \u2060=1+1"');
  });

  it('quotes a text with any usual separator, for a spreadsheet that splits at all of them', () => {
    expect(['a;b', 'a\tb'].map(text => writeCell(text, ','))).to.eql(['"a;b"', '"a\tb"']);
    expect(writeCell('a,b', ';')).to.equal('"a,b"');
  });

  it('marks nothing after the separator of the file, so that JSON in a cell stays valid', () => {
    expect(writeCell('[1,-2]', ',')).to.equal('"[1,-2]"');
    expect(withoutMark("run('a','-v')")).to.equal("run('a','-v')");
  });

  it('has no formulas but texts', () => {
    const formulas = ['=1+1', '+1', '-1', '@SUM(A1)', "'=1", '＝1+1', '\t=1'];
    for (const text of formulas) {
      expect(writeCell(text, ',').replace(/^"/, ''), text).to.match(/^'/);
      expect(withoutMark(read(writeCell(text, ','))[0]![0]!)).to.equal(text);
    }
    expect(writeCell("it's", ',')).to.equal("it's");
    expect(withoutMark("'tis")).to.equal("'tis");
  });
});
