import type { Collection } from '../collection.ts';
import { CollectionError, failedCheckOf, invalid, limitOf } from '../model/errors.ts';
import { ATOMIC_ROWS_MAX } from '../ring/constraints/import-order.ts';
import { ringContextOf } from '../ring/ring-backend.ts';
import { bulkOptions } from '../support/store.ts';
import { inTime, unlessAborted } from '../support/waiting.ts';
import { streamCsv, withoutMark, type CsvRecord } from './csv.ts';
import { openText, type TextSource } from './decode-text.ts';
import { FileError } from './file-error.ts';
import { ImportPlan, type Part } from './import-plan.ts';
import { jsonRecord, streamJson } from './json-rows.ts';
import { withMapping } from './mapped-rows.ts';
import { readerOf, type FileReader } from './older-rows.ts';
import { checkOptions, type FileContent, type ImportFileOptions } from './options.ts';
import { Pacer } from './pacer.ts';
import type { Fields } from './row-reader.ts';
import { findTable, isBlank } from './table-header.ts';
import { TableRecords, usualDecimal } from './table-rows.ts';
import { noFacts, surveyTable } from './table-survey.ts';
import { Totals } from './totals.ts';

/** The share of the check that the first pass over a table takes. */
const SURVEY_RATIO = 0.2;

interface Job {
  readonly text: TextSource;
  readonly reader: FileReader;
  readonly key: string;
  readonly options: ImportFileOptions;
  readonly pacer: Pacer;
}

interface Writes {
  readonly parts: readonly Part[];
  readonly total: number;
}

type FileRows = AsyncGenerator<readonly [line: number, row: Fields]>;

/** Implements `importFile`. */
export async function importRows<Row, Input>(
  collection: Collection<Row, Input>,
  content: FileContent,
  options: ImportFileOptions,
): Promise<number> {
  const context = ringContextOf(collection);
  if (!context) throw invalid('the first argument of importFile must be a collection');
  checkOptions(options, context.validator.version);
  const { environment } = context.layout;
  const pacer = new Pacer(environment, options.signal);
  const call = bulkOptions(options);
  const text = await openText(content, options.encoding, pacer);
  await inTime(environment, context.open(), options);
  await unlessAborted(context.awaitMerges(call), options.signal);
  const schema = await context.layout.readSchema(call);
  const plan = new ImportPlan(context, schema.indexes);
  const { row, key } = collection;
  const target = { schema: row, key, validator: context.validator };
  const reader = withMapping(readerOf(target, options), options);
  const job = { text, reader, key, options, pacer };
  const format = options.format ?? (await detectFormat(text));
  for await (const [line, fields] of format === 'csv' ? tableRows(job) : jsonRows(job)) {
    plan.add(line, fields);
    await pacer.pause();
  }
  const parts = await plan.check(options.replace ?? false, { call, pacer });
  options.onCheckProgress?.(1);
  const total = plan.count;
  if (!schema.checks || !(await writeAtOnce(collection, { parts, total }, job))) {
    await write(collection, { parts, total }, job);
  }
  return plan.count;
}

/** A table may start with a bracket too, as in the title `[Draft]`. */
async function detectFormat(text: TextSource): Promise<'csv' | 'jsonl'> {
  let start = '';
  for await (const chunk of text()) {
    // JSON below a comment is still JSON, and its refusal should say so.
    if (start === '' && /^\s*(#|\/\/|```).*[\r\n]+\s*(\[\s*)?\{\s*"/.test(chunk.slice(0, 500))) {
      return 'jsonl';
    }
    start += chunk.replaceAll(/\s+/g, '').slice(0, 2);
    if (start.length >= 2) break;
  }
  return /^(\{|\[(?!\p{L}))/u.test(start) ? 'jsonl' : 'csv';
}

async function* jsonRows({ text, reader, options }: Job): FileRows {
  for await (const object of streamJson(text(options.onCheckProgress))) {
    yield [object.line, await reader.read(jsonRecord(object, options))];
  }
}

/** Reads the table twice, because the last line of a column may decide how its first line is meant. */
async function* tableRows({ text, reader, key, options, pacer }: Job): FileRows {
  const required = (await reader.isRequired(key)) ? key : null;
  const { separator, onCheckProgress } = options;
  const table = await findTable(text, { names: reader.names, required, separator });
  if (!table) return;
  const body = async function* (from: number, share: number): AsyncGenerator<CsvRecord> {
    const chunks = text(ratio => onCheckProgress?.(from + ratio * share));
    for await (const record of streamCsv(chunks, table.separator)) {
      if (record.line > table.header.line && !isBlank(record)) yield record;
      await pacer.pause();
    }
  };
  const facts = await surveyTable(body(0, SURVEY_RATIO), table, options);
  const records = new TableRecords(table, facts, options);
  const amounts = table.columns.map((name, at) =>
    (reader.names.find(name) ?? name) === key ? undefined : (facts[at] ?? noFacts()),
  );
  const totals = new Totals(amounts, options.decimal ?? usualDecimal(table, facts));
  for await (const { line, cells } of body(SURVEY_RATIO, 1 - SURVEY_RATIO)) {
    totals.add({ line, cells });
    const record = records.recordOf(line, cells.map(withoutMark));
    const row = await reader.read(record);
    if (row[key] === '' && !record.cells.some(cell => cell.column === key && cell.isStored)) {
      throw new FileError(line, `the key field ${key} is empty`);
    }
    yield [line, row];
  }
  const { line } = totals;
  if (line === null) return;
  const message = `line ${line} has the sums of the lines above it, and is imported as a row: remove it if it is a line of totals`;
  const { onWarning, signal } = options;
  if (onWarning) await unlessAborted(Promise.resolve(onWarning({ line, message })), signal);
  // oxlint-disable-next-line no-console -- The line may be a row, so the import goes on.
  else console.warn(`tabring: ${message}`);
}

/**
 * Checks run only when rows are written. So one transaction writes the whole file if it can, and a refusal then leaves
 * nothing behind. Returns false if the file is too large for that.
 */
async function writeAtOnce<Row, Input>(
  collection: Collection<Row, Input>,
  { parts, total }: Writes,
  job: Job,
): Promise<boolean> {
  if (total > ATOMIC_ROWS_MAX) return false;

  const rows = parts.flatMap(part => part.rows);
  try {
    await write(collection, { parts: [{ rows, isAtomic: true }], total }, job);
    return true;
  } catch (error) {
    const limit = limitOf(error instanceof FileError ? error.cause : error);
    if (limit?.name.startsWith('transaction-')) return false;
    throw error;
  }
}

async function write<Row, Input>(
  collection: Collection<Row, Input>,
  { parts, total }: Writes,
  { options, pacer }: Job,
): Promise<void> {
  const { replace = false } = options;
  const common = { ...bulkOptions(options), replace, validate: false, partOf: parts };
  let written = 0;
  for (const { rows: part, isAtomic } of parts) {
    const before = written;
    const onProgress = (count: number): void => {
      written = before + count;
      options.onProgress?.(written, total);
    };
    try {
      await pacer.pause();
      const rows = part.map(({ row }) => row as Input);
      const terms = { ...common, onProgress, isAtomic };
      await collection.insertAll(rows, terms);
    } catch (cause) {
      const check = failedCheckOf(cause);
      const line = (part.find(({ id }) => id === check?.id) ?? part[written - before])?.line;
      if (!(cause instanceof CollectionError) || line === undefined) throw cause;
      const problem = `${cause.message}; ${written} rows are written`;
      throw new FileError(line, problem, { code: cause.code, cause });
    }
  }
}
