import { concatBytes } from '@noble/hashes/utils.js';
import { TabringError } from '../../core/kernel/errors.ts';
import { VaultRefusal, type Done, type Mark } from './frames.ts';
import {
  BEGINS_WRITE,
  ENDS_WRITE,
  entriesIn,
  LogContent,
  parseHead,
  unusable,
  type Head,
} from './log-content.ts';
import { previousTagOf, RecordCipher, tagOf } from './record-cipher.ts';
import type { Ask } from './vault-connection.ts';
import type { VaultSite } from './vault-contract.ts';

export type LogSite = Pick<VaultSite, 'environment' | 'network' | 'keys' | 'memory'>;

export type Log = { readonly content: LogContent; readonly head: Head };

export const GONE = 'the server no longer has its log';

/**
 * Reads and verifies the whole log; null if there is none. Rejects with `vault-unusable` if the log is damaged, or lacks
 * the last record that this browser has seen.
 */
export async function readLog(site: LogSite, ask: Ask): Promise<Log | null> {
  // Another tab of this browser may become the runner meanwhile, and move the mark past this log's end.
  const { mark } = site.memory;
  try {
    const range = await ask({ type: 'open' });
    if (range.last === 0 && mark) throw unusable(GONE);
    if (range.last === 0) return null;
    const content = await replay(site, ask, range).catch((error: unknown) => {
      if (!isUnusable(error)) throw error;
      site.memory.trim(Infinity); // The cache may be of another log, so only the server's records decide.
      return replay(site, ask, { ...range, usesCache: false });
    });
    const log = { content, head: headOf(content) };
    if (mark && !reaches(log, mark)) {
      throw unusable('the server has an older log than this browser has seen');
    }
    return log;
  } catch (error) {
    const isDamaged = error instanceof VaultRefusal && error.code === 'damaged';
    throw isDamaged ? unusable(error.message.replace(/\.$/, '')) : error;
  }
}

export function isUnusable(error: unknown): error is TabringError {
  return error instanceof TabringError && error.code === 'vault-unusable';
}

/** The last record always comes from the server. Each names the one before it, so that verifies the cached ones too. */
async function replay(
  site: LogSite,
  ask: Ask,
  { first, last, usesCache = true }: Done & { readonly usesCache?: boolean },
): Promise<LogContent> {
  const [cipher, content] = [new RecordCipher(site), new LogContent()];
  let pieces: Uint8Array[] | null = null;
  content.last = first - 1;
  while (content.last < last) {
    const from = content.last + 1;
    const cached = usesCache && from < last ? await site.memory.read(from, last) : [];
    const records = cached.length > 0 ? cached : (await ask({ type: 'read', from })).records;
    if (records.length === 0) throw unusable(`record ${from} is missing`);
    const opened = await cipher.open(records, from);
    for (const [i, record] of records.entries()) {
      const [number, piece] = [from + i, opened[i]];
      const follows = previousTagOf(record).every((byte, at) => byte === content.lastTag[at]);
      if (!piece || !(follows || number === first)) {
        throw unusable(`record ${number} is damaged or out of order`);
      }
      if (records !== cached) site.memory.put(number, record);
      content.addRecord(record.length, tagOf(record));
      const [flags = 0] = piece;
      // A run that ended in the middle of a write has left its first records. That write was never acknowledged.
      if (flags & BEGINS_WRITE) pieces = [];
      pieces?.push(piece.subarray(1));
      if (!pieces || !(flags & ENDS_WRITE)) continue;
      const entries = entriesIn(concatBytes(...pieces));
      if (!entries) throw laterFormat();
      content.apply(entries);
    }
  }
  return content;
}

function headOf(content: LogContent): Head {
  const stored = content.get('log', 'head');
  const head = parseHead(stored);
  if (stored !== undefined && !head) throw laterFormat();
  if (head && head.completeFrom >= content.first) return head;
  throw unusable(`the records before number ${content.first} are missing`);
}

/** Whether the log is no earlier state than that of the mark. */
function reaches({ content, head }: Log, mark: Mark): boolean {
  if (head.generation !== mark.generation) return head.generation > mark.generation;
  // A new device has founded another lineage after the log was lost. Its log is complete for that lineage.
  if (head.peer !== mark.peer) return true;
  // After a rollback, later runs may have written the same numbers again.
  const writer = content.runs().findLast(({ first }) => first <= mark.number);
  return mark.number <= content.last && (writer?.id ?? mark.run) === mark.run;
}

/** The records are authentic, so this is no damage, and the log must not be replaced. */
function laterFormat(): TabringError {
  const text = 'a later release of tabring has written the vault: reload this page';
  return new TabringError('other-release', text);
}
