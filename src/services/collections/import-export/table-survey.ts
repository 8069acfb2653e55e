import type { CsvRecord } from './csv.ts';
import { dayFirstOf } from './dates.ts';
import { FileError, quote } from './file-error.ts';
import { decimalOf, type Decimal, type Known } from './numbers.ts';
import type { ImportFileOptions } from './options.ts';
import { MARKS, readMarks, type StoredType } from './stored-marks.ts';
import type { Table } from './table-header.ts';

/** What the cells of one column prove. The first proof counts; a cell that contradicts it is refused later. */
export interface ColumnFacts {
  decimal: Known<Decimal> | null;
  dayFirst: Known<boolean> | null;
  /** Whether a cell is a date such as 25.1.2027. Those countries write a decimal comma. */
  hasDottedDate: boolean;
  /** Whether a cell is an integer without any sign between its digits, such as 980. */
  hasInteger: boolean;
  /** Whether a cell has three digits behind its sign, of which the last is 0, such as 1.250. */
  hasRoundGroup: boolean;
  /** Whether a cell has three digits behind its sign, and a currency. */
  hasMoneyGroup: boolean;
  /** The type that exported rows mark the column with. It also holds for rows that were added to the file. */
  storedType: StoredType | undefined;
}

export function noFacts(): ColumnFacts {
  return {
    decimal: null,
    dayFirst: null,
    hasDottedDate: false,
    hasInteger: false,
    hasRoundGroup: false,
    hasMoneyGroup: false,
    storedType: undefined,
  };
}

/** Money rarely has three decimals, and a program that pads 1.25 to 1.250 also writes 980.000. */
export function suggestsThousands(facts: ColumnFacts): boolean {
  return facts.hasMoneyGroup || (facts.hasRoundGroup && facts.hasInteger);
}

/** Longer cells are neither numbers nor dates. */
const HINT_LENGTH_MAX = 80;

function noteHints(facts: ColumnFacts, text: string): void {
  if (text.length > HINT_LENGTH_MAX) return;
  facts.hasDottedDate ||= /^\d{1,2}\. ?\d{1,2}\. ?\d{4}\b/.test(text);
  facts.hasInteger ||= /^\D*\d+\D*$/.test(text);
  facts.hasRoundGroup ||= /\d[.,]\d\d0(?!\d)/.test(text);
  facts.hasMoneyGroup ||= /\d[.,]\d{3}(?!\d)/.test(text) && /\p{Sc}/u.test(text);
}

/** The first pass over a table: refuses lines that do not fit the header, and collects the facts of each column. */
export async function surveyTable(
  records: AsyncIterable<CsvRecord>,
  { columns, header }: Table,
  options: ImportFileOptions,
): Promise<readonly ColumnFacts[]> {
  const facts = columns.map(noFacts);
  const widths = new Widths(header, options);
  const marksAt = options.stored === false ? -1 : columns.indexOf(MARKS);
  for await (const record of records) {
    const { line, cells } = record;
    const isHeader = cells.every((cell, at) => cell === (header.cells[at] ?? ''));
    if (isHeader && cells.length >= columns.length) {
      const problem = 'the header is repeated: remove it, or import each table by itself';
      throw new FileError(line, problem);
    }
    widths.add(record);
    const marks = readMarks(cells[marksAt], line);
    for (const [at, column] of facts.entries()) {
      const text = cells[at] ?? '';
      if (text === '') continue;
      const mark = marks.get(columns[at] ?? '');
      if (mark !== 'null' && mark !== 'missing' && text.trim() !== '') column.storedType ??= mark;
      if (mark === 'string') continue;
      column.decimal ??= known(decimalOf(text), text, line);
      column.dayFirst ??= known(dayFirstOf(text), text, line);
      noteHints(column, text);
    }
  }
  widths.end();
  return facts;
}

function known<T>(value: T | null, text: string, line: number): Known<T> | null {
  return value === null ? null : { value, source: `${quote(text)} in line ${line}` };
}

/**
 * A line with too many or too few cells may have its values in the wrong columns. Surplus empty cells are accepted
 * only if every line has the same number, as when a program ends each line with a separator.
 */
class Widths {
  readonly #header: CsvRecord;
  readonly #namedCount: number;
  readonly #isShortAllowed: boolean;
  #first: CsvRecord | undefined;
  #firstLong: CsvRecord | undefined;
  #count = 0;
  #isUniform = true;

  constructor(header: CsvRecord, { allowShortLines = false }: ImportFileOptions) {
    this.#header = header;
    this.#namedCount = header.cells.findLastIndex(name => name !== '') + 1;
    this.#isShortAllowed = allowShortLines;
  }

  add(record: CsvRecord): void {
    const { line, cells, isSpaced } = record;
    const width = this.#header.cells.length;
    if (cells.length < this.#namedCount && !this.#isShortAllowed) {
      const problem = `there are fewer cells (${cells.length}) than columns (${this.#namedCount})`;
      const advice = 'if only empty cells at the end are missing, set { allowShortLines: true }';
      throw new FileError(line, problem, { advice: ['allowShortLines', advice] });
    }
    this.#first ??= record;
    this.#count += 1;
    if (cells.length !== this.#first.cells.length) this.#isUniform = false;
    if (cells.length <= width) return;
    if (cells.slice(width).some(cell => cell !== '')) throw this.#tooLong(record);
    if (isSpaced && !this.#header.isSpaced) this.#isUniform = false;
    // Where lines differ, the longest is the most likely to be shifted.
    if (cells.length > (this.#firstLong?.cells.length ?? 0)) this.#firstLong = record;
  }

  end(): void {
    if (this.#firstLong && (!this.#isUniform || this.#count < 2)) {
      throw this.#tooLong(this.#firstLong);
    }
  }

  #tooLong({ line, cells }: CsvRecord): FileError {
    const counts = `there are more cells (${cells.length}) than columns (${this.#header.cells.length})`;
    return new FileError(line, `${counts}; a text that contains the separator must be in quotes`);
  }
}
