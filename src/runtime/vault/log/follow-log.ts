import type { Mark } from '../frames.ts';
import { unusable, type Entry, type LogContent } from './log-content.ts';
import { succeeds } from './log-history.ts';
import { readBlocks, type BlobFault } from './read-blocks.ts';
import { checkMark, GONE, headOf, keepLog, type Log, type LogSite } from './read-log.ts';
import { addRecords, fetchRecords, isUnusable, readRecords } from './read-records.ts';
import { RecordCipher } from './record-cipher.ts';
import { stepsOf, type OnProgress } from './transfer-progress.ts';
import { FETCH_BYTES, type Ask } from '../vault-connection.ts';

type FollowOptions = {
  /** The result of the last call, unless that has rejected. */
  readonly known?: Log | null | undefined;
  /** The end of the browser's copy, which may be ahead of its mark. */
  readonly copied?: Mark | undefined;
  /** Gets each write that is added to `known`. */
  readonly onWrite?: (entries: readonly Entry[]) => void;
  readonly onProgress?: OnProgress | undefined;
};

/**
 * Reads and verifies the log without a term, and gives it to the cache; null if there is none. Returns `known`, brought
 * up to date, unless the server no longer has the records that follow it. Rejects as `readLog` does.
 */
export async function followLog(
  site: LogSite,
  ask: Ask,
  { known = null, copied, onWrite, onProgress }: FollowOptions = {},
): Promise<Log | null> {
  const { mark } = site.memory;
  const steps = stepsOf(onProgress);
  let log: Log | null = known;
  let fault: BlobFault | null = null;
  do {
    if (!log || !(await extend(site, ask, log, log === known ? onWrite : undefined))) {
      const content = await readAnew(site, ask, steps.records);
      if (!content && mark) throw unusable(GONE);
      if (!content) return null;
      log = { content, head: headOf(content) };
    }
    // A later generation that has all data of this browser needs no repair, and so no runner to compare the two.
    const isSuccessor = !!mark && succeeds(log, mark);
    if (!isSuccessor) checkMark(log, mark);
    else if (copied && !succeeds(log, copied)) checkMark(log, copied);
    // A compaction deletes a block only after the log has stopped naming it.
    if (fault && log.content.blocks.names().includes(fault.name)) throw unusable(fault.cause);
    fault = await readBlocks(site, log.content, { ask, usesCache: true, onProgress: steps.blocks });
  } while (fault);
  keepLog(site, log);
  return log;
}

/** False if the server's log does not continue this one. */
async function extend(
  site: LogSite,
  ask: Ask,
  log: Log,
  onWrite: FollowOptions['onWrite'],
): Promise<boolean> {
  const { content } = log;
  const next = { from: content.last + 1, bytesMax: FETCH_BYTES };
  const { first, last, records } = await ask({ type: 'follow', ...next });
  if (last < content.last) return false;
  try {
    await addRecords(new RecordCipher(site), content, records, { onWrite });
    await fetchRecords(site, content, last, { fetch: fetcherOf(ask), onWrite });
  } catch (error) {
    if (isUnusable(error)) return false; // Reading anew finds the cause, if the log is really damaged.
    throw error;
  }
  log.head = headOf(content);
  content.trim(Math.min(first, log.head.completeFrom));
  return true;
}

/** Begins again if a compaction removes the records meanwhile. */
export async function readAnew(
  site: LogSite,
  ask: Ask,
  onProgress?: OnProgress,
): Promise<LogContent | null> {
  for (let range = await ask({ type: 'follow', from: 0 }); range.last > 0;) {
    try {
      return await readRecords(site, range, { fetch: fetcherOf(ask), usesCache: true, onProgress });
    } catch (error) {
      if (!isUnusable(error)) throw error;
      const before = range;
      range = await ask({ type: 'follow', from: 0 });
      if (range.first === before.first && range.last >= before.last) throw error;
    }
  }
  return null;
}

function fetcherOf(ask: Ask): (from: number, bytesMax: number) => Promise<Uint8Array[]> {
  return async (from, bytesMax) => (await ask({ type: 'follow', from, bytesMax })).records;
}
