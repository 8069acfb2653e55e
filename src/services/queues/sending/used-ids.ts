import { codeOf } from '../../../kit/errors.ts';
import { sharedTime, type SharedTime } from '../../../kit/time/index.ts';
import { TabringError, type TransactionPartition } from '../../../index.ts';
import type { Definition } from '../definition.ts';
import type { IdArchive } from '../id-archive.ts';
import { ID_LIFETIME_MS } from '../limits.ts';
import { Mirror } from '../mirror.ts';
import { askHolder } from '../protocol.ts';
import { ARCHIVED_KEY, UNLISTED_KEY, type StoredMessage } from '../rows.ts';
import type { Gauge } from './gauge.ts';

const ASK_MS = 1_000;

/** Resolves to those of the ids whose messages still wait in a lane. */
export type FindWaiting = (ids: readonly string[]) => Promise<readonly string[]>;

/** Where to look for an id that has no recent row. */
export interface IdSources {
  readonly archive: IdArchive;
  readonly findWaiting: FindWaiting;
}

/**
 * The ids that make new messages duplicates. A recent time in its `id/` row or in the archive decides by
 * itself. The lane's messages are searched only for an id whose time is old, or may have been removed. With any id, it
 * also waits for the shared time.
 */
export async function readUsedIds(
  rows: TransactionPartition,
  messages: readonly StoredMessage[],
  time: SharedTime,
  { archive, findWaiting }: IdSources,
): Promise<Set<string>> {
  const sentMs = new Map(
    messages.flatMap(({ id, atMs }) => (id === undefined ? [] : [[id, atMs] as const])),
  );
  const ids = [...sentMs.keys()];
  if (ids.length === 0) return new Set();
  const sortKeys = [UNLISTED_KEY, ARCHIVED_KEY, ...ids.map(id => `id/${id}`)];
  const [hasUnlisted, hasArchive, ...listed] = await Promise.all(
    sortKeys.map(key => rows.get(key)),
  );
  const times = hasArchive
    ? await Promise.all(ids.map(async (id, i) => listed[i] ?? archive.timeOf(id)))
    : listed;
  await time.ready();
  const oldMs = times.some(atMs => atMs !== undefined) ? time.cutoff(ID_LIFETIME_MS) : 0;
  const recent: string[] = [];
  const doubtful: string[] = [];
  ids.forEach((id, i) => {
    const atMs = times[i];
    // A message that was sent in time may be stored much later, as after an outage or a sleep.
    const isSentInTime = Math.abs(Number(sentMs.get(id)) - Number(atMs)) < ID_LIFETIME_MS;
    if (typeof atMs === 'number' && (atMs > oldMs || isSentInTime)) recent.push(id);
    else if (atMs !== undefined || hasUnlisted) doubtful.push(id);
  });
  return new Set([...recent, ...(doubtful.length > 0 ? await findWaiting(doubtful) : [])]);
}

/** Asks the lane's consumer. If that does not tell, the lane is read, once for all calls of the result. */
export function searchLane({ ring, name }: Definition, gauge: Gauge): FindWaiting {
  let reading: Promise<Mirror> | null = null;
  const read = (): Promise<Mirror> =>
    Mirror.read(ring, gauge.partition, {}).catch((cause: unknown) => {
      reading = null;
      if (codeOf(cause) !== 'timeout') throw cause;
      // Callers repeat their commit only after an error of the ring.
      throw new TabringError('timeout', 'the lane could not be searched for an id', { cause });
    });
  return async ids => {
    if (!reading && gauge.holder !== null) {
      const request = { type: 'find', queue: name, lane: gauge.lane, ids } as const;
      const reply = await askHolder(ring, gauge.holder, request, ASK_MS);
      if (reply.type === 'found') return reply.ids;
    }
    const waiting = (await (reading ??= read())).waitingIds(sharedTime(ring).now());
    return ids.filter(id => waiting.has(id));
  };
}
