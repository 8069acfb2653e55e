import { streamCsv, withoutMark, type CsvRecord } from './csv.ts';
import type { TextSource } from './decode-text.ts';
import type { FieldNames } from './field-names.ts';
import { FileError, quote } from './file-error.ts';

/** Titles and notes may stand above the header. Empty lines do not count. */
const HEADER_LINES_MAX = 20;
const SEPARATORS = [',', ';', '\t', '|'] as const;

export interface Table {
  readonly separator: string;
  readonly header: CsvRecord;
  /** The names in the header; empty for a column without one. */
  readonly columns: readonly string[];
}

interface HeaderOptions {
  readonly names: FieldNames;
  /** A field that the header must name. */
  readonly required: string | null;
  readonly separator: string | undefined;
}

interface Candidate extends Table {
  readonly hasRequired: boolean;
  readonly matchCount: number;
}

export function isBlank({ cells }: CsvRecord): boolean {
  return cells.every(cell => cell.trim() === '');
}

/** Finds the line and the separator that name the most fields. Returns null for a blank file. */
export async function findTable(text: TextSource, options: HeaderOptions): Promise<Table | null> {
  const { names, required } = options;
  let best: Candidate | undefined;
  let problem: FileError | undefined;
  for (const separator of options.separator === undefined ? SEPARATORS : [options.separator]) {
    let count = 0;
    try {
      for await (const header of streamCsv(text(), separator)) {
        if (isBlank(header)) continue;
        const columns = header.cells.map(withoutMark);
        const fields = new Set(columns.map(column => names.find(column)));
        const hasRequired = required === null || fields.has(required);
        const matchCount = [...fields].filter(field => field !== undefined).length;
        const candidate = { separator, header, columns, hasRequired, matchCount };
        if (!best || isBetter(candidate, best)) best = candidate;
        if (++count === HEADER_LINES_MAX) break;
      }
    } catch (error) {
      if (!(error instanceof FileError) || error.option === 'encoding') throw error;
      problem ??= error; // With a wrong separator, quotes are in wrong places too.
    }
  }
  if (problem && !(best?.hasRequired && best.matchCount > 0)) throw problem;
  if (!best) return null;
  if (!best.hasRequired) {
    const found = `found ${quote(best.columns.join(', '))}`;
    const advice = `if it has another name, map it: { columns: { 'No.': '${required}' } }`;
    const message = `none of the first lines names a column “${required}” (${found})`;
    throw new FileError(best.header.line, message, { advice: ['columns', advice] });
  }
  checkNames(best, names);
  return best;
}

/** A later line wins only by naming more fields: a row of data must not pass for the header. */
function isBetter(candidate: Candidate, best: Candidate): boolean {
  if (candidate.hasRequired !== best.hasRequired) return candidate.hasRequired;
  if (candidate.matchCount !== best.matchCount) return candidate.matchCount > best.matchCount;
  return (
    candidate.header.line === best.header.line && candidate.columns.length > best.columns.length
  );
}

function checkNames({ columns, header }: Table, names: FieldNames): void {
  const seen = new Set<string>();
  for (const column of columns) {
    if (column === '' || names.find(column) === null) continue;
    if (seen.has(column)) {
      throw new FileError(header.line, `two columns are called ${quote(column)}`);
    }
    seen.add(column);
  }
}
