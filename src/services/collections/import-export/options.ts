import { isRecord } from '../../../kit/checks.ts';
import { checks, invalid } from '../model/errors.ts';
import type { StoreCallOptions } from '../support/store.ts';

/** The content of a file. A `File` is a `Blob`. */
export type FileContent = Blob | ArrayBuffer | Uint8Array | string;

const COLUMN_TYPES = ['string', 'number', 'boolean', 'date', 'datetime', 'time', 'json'] as const;

/** What the cells of a column become. Dates and times become strings in ISO 8601. */
export type ColumnType = (typeof COLUMN_TYPES)[number];

/** How numbers and dates are written, where the cells of a column do not show it. */
export interface CellFormats {
  /** The decimal sign: decides whether 1.234 is a fraction or over a thousand. */
  readonly decimal?: '.' | ',';
  /** Whether 1/2/2027 is in February. */
  readonly dayFirst?: boolean;
  /** The earliest year that two digits stand for: with 1950, 49 is 2049 and 50 is 1950. */
  readonly yearsFrom?: number;
}

/** The type and formats of one field in an imported file. */
export interface ColumnOptions extends CellFormats {
  /** The type that the cells are converted to. */
  readonly type?: ColumnType;
}

/** Options of `importFile`. `timeoutMs` applies to each call to the ring. */
export interface ImportFileOptions extends StoreCallOptions, CellFormats {
  /** Detected by default. `jsonl` is one object a line, or one array of objects. */
  readonly format?: 'csv' | 'jsonl';
  /** Needed if the file is not UTF-8 and has no byte order mark, for example `windows-1252` or `utf-16le`. */
  readonly encoding?: string;
  /** A comma, semicolon, tab, bar or colon. All but the colon are detected. */
  readonly separator?: string;
  /** Maps column names to fields; null leaves a column out: `{ 'Due on': 'due', Total: null }`. */
  readonly columns?: Readonly<Record<string, string | null>>;
  /** Types and formats by field. They take precedence over the validator's description. */
  readonly fields?: Readonly<Record<string, ColumnType | ColumnOptions>>;
  /**
   * Makes a row of each line, for a file that has another shape than the collection. It gets the cells by the names of their
   * columns: as text, unless `fields` gives the column a type. Its result is read like a line with those columns.
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- Only the caller knows the columns of its file.
  readonly map?: (row: Record<string, any>, line: number) => object | Promise<object>;
  /** Leaves out columns that match no field. By default they are refused. */
  readonly ignoreUnknown?: boolean;
  /** Reads cells that are missing at the end of a line as empty. By default the line is refused. */
  readonly allowShortLines?: boolean;
  /**
   * Whether values are in their stored form, so that transforms must not run again. By default only values that
   * `exportFile` marked are, unless they were changed since. `false` passes every value through the validator.
   */
  readonly stored?: boolean;
  /** The `version` of the collection from which the file was exported. `upgrade` converts its rows. Default: the current one. */
  readonly version?: number;
  /** Replaces existing rows with the same key. By default they are refused. */
  readonly replace?: boolean;
  /** Called while the file is read and checked, with a ratio from 0 to 1. Nothing is written yet. */
  readonly onCheckProgress?: (ratio: number) => void;
  /**
   * Called before anything is written if the last line of a table looks like a line of totals. The line is imported, unless
   * this throws or rejects; the import waits for it. Default: a warning in the console.
   */
  readonly onWarning?: (warning: { readonly line: number; readonly message: string }) => unknown;
  /** Called with the number of rows that are written, and the number of all rows. */
  readonly onProgress?: (count: number, total: number) => void;
}

/** Options of `exportFile`. */
export interface ExportFileOptions extends StoreCallOptions {
  /** CSV, or JSON Lines. */
  readonly format: 'csv' | 'jsonl';
  /** For CSV. Default a comma. With a semicolon, numbers get a decimal comma. */
  readonly separator?: ',' | ';' | '\t';
}

/** The options of one field, with the formats of the whole file as defaults. */
export function columnOptions(options: ImportFileOptions, field: string): ColumnOptions {
  const own = options.fields && Object.hasOwn(options.fields, field) ? options.fields[field] : {};
  return { ...options, ...(typeof own === 'string' ? { type: own } : own) };
}

export function checkOptions(options: ImportFileOptions, versionMax: number): void {
  if (typeof options !== 'object' || options === null) throw invalid('options must be an object');
  const { format, separator, columns = {}, fields = {} } = options;
  if (format !== undefined && format !== 'csv' && format !== 'jsonl') {
    throw invalid("format must be 'csv' or 'jsonl'");
  }
  if (separator !== undefined && !/^[,;\t|:]$/.test(separator)) {
    throw invalid('separator must be a comma, a semicolon, a tab, a bar or a colon');
  }
  const isTarget = (field: unknown): boolean => field === null || typeof field === 'string';
  if (!isRecord(columns) || !Object.values(columns).every(isTarget)) {
    throw invalid("columns must map column names to fields or null: { 'Due on': 'due' }");
  }
  const isColumn = (given: unknown): boolean => typeof given === 'string' || isRecord(given);
  if (!isRecord(fields) || !Object.values(fields).every(isColumn)) {
    throw invalid("fields must map fields to types: { age: 'number' }");
  }
  for (const name of ['ignoreUnknown', 'allowShortLines', 'stored'] as const) {
    checks.type(name, options[name] ?? false, 'boolean');
  }
  checks.optional('function', { onWarning: options.onWarning, map: options.map });
  checks.integer('version', options.version ?? versionMax, [0, versionMax]);
  checkColumn(options);
  for (const field of Object.keys(fields)) checkColumn(columnOptions(options, field));
}

function checkColumn({ type, decimal, dayFirst, yearsFrom }: ColumnOptions): void {
  if (type !== undefined && !COLUMN_TYPES.includes(type)) {
    throw invalid(`the type of a field must be one of ${COLUMN_TYPES.join(', ')}, got ${type}`);
  }
  if (decimal !== undefined && decimal !== '.' && decimal !== ',') {
    throw invalid("decimal must be '.' or ','");
  }
  checks.type('dayFirst', dayFirst ?? false, 'boolean');
  if (yearsFrom !== undefined) checks.integer('yearsFrom', yearsFrom, [1000, 9900]);
}
