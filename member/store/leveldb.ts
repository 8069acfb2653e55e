import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessMalformed } from './cursor.ts';
import { namesIn } from './layout.ts';
import { readLog } from './log-file.ts';
import { versionsOf, type Version } from './manifest.ts';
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

/** A file loses its bytes from this offset on. */
export type Cut = { readonly file: string; readonly at: number };

export type Examination =
  | { readonly damage: Damage }
  /** `torn`: the files that must be cut before the browser opens them. */
  | { readonly torn: readonly Cut[] };

/** A write begins with the number of its first change, in eight bytes, and the count of its changes, in four. */
const WRITE_HEADER_BYTES = 12;

/**
 * Verifies all files of a closed LevelDB, and finds the first damage. `reached` is a position that was on disk before.
 * Changes nothing.
 */
export function examine(folder: string, reached: Position | undefined): Examination {
  const names = namesIn(folder);
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  const logs = logsAmong(names);
  // A crash during the database's creation leaves no more than a manifest.
  const isEmpty = logs.length === 0 && !names.some(name => name.endsWith('.ldb'));
  if (isEmpty) return reached ? damage('', 'is missing or empty') : { torn: [] };

  const file = currentManifestIn(folder);
  if (file === undefined) {
    const manifests = manifestsAmong(names);
    const remedy = { type: 'write', text: `${manifests[0]}\n` } as const;
    return damage('CURRENT', 'names no manifest', manifests.length === 1 ? remedy : undefined);
  }
  const edits = readLog(read(file));
  if (edits.end.type === 'damaged') return wrongChecksum(file, edits.end);
  const manifest = unlessMalformed(() => [...versionsOf(edits)].at(-1));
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
  const first = firstLogOf(manifest);
  if (!logs.includes(first)) return damage(fileNameOf(first, 'log'), lacking);
  const found = examineLogs(logs.slice(logs.indexOf(first)), read, reached, manifest.sequence);
  if ('damage' in found || edits.end.type === 'whole') return found;
  return { torn: [...found.torn, { file, at: edits.validBytes }] };
}

/**
 * Finds the place at which the manifest must be cut so that it names only files that the folder has. Null if it names
 * no others, or if no cut helps.
 *
 * The cut loses nothing that is in the folder. The edits after it have only moved data from these files into new ones.
 */
export function cutForPresentFiles(folder: string): Cut | null {
  const names = new Set(namesIn(folder));
  const file = currentManifestIn(folder);
  if (file === undefined) return null;

  const isPresent = (version: Version): boolean =>
    names.has(fileNameOf(firstLogOf(version), 'log')) &&
    [...version.tables.keys()].every(number => names.has(fileNameOf(number, 'ldb')));

  const edits = readLog(readFileSync(join(folder, file)));
  const at = unlessMalformed(() => {
    let endsAt: number | null = null;
    for (const version of versionsOf(edits)) if (isPresent(version)) endsAt = version.endsAt;
    return endsAt;
  });

  return at !== null && at < edits.validBytes ? { file, at } : null;
}

/** The numbers of the logs, in ascending order. */
export function logsAmong(names: readonly string[]): number[] {
  const logs = names.filter(name => /^\d+\.log$/.test(name));
  return logs.map(name => Number.parseInt(name)).sort((a, b) => a - b);
}

export function fileNameOf(number: number, type: 'log' | 'ldb'): string {
  return `${String(number).padStart(6, '0')}.${type}`;
}

function manifestsAmong(names: readonly string[]): string[] {
  return names.filter(name => /^MANIFEST-\d+$/.test(name));
}

/** The manifest that the file `CURRENT` names, if both exist. */
function currentManifestIn(folder: string): string | undefined {
  const names = namesIn(folder);
  if (!names.includes('CURRENT')) return undefined;

  const current = readFileSync(join(folder, 'CURRENT'), 'latin1');
  return manifestsAmong(names).find(name => current === `${name}\n`);
}

function firstLogOf(version: Version): number {
  return Math.max(version.log, FIRST_LOG);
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
  const torn: Cut[] = [];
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
