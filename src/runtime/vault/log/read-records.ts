import { concatBytes } from '@noble/hashes/utils.js';
import { isSameBytes } from '../../../core/kernel/bytes.ts';
import { TabringError } from '../../../core/kernel/errors.ts';
import { READ_BYTES } from '../frames.ts';
import {
  BEGINS_WRITE,
  ENDS_WRITE,
  entriesIn,
  laterFormat,
  LogContent,
  unusable,
  type Entry,
} from './log-content.ts';
import { previousTagOf, RecordCipher } from './record-cipher.ts';
import { FETCH_BYTES } from '../vault-connection.ts';
import type { LogSite } from '../vault-contract.ts';

/** An answer that took less than this is followed by a large one. */
const QUICK_MS = 1_000;

export type Range = { readonly first: number; readonly last: number };

export type RecordSources = {
  /** Asks the server for some records from this number on. */
  fetch(from: number, bytesMax: number): Promise<readonly Uint8Array[]>;
  /** The records from this number on that the server has sent already. */
  readonly opened?: (from: number) => readonly Uint8Array[];
  readonly usesCache: boolean;
  readonly onProgress?: ((share: number) => void) | undefined;
  readonly onWrite?: ((entries: readonly Entry[]) => void) | undefined;
};

export function isUnusable(error: unknown): error is TabringError {
  return error instanceof TabringError && error.code === 'vault-unusable';
}

/** The last record always comes from the server. Each names the one before it, so that verifies the cached ones too. */
export async function readRecords(
  site: LogSite,
  { first, last }: Range,
  sources: RecordSources,
): Promise<LogContent> {
  const cipher = new RecordCipher(site);
  const content = new LogContent();
  content.last = first - 1;
  try {
    while (sources.usesCache && content.last + 1 < last) {
      const records = await site.memory.read(content.last + 1, last);
      if (records.length === 0) break;
      await addRecords(cipher, content, records, { isCached: true });
    }
    await fetchRecords(site, content, last, sources);
    return content;
  } catch (error) {
    if (!isUnusable(error) || !sources.usesCache) throw error;
    // The cache may be of another log, so only the server's records decide.
    return readRecords(site, { first, last }, { ...sources, usesCache: false });
  }
}

/** Adds the server's records, at least up to this number. */
export async function fetchRecords(
  site: LogSite,
  content: LogContent,
  last: number,
  { fetch, opened, onProgress, onWrite }: Omit<RecordSources, 'usesCache'>,
): Promise<void> {
  const cipher = new RecordCipher(site);
  const { environment } = site;
  const before = content.last;
  for (let bytesMax = FETCH_BYTES; content.last < last;) {
    const askedMs = environment.now();
    const sent = opened?.(content.last + 1) ?? [];
    const records = sent.length > 0 ? sent : await fetch(content.last + 1, bytesMax);
    if (records.length === 0) throw unusable(`record ${content.last + 1} is missing`);

    // Records that were there already say nothing about the line.
    const isQuick = sent.length === 0 && environment.now() - askedMs < QUICK_MS;
    bytesMax = isQuick ? READ_BYTES : FETCH_BYTES;
    await addRecords(cipher, content, records, { onWrite });
    onProgress?.(Math.min(1, (content.last - before) / (last - before)));
  }
}

/** Verifies and applies the records that follow the content's last one. */
export async function addRecords(
  cipher: RecordCipher,
  content: LogContent,
  records: readonly Uint8Array[],
  { isCached = false, onWrite }: Pick<RecordSources, 'onWrite'> & { readonly isCached?: boolean },
): Promise<void> {
  const opened = await cipher.open(records, content.last + 1);
  for (const [i, record] of records.entries()) {
    const piece = opened[i];
    const isFirst = content.last < content.first;
    if (!piece || !(isFirst || isSameBytes(previousTagOf(record), content.lastTag))) {
      throw unusable(`record ${content.last + 1} is damaged or out of order`);
    }
    content.addRecord(record, { isCached });
    const [flags = 0] = piece;
    // A run that ended in the middle of a write has left its first records. That write was never acknowledged.
    if (flags & BEGINS_WRITE) content.unfinished = [];
    content.unfinished?.push(piece.subarray(1));
    if (!content.unfinished || !(flags & ENDS_WRITE)) continue;
    const entries = entriesIn(concatBytes(...content.unfinished));
    if (!entries) throw laterFormat();
    content.unfinished = null;
    content.apply(entries);
    onWrite?.(entries);
  }
}
