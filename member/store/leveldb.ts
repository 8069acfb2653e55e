import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cursor, Malformed, unlessMalformed } from './cursor.ts';
import { readLog, type Log } from './log-file.ts';
import { checkTable } from './table-file.ts';

/** The number of a new database's first log. */
const FIRST_LOG = 3;

/** The end of a write. Positions only grow: each log has a higher number than the one before. */
export type Position = { readonly log: number; readonly bytes: number };

export type Remedy =
  | { readonly type: 'flip'; readonly bit: number }
  | { readonly type: 'write'; readonly text: string }
  /** Drops the writes from this offset on, and the later logs. */
  | { readonly type: 'cut'; readonly at: number; readonly later: readonly string[] };

export type Damage = { readonly file: string; readonly text: string; readonly remedy?: Remedy };

export type Examination =
  | { readonly damage: Damage }
  /** `torn`: the files that must be cut before the browser opens them. */
  | { readonly torn: readonly { readonly file: string; readonly at: number }[] };

type Manifest = {
  readonly log: number;
  readonly tables: ReadonlyMap<number, number>;
  /** The tables have no change with a higher number. */
  readonly sequence: number;
};

/** A write begins with the number of its first change, in eight bytes, and the count of its changes, in four. */
const WRITE_HEADER_BYTES = 12;

/**
 * Verifies all files of a closed LevelDB, and finds the first damage. `reached` is a position that was on disk before.
 * Changes nothing.
 */
export function examine(folder: string, reached: Position | undefined): Examination {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  const logs = logsAmong(names);
  // A crash during the database's creation leaves no more than a manifest.
  const isEmpty = logs.length === 0 && !names.some(name => name.endsWith('.ldb'));
  if (isEmpty) return reached ? damage('', 'is missing or empty') : { torn: [] };

  const current = names.includes('CURRENT') ? read('CURRENT').toString('latin1') : '';
  const manifests = names.filter(name => /^MANIFEST-\d+$/.test(name));
  const file = manifests.find(name => current === `${name}\n`);
  if (file === undefined) {
    const remedy = { type: 'write', text: `${manifests[0]}\n` } as const;
    return damage('CURRENT', 'names no manifest', manifests.length === 1 ? remedy : undefined);
  }
  const edits = readLog(read(file));
  if (edits.end.type === 'damaged') return wrongChecksum(file, edits.end);
  const manifest = unlessMalformed(() => manifestOf(edits));
  if (!manifest) return damage(file, 'is incomplete');

  const lacking = `is missing, or the end of ${file} is lost`;
  for (const [number, size] of manifest.tables) {
    const name = fileNameOf(number, 'ldb');
    if (!names.includes(name)) return damage(name, lacking);
    const table = read(name);
    if (table.length !== size) return damage(name, `has ${table.length} bytes instead of ${size}`);
    const fault = checkTable(table);
    if (fault) return wrongChecksum(name, fault);
  }
  const first = Math.max(manifest.log, FIRST_LOG);
  if (!logs.includes(first)) return damage(fileNameOf(first, 'log'), lacking);
  const found = examineLogs(logs.slice(logs.indexOf(first)), read, reached, manifest.sequence);
  if ('damage' in found || edits.end.type === 'whole') return found;
  return { torn: [...found.torn, { file, at: edits.validBytes }] };
}

/** The numbers of the logs, in ascending order. */
export function logsAmong(names: readonly string[]): number[] {
  const logs = names.filter(name => /^\d+\.log$/.test(name));
  return logs.map(name => Number.parseInt(name)).sort((a, b) => a - b);
}

export function fileNameOf(number: number, type: 'log' | 'ldb'): string {
  return `${String(number).padStart(6, '0')}.${type}`;
}

function examineLogs(
  logs: readonly number[],
  read: (name: string) => Buffer,
  reached: Position | undefined,
  ofTables: number,
): Examination {
  let sequence = ofTables;
  if (reached && reached.log > Math.max(...logs)) {
    return damage(fileNameOf(reached.log, 'log'), 'is missing');
  }
  const names = logs.map(number => fileNameOf(number, 'log'));
  const torn: { file: string; at: number }[] = [];
  for (const [index, file] of names.entries()) {
    const { validBytes: at, end, writes } = readLog(read(file));
    const cut = { type: 'cut', at, later: names.slice(index + 1) } as const;
    if (end.type === 'damaged') return wrongChecksum(file, end, cut);
    if (reached && reached.log === logs[index] && at < reached.bytes) {
      return damage(file, `has ${at} readable bytes, but ${reached.bytes} were stored`, cut);
    }
    const [first, last] = [writes[0], writes.at(-1)].map(changesOf);
    if (index > 0 && first && first.from > sequence + 1) {
      const text = `does not follow ${names[index - 1]}, as when an earlier copy is put over a folder`;
      return damage(file, text, { ...cut, at: 0 });
    }
    sequence = Math.max(sequence, last?.to ?? 0);
    if (end.type === 'whole') continue;
    if (cut.later.some(name => read(name).length > 0)) {
      return damage(file, 'ends within a write, although later writes exist', cut);
    }
    torn.push({ file, at });
  }
  return { torn };
}

/** The numbers of a write's first and last change. */
function changesOf(parts: readonly Uint8Array[] | undefined): { from: number; to: number } | null {
  if (!parts) return null;
  const header = Buffer.concat(parts, WRITE_HEADER_BYTES);
  const from = Number(header.readBigUInt64LE(0));
  return { from, to: from + header.readUInt32LE(8) - 1 };
}

/** Applies the edits of a manifest. Their fields are numbered as in LevelDB's `version_edit.cc`. */
function manifestOf({ writes }: Log): Manifest {
  let log: number | null = null;
  let sequence = 0;
  const tables = new Map<number, number>();
  for (const parts of writes) {
    const edit = new Cursor(Buffer.concat(parts));
    const skipText = (): void => void edit.take(edit.varint());
    while (!edit.isAtEnd) {
      const field = edit.varint();
      // The length of the comparator's name, a number, or a level.
      const first = edit.varint();
      if (field === 1) edit.take(first);
      else if (field === 2) log = first;
      else if (field === 4) sequence = first;
      else if (field === 5) skipText();
      else if (field === 6) tables.delete(edit.varint());
      else if (field === 7) {
        tables.set(edit.varint(), edit.varint());
        skipText();
        skipText();
      } else if (![3, 9].includes(field)) throw new Malformed();
    }
  }
  if (log === null) throw new Malformed();
  return { log, tables, sequence };
}

function wrongChecksum(
  file: string,
  { at, bit }: { readonly at: number; readonly bit: number | null },
  otherwise?: Remedy,
): Examination {
  if (bit === null) return damage(file, `has a wrong checksum at byte ${at}`, otherwise);
  return damage(file, `has a flipped bit in byte ${Math.floor(bit / 8)}`, { type: 'flip', bit });
}

function damage(file: string, text: string, remedy?: Remedy): Examination {
  return { damage: { file, text, ...(remedy && { remedy }) } };
}
