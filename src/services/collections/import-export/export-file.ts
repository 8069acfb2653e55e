import type { Value } from '../../../index.ts';
import { isRecord, kindOf } from '../../../kit/checks.ts';
import type { Collection } from '../collection.ts';
import { wholeRows } from '../local/whole-rows.ts';
import { checks, invalid, outdatedPage } from '../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../model/index-entry.ts';
import { compareKeys } from '../model/sort-key.ts';
import { contexts, environmentOfCollection } from '../support/backend.ts';
import { latestVersion } from '../support/latest-version.ts';
import { callOptions } from '../support/store.ts';
import { writeCell } from './csv.ts';
import { findMarks } from './export-marks.ts';
import { jsonRecord } from './json-rows.ts';
import type { ExportFileOptions } from './options.ts';
import { Pacer } from './pacer.ts';
import { toPlain } from './plain-value.ts';
import { MARKS, NO_MARKS, type Marks } from './stored-marks.ts';
import { TableRecords } from './table-rows.ts';

/** It also ends a row that contains itself. */
const DEPTH_MAX = 64;

type MarkTerms = Parameters<typeof findMarks>[1];

interface Job {
  /** The collection of the rows. Those of an array have none, and get no marks for an import. */
  readonly origin?: Pick<MarkTerms, 'schema' | 'key'>;
  readonly pacer: Pacer;
}

/** Implements `exportFile`. */
export async function exportRows<Row, Input>(
  source: Collection<Row, Input> | readonly object[],
  options: ExportFileOptions,
): Promise<Blob> {
  if (options?.format !== 'csv' && options?.format !== 'jsonl') {
    throw invalid("format must be 'csv' or 'jsonl'");
  }
  const { format, separator = ',', signal } = options;
  if (![',', ';', '\t'].includes(separator)) {
    throw invalid('separator must be a comma, a semicolon or a tab');
  }
  const pacer = new Pacer(environmentOfCollection(source), signal);
  if (Array.isArray(source)) {
    const rows = source.map(plainRow);
    return format === 'csv' ? writeTable(rows, separator, { pacer }) : writeLines(rows, { pacer });
  }

  const collection = source as Collection<Row, Input>;
  const context = contexts.get(collection);
  const call = callOptions(options);
  if (!context) throw invalid('the first argument of exportFile must be a collection or an array');
  const whole = await wholeRows([context], call);
  const rows = whole?.[0]
    ? inKeyOrder(whole[0], collection.key)
    : ((await collection.where({}).all(call)) as readonly StoredRow[]);
  const { version = 0 } = latestVersion(context.store, context.name) ?? {};
  if (version > context.validator.version) {
    throw outdatedPage(
      `some rows of ${context.name} have version ${version}, and a file has only one`,
    );
  }
  if (rows.some(row => MARKS in row)) throw invalid(`the field name ${MARKS} is reserved in files`);
  const job = { origin: { schema: collection.row, key: collection.key }, pacer };
  return format === 'csv' ? writeTable(rows, separator, job) : writeLines(rows, job);
}

/** A gateway sends the rows of several groups in the order of an index. */
function inKeyOrder(rows: readonly StoredRow[], key: string): StoredRow[] {
  const keyed = rows.map(row => [rowKey(row[key] as RowId), row] as const);
  return keyed.sort(([a], [b]) => compareKeys(a, b)).map(([, row]) => row);
}

/** An element of an array, without its undefined fields, and with its dates as ISO 8601. */
function plainRow(row: unknown, at: number): StoredRow {
  if (!isRecord(row)) throw checks.refusal(`the row at index ${at}`, 'an object', row);

  const plain = (value: unknown, depth: number): Value => {
    if (depth > DEPTH_MAX) throw invalid(`the row at index ${at} is nested too deeply`);
    if (value instanceof Date) return value.toJSON();
    if (value instanceof Uint8Array) return value;
    if (Array.isArray(value)) return value.map(item => plain(item, depth + 1));
    if (value === undefined || value === null) return null;
    if (['string', 'number', 'boolean'].includes(typeof value)) return value as Value;
    if (Object.prototype.toString.call(value) !== '[object Object]') {
      throw invalid(`a file cannot hold the ${kindOf(value)} in the row at index ${at}`);
    }

    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return Object.fromEntries(fields.map(([name, field]) => [name, plain(field, depth + 1)]));
  };
  return plain(row, 0) as StoredRow;
}

async function marksOf(
  rows: readonly StoredRow[],
  { origin, pacer }: Job,
  terms: Pick<MarkTerms, 'rehearsal'>,
): Promise<readonly Marks[]> {
  return origin ? findMarks(rows, { ...origin, pacer, ...terms }) : [];
}

async function writeLines(rows: readonly StoredRow[], job: Job): Promise<Blob> {
  const marked = (row: StoredRow, marks: Marks): StoredRow =>
    marks.size === 0 ? row : { ...row, [MARKS]: Object.fromEntries(marks) };
  const all = await marksOf(rows, job, {
    // A copy, because a transform may change its argument.
    rehearsal: () => (row, marks) =>
      jsonRecord({ line: 1, fields: structuredClone(marked(row, marks)) }, {}),
  });
  const lines: string[] = [];
  for (const [at, row] of rows.entries()) {
    lines.push(`${JSON.stringify(toPlain(marked(row, all[at] ?? NO_MARKS)))}\n`);
    await job.pacer.pause();
  }
  return new Blob([lines.join('')], { type: 'application/jsonl' });
}

async function writeTable(rows: readonly StoredRow[], separator: string, job: Job): Promise<Blob> {
  const names = new Set(job.origin ? [job.origin.key] : []);
  for (const row of rows) for (const name of Object.keys(row)) names.add(name);
  const fields = [...names];
  const valuesOf = (row: StoredRow): Value[] =>
    fields.map(field => (Object.hasOwn(row, field) ? (row[field] ?? null) : null));
  const textOfMarks = (marks: Marks): string =>
    marks.size === 0 ? '' : JSON.stringify(Object.fromEntries(marks));
  const all = await marksOf(rows, job, {
    rehearsal: () => {
      const records = new TableRecords({ columns: [...fields, MARKS], separator }, [], {});
      return (row, marks) =>
        records.recordOf(1, [
          ...valuesOf(row).map(value => textOf(value, separator)),
          textOfMarks(marks),
        ]);
    },
  });
  // The extra column also shows the separator of a single column, and tells a row from a repeated header.
  const hasMarks =
    job.origin !== undefined &&
    (all.some(marks => marks.size > 0) ||
      (fields.length === 1 && separator !== ',') ||
      rows.some(row => fields.every(field => row[field] === field)));
  // Only texts can be taken for formulas: a negative number stays a number.
  const lineOf = (values: readonly Value[], last: string): string =>
    (hasMarks ? [...values, last] : values)
      .map(value =>
        typeof value === 'number'
          ? textOf(value, separator)
          : writeCell(textOf(value, separator), separator),
      )
      .join(separator);
  const lines = [lineOf(fields, MARKS)];
  for (const [at, row] of rows.entries()) {
    lines.push(lineOf(valuesOf(row), textOfMarks(all[at] ?? NO_MARKS)));
    await job.pacer.pause();
  }
  // Without the byte order mark, spreadsheets assume the legacy encoding of their country.
  return new Blob(['\uFEFF', lines.join('\r\n'), '\r\n'], { type: 'text/csv;charset=utf-8' });
}

function textOf(value: Value, separator: string): string {
  if (value === null) return '';
  if (typeof value === 'object') return JSON.stringify(toPlain(value));
  if (typeof value !== 'number') return String(value);
  // 1.234 might be read as thousands; 1.2340 cannot.
  const text = String(value).replace(/^-?[1-9]\d{0,2}\.\d{3}$/, '$&0');
  return separator === ';' ? text.replace('.', ',') : text;
}
