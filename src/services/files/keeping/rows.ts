import { sha256 } from '@noble/hashes/sha2.js';
import * as v from 'valibot';
import type { RangeOptions, Value } from '../../../index.ts';
import { toHex } from '../../../kit/bytes.ts';
import { FilesError } from '../errors.ts';
import { FILE_BYTES_MAX } from '../manifest.ts';
import type { AddedFile, FileId } from '../types.ts';
import type { RingPort, RowTransaction } from './port.ts';
import { fileIdSchema, parseRecord, revived, type FileRecord } from './record.ts';

/*
 * The rows of a file lie in one of 16 partitions, the shards. So a few range reads list all files.
 *
 *   r/ID       the record
 *   p/ID/NAME  a pin: true, or the time until which it lasts
 *              a name that begins with `tabring/added/` is a hold; see `holds.ts`
 *   t/ID       the time until which the file is pinned without a name
 *   b/ID       the bytes of an inline file
 *   v/ID/KEY   the size of a file whose blobs in the vault have this key; `guarded` in its place keeps the file out
 *
 * When networks merge, one record wins and the other is lost. All that protects a file is therefore a row of its own.
 */

/** The first digits of file ids. */
export const SHARDS: readonly string[] = '0123456789abcdef'.split('');

/** By the prefix of their names, since when no key has named some blobs of the vault. */
export const UNNAMED = 'tabring/files/unnamed';

export const GUARDED = 'guarded';

const HOLD_PREFIX = 'tabring/added/';

const PAGE_ROWS = 1_000;
const KEY_PATTERN = /^([0-9a-f]{64}|guarded)$/;

/** A key is not in the record: a merge would drop it from there. */
export type VaultRow = { readonly key: string; readonly size: number };

/** The first half of the names of a key's blobs. */
export function prefixOf(key: string): string {
  return toHex(sha256(new TextEncoder().encode(`name/${key}`)).subarray(0, 16));
}

/** What the store has about one file. */
export interface StoredFile {
  record: FileRecord | null;
  hasPin: boolean;
  /** Whether it has a pin that is no hold. Only a scan says so. */
  hasNamedPin?: boolean;
  pinnedUntil: number | null;
  /** The names of the temporary pins, and when each ends. Only a scan lists them. */
  temporaryPins?: [name: string, untilMs: number][];
  /** The length of the inline bytes, if there are any. */
  inlineSize: number | null;
  /** Only a scan lists them. */
  vaultRows?: VaultRow[];
}

const NO_ROWS: StoredFile = { record: null, hasPin: false, pinnedUntil: null, inlineSize: null };

/** A pin with a time counts until a collection has deleted it. So no other decision depends on a clock. */
export function isPinned(file: Pick<StoredFile, 'hasPin' | 'pinnedUntil'>): boolean {
  return file.hasPin || file.pinnedUntil !== null;
}

/** Hear of each lasting pin that this page writes, in any network. Its transaction has yet to commit, and may fail. */
export const pinListeners = new Set<(id: FileId) => void>();

/** The rows of one file within a transaction. */
export class FileRows {
  readonly #rows: ReturnType<RowTransaction['partition']>;
  readonly #tx: RowTransaction;
  readonly #id: FileId;

  constructor(tx: RowTransaction, id: FileId) {
    this.#rows = tx.partition(partitionOf(id));
    this.#tx = tx;
    this.#id = id;
  }

  async record(): Promise<FileRecord | null> {
    return parseRecord(await this.#rows.get(`r/${this.#id}`));
  }

  /** Like `record`, but first takes a drop back if the file has a pin. Only a merge brings a pin to a dropped file. */
  async currentRecord(): Promise<FileRecord | null> {
    const record = await this.record();
    if (record === null || record.droppedAt === null) return record;
    if (!isPinned(await this.#pins())) return record;
    this.putRecord(revived(record));
    return revived(record);
  }

  async all(): Promise<StoredFile> {
    const bytes = this.#rows.get(`b/${this.#id}`);
    const [record, pins, value] = await Promise.all([this.record(), this.#pins(), bytes]);
    return { record, ...pins, inlineSize: parseBytes(value)?.length ?? null };
  }

  putRecord(record: FileRecord): void {
    this.#rows.put(`r/${this.#id}`, record);
  }

  putBytes(bytes: Uint8Array): void {
    this.#rows.put(`b/${this.#id}`, bytes);
  }

  async vaultRows(): Promise<VaultRow[]> {
    const { entries } = await this.#rows.range({ prefix: `v/${this.#id}/`, limit: PAGE_ROWS });
    return entries.flatMap(entry => parseVaultRow(...entry));
  }

  putVaultRow({ key, size }: VaultRow): void {
    this.#rows.put(`v/${this.#id}/${key}`, size);
  }

  /** A later `add` gets another key, so the blobs of this one can be deleted without a race. */
  retire({ key }: VaultRow): void {
    this.#rows.delete(`v/${this.#id}/${key}`);
    if (key !== GUARDED) this.#tx.partition(UNNAMED).put(prefixOf(key), 0);
  }

  putPin(name: string): void {
    this.#rows.put(`p/${this.#id}/${name}`, true);
    for (const listener of pinListeners) listener(this.#id);
  }

  async hasPin(): Promise<boolean> {
    const { entries } = await this.#rows.range({ prefix: `p/${this.#id}/`, limit: 1 });
    return entries.length > 0;
  }

  /** The names of the file's holds. */
  async holds(): Promise<string[]> {
    const prefix = `p/${this.#id}/${HOLD_PREFIX}`;
    const { entries } = await this.#rows.range({ prefix, limit: PAGE_ROWS });
    return entries.map(([sortKey]) => sortKey.slice(prefix.length));
  }

  putHold(name: string): void {
    this.putPin(HOLD_PREFIX + name);
  }

  deleteHold(name: string): void {
    this.deletePin(HOLD_PREFIX + name);
  }

  /** Pins the file at least until this time. A lasting pin of this name stays as it is. */
  async pinUntil(untilMs: number, name?: string): Promise<void> {
    const former = await this.#rows.get(this.#keyOfPin(name));
    if (former !== true && parseTime(former) <= untilMs) this.putEndOfPin(untilMs, name);
  }

  putEndOfPin(untilMs: number, name?: string): void {
    this.#rows.put(this.#keyOfPin(name), untilMs);
  }

  /** When the temporary pin of this name ends; null if there is none. */
  async endOfPin(name: string): Promise<number | null> {
    const value = await this.#rows.get(`p/${this.#id}/${name}`);
    return typeof value === 'number' ? value : null;
  }

  deletePin(name: string): void {
    this.#rows.delete(`p/${this.#id}/${name}`);
  }

  delete(row: 'record' | 'timedPin' | 'bytes'): void {
    this.#rows.delete(`${row.charAt(0)}/${this.#id}`);
  }

  #keyOfPin(name: string | undefined): string {
    return name === undefined ? `t/${this.#id}` : `p/${this.#id}/${name}`;
  }

  async #pins(): Promise<Pick<StoredFile, 'hasPin' | 'pinnedUntil'>> {
    const [hasPin, until] = await Promise.all([this.hasPin(), this.#rows.get(`t/${this.#id}`)]);
    const pinnedUntil = until === undefined ? null : parseTime(until);
    return { hasPin, pinnedUntil };
  }
}

/** Returns the record of a file that is not dropped. Throws `not-found` or `gone`. */
export function checkLive(id: FileId, record: FileRecord | null): FileRecord {
  if (record === null) throw new FilesError('not-found', `file ${id} has not been added`);
  if (record.droppedAt === null) return record;
  throw new FilesError('gone', `file ${id} had no pin and has been deleted; add it again`);
}

export async function readRecord(port: RingPort, id: FileId): Promise<FileRecord | null> {
  return parseRecord(await port.get(partitionOf(id), `r/${id}`));
}

/** Reads the record of a file that is not dropped. Rejects with `not-found` or `gone`. */
export async function readLiveRecord(port: RingPort, id: FileId): Promise<FileRecord> {
  const record = await readRecord(port, id);
  if (record === null || record.droppedAt === null) return checkLive(id, record);
  const current = await port.transaction(tx => new FileRows(tx, id).currentRecord());
  return checkLive(id, current);
}

/** The files that are not dropped, and have no other pins than holds. */
export async function listUnpinned(port: RingPort): Promise<AddedFile[]> {
  const scans = await Promise.all(SHARDS.map(shard => scanShard(port, shard, 'all')));
  const unpinned: AddedFile[] = [];
  for (const [id, { record, hasNamedPin, pinnedUntil }] of scans.flatMap(scan => [...scan])) {
    if (record?.droppedAt !== null || hasNamedPin || pinnedUntil !== null) continue;

    unpinned.push({ id, size: record.size });
  }
  return unpinned;
}

export async function readBytes(port: RingPort, id: FileId): Promise<Uint8Array | null> {
  return parseBytes(await port.get(partitionOf(id), `b/${id}`));
}

export async function readVaultRows(port: RingPort, id: FileId): Promise<VaultRow[]> {
  const { entries } = await port.range(partitionOf(id), { prefix: `v/${id}/`, limit: PAGE_ROWS });
  return entries.flatMap(entry => parseVaultRow(...entry));
}

/** Lists the files of a shard. With `'records'` or `'vault'`, all other fields stay empty. The result is not a snapshot. */
export async function scanShard(
  port: RingPort,
  shard: string,
  scope: 'records' | 'vault' | 'all',
): Promise<Map<FileId, StoredFile>> {
  const files = new Map<FileId, StoredFile>();
  const range = scope === 'all' ? {} : { prefix: `${scope.charAt(0)}/` };
  await forEachRow(port, partitionOf(shard), range, (sortKey, value) => {
    const [kind, id] = sortKey.split('/', 2);
    if (!v.is(fileIdSchema, id)) return;
    const file = files.get(id) ?? { ...NO_ROWS };
    files.set(id, file);
    if (kind === 'r') file.record = parseRecord(value);
    if (kind === 'p') file.hasPin = true;
    if (kind === 'p' && !sortKey.startsWith(`p/${id}/${HOLD_PREFIX}`)) file.hasNamedPin = true;
    if (kind === 'p' && typeof value === 'number') {
      (file.temporaryPins ??= []).push([sortKey.slice(`p/${id}/`.length), value]);
    }
    if (kind === 'v') (file.vaultRows ??= []).push(...parseVaultRow(sortKey, value));
    if (kind === 't') file.pinnedUntil = parseTime(value);
    if (kind === 'b') file.inlineSize = parseBytes(value)?.length ?? null;
  });
  return files;
}

export async function forEachRow(
  port: RingPort,
  partition: string,
  range: RangeOptions,
  visit: (sortKey: string, value: Value) => void,
): Promise<void> {
  let page = await port.range(partition, { ...range, limit: PAGE_ROWS });
  for (;;) {
    for (const [sortKey, value] of page.entries) visit(sortKey, value);
    if (page.next === null) return;
    page = await port.range(partition, { ...range, limit: PAGE_ROWS, after: page.next });
  }
}

export function partitionOf(id: string): string {
  return `tabring/files/${id.charAt(0)}`;
}

function parseVaultRow(sortKey: string, size: Value): VaultRow[] {
  const [, , key = ''] = sortKey.split('/');
  const isSize = typeof size === 'number' && size >= 0 && size <= FILE_BYTES_MAX;
  return isSize && KEY_PATTERN.test(key) ? [{ key, size }] : [];
}

function parseTime(value: unknown): number {
  return typeof value === 'number' ? value : 0;
}

function parseBytes(value: unknown): Uint8Array | null {
  return value instanceof Uint8Array ? value : null;
}
