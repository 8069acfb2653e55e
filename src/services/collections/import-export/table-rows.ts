import type { FieldShape } from '../model/schema/schema-fields.ts';
import { MISSING, readAs, readingsOf, type ColumnFormat, type Reading } from './cells.ts';
import { FileError, quote } from './file-error.ts';
import { absentCells } from './json-rows.ts';
import { readNumber, type Decimal, type Known } from './numbers.ts';
import { columnOptions, type ImportFileOptions } from './options.ts';
import type { Cell, FileRecord } from './row-reader.ts';
import { MARKS, NO_MARKS, readMarks, sumsIn, type StoredType } from './stored-marks.ts';
import type { Table } from './table-header.ts';
import { noFacts, suggestsThousands, type ColumnFacts } from './table-survey.ts';

/**
 * The sign that a number such as 1.250 probably has. Spreadsheets separate with semicolons where the comma is the decimal
 * sign. Null if the file shows no separator, or if any column speaks against that sign.
 */
export function usualDecimal(
  { columns, separator }: Omit<Table, 'header'>,
  facts: readonly ColumnFacts[],
): Decimal | null {
  if (columns.length < 2 || (separator !== ';' && separator !== ',')) return null;

  const usual = separator === ';' ? ',' : '.';
  const objects = ({ decimal, hasDottedDate }: ColumnFacts): boolean =>
    (decimal !== null && decimal.value !== usual) || (hasDottedDate && usual === '.');
  return facts.some(objects) ? null : usual;
}

/** Makes records of the lines of a table. */
export class TableRecords {
  readonly #columns: readonly Column[];
  readonly #options: ImportFileOptions;
  readonly #marksAt: number;

  constructor(
    { columns, separator }: Omit<Table, 'header'>,
    facts: readonly ColumnFacts[],
    options: ImportFileOptions,
  ) {
    const usual = usualDecimal({ columns, separator }, facts);
    this.#columns = columns.map(
      (name, at) => new Column(name, facts[at] ?? noFacts(), usual, options),
    );
    this.#options = options;
    this.#marksAt = columns.indexOf(MARKS);
  }

  recordOf(line: number, texts: readonly string[]): FileRecord {
    const { stored, ignoreUnknown, columns = {} } = this.#options;
    const marks = stored === false ? NO_MARKS : readMarks(texts[this.#marksAt], line);
    const cells: Cell[] = [];
    for (const [at, column] of this.#columns.entries()) {
      const text = texts[at] ?? '';
      if (at === this.#marksAt) continue;
      if (column.name !== '' || Object.hasOwn(columns, '') || marks.has('')) {
        cells.push(column.cellOf(text, marks.get(column.name)));
      } else if (text.trim() !== '' && !ignoreUnknown) {
        const advice = ['ignoreUnknown', "leave it out with { columns: { '': null } }"] as const;
        throw new FileError(line, `${quote(text)} is in column ${at + 1}, which has no name`, {
          advice,
        });
      }
    }

    // A cell that is stored only because its column is was written after the export.
    const isAdded = (cell: Cell): boolean =>
      cell.isStored &&
      !cell.isEmpty &&
      ['null', 'missing', undefined].includes(marks.get(cell.column));
    const sums = sumsIn(marks) ?? (cells.some(isAdded) ? new Set<string>() : undefined);
    return { line, cells: [...cells, ...absentCells(marks, cells, stored)], sums };
  }
}

class Column {
  readonly name: string;
  readonly #facts: ColumnFacts;
  readonly #usualDecimal: Decimal | null;
  readonly #options: ImportFileOptions;
  #formats: { readonly field: string; readonly format: ColumnFormat } | undefined;
  #usualType: Reading['type'] | undefined;

  constructor(name: string, facts: ColumnFacts, usual: Decimal | null, options: ImportFileOptions) {
    this.name = name;
    this.#facts = facts;
    this.#usualDecimal = usual;
    this.#options = options;
  }

  cellOf(text: string, mark: StoredType | undefined): Cell {
    const isEmpty = text.trim() === '';
    // A cell that was filled or emptied after the export no longer fits its mark.
    const isMarkEmpty = mark === 'null' || mark === 'missing';
    const own = mark === 'string' || isMarkEmpty === isEmpty ? mark : undefined;
    const type = own ?? (isEmpty ? undefined : this.#facts.storedType);
    let field = this.name;
    return {
      column: this.name,
      text,
      isEmpty,
      isStored: type !== undefined || (this.#options.stored === true && !isEmpty),
      readings: (name, shape) => {
        field = name;
        const format = this.#formatOf(field);
        if (type) return [storedReading(text, type, format)];
        return readingsOf(text, shape, format, this.#usualType);
      },
      review: (reading, output, shape) => {
        if (!isEmpty && reading.value !== null) this.#usualType = reading.type;
        if (type) return undefined;
        return correct(text, reading, output, shape, this.#formatOf(field));
      },
    };
  }

  #formatOf(field: string): ColumnFormat {
    if (this.#formats?.field === field) return this.#formats.format;
    const { decimal, dayFirst, yearsFrom } = columnOptions(this.#options, field);
    const option = <T>(name: string, value: T | undefined): Known<T> | null =>
      value === undefined ? null : { value, source: `the option ${name}` };
    const format = {
      decimal: option('decimal', decimal) ?? this.#facts.decimal,
      dayFirst: option('dayFirst', dayFirst) ?? this.#facts.dayFirst,
      usualDecimal: suggestsThousands(this.#facts) ? null : this.#usualDecimal,
      yearsFrom,
    };
    this.#formats = { field, format };
    return format;
  }
}

function storedReading(text: string, type: StoredType, format: ColumnFormat): Reading {
  if (type === 'missing') return MISSING;
  if (type === 'null') return { type, value: null };
  const doubt = { problem: `must be of type ${type}, as it was exported` };
  return readAs(type, text, format)[0] ?? { type: 'string', value: text, doubt };
}

/**
 * A validator that converts with `Number` or `Boolean` accepts any text, and misreads some: an empty cell as 0, the
 * German 1.250 as 1.25, `false` as true. Returns the reading that such a validator understands.
 */
function correct(
  text: string,
  reading: Reading,
  output: unknown,
  shape: FieldShape,
  format: ColumnFormat,
): Reading | undefined {
  const { value, type } = reading;
  const doubted = (problem: string): Reading => ({ ...reading, doubt: { problem } });
  const isBlank = type === 'string' ? text.trim() === '' : value === null && !shape.types;
  if (isBlank) return output === 0 ? doubted('has no value, and would become 0') : undefined;
  if (type !== 'string') return undefined;
  const isText = shape.types?.includes('string');
  if (output === true && !isText) {
    const [boolean] = readAs('boolean', text, format);
    if (boolean) return boolean.value ? undefined : boolean;
    return isText === false ? doubted('is neither true nor false') : undefined;
  }
  if (typeof output !== 'number') return undefined;
  if (!Object.is(output, Number(text)) && output !== Number.parseFloat(text)) return undefined;
  const number = readNumber(text, format.decimal, format.usualDecimal);
  if (!number) return isText === false ? doubted('is not a number') : undefined;
  if (number.value === output && !number.doubt) return undefined;
  return { type, value: String(number.value), doubt: number.doubt };
}
