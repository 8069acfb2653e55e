import { sharedTime } from '../../../kit/time/index.ts';
import type { Tabring, Transaction } from '../../../index.ts';
import type { Segment } from '../protocol.ts';
import { parseRow, segmentKey, sessionSchema, type SessionRow } from '../rows.ts';
import { readUsedIds, type FindWaiting } from './used-ids.ts';

/** What a commit has done with a segment. */
export type Receipt =
  /** The sender's row is gone, so it is not known whether the segment was stored before. */
  | { readonly type: 'no-session' }
  | {
      readonly type: 'stored';
      readonly session: SessionRow;
      /** What was written, and the sender's number before it. Null if it was stored before. */
      readonly added: { readonly segment: Segment; readonly previous: number } | null;
    };

/** The number of a transaction's keys that storing the segment takes. */
export function keyCountOf({ messages }: Segment): number {
  return 2 + messages.filter(({ id }) => id !== undefined).length;
}

/**
 * Adds segments to a lane. The commit checks and advances each sender's number, so any tab can repeat
 * it: a blind write would bring back a segment that has been consumed.
 */
export async function storeSegments(
  ring: Tabring,
  tx: Transaction,
  batch: {
    readonly partition: string;
    /** At most one of each session. */
    readonly segments: readonly Segment[];
    readonly findWaiting: FindWaiting;
    /** Returns a session's row if the transaction need not read it. */
    readonly assume?: (session: string) => SessionRow | undefined;
  },
): Promise<Receipt[]> {
  const time = sharedTime(ring);
  const rows = tx.partition(batch.partition);
  const readSession = async ({ session }: Segment): Promise<SessionRow | undefined> => {
    const value = batch.assume?.(session) ?? (await rows.get(`p/${session}`));
    return value === undefined ? undefined : parseRow(sessionSchema, `p/${session}`, value);
  };
  const ids = batch.segments.flatMap(({ messages }) => messages.flatMap(({ id }) => id ?? []));
  const [sessions, usedIds] = await Promise.all([
    Promise.all(batch.segments.map(readSession)),
    readUsedIds(rows, ids, { time, findWaiting: batch.findWaiting }),
  ]);
  return batch.segments.map((segment, i): Receipt => {
    const before = sessions[i];
    // A copy of the row in another lineage does not tell what was committed in the sender's.
    if (!before || segment.lineage !== ring.lineage.id) return { type: 'no-session' };
    if (before.last >= segment.number) return { type: 'stored', session: before, added: null };
    const atMs = Math.round(time.now());
    const duplicates: number[] = [];
    const messages = segment.messages.filter(({ id }, index) => {
      if (id === undefined) return true;
      if (usedIds.has(id)) {
        duplicates.push(index);
        return false;
      }
      usedIds.add(id);
      rows.put(`id/${id}`, atMs);
      return true;
    });
    const session: SessionRow = { last: segment.number, atMs, duplicates };
    rows.put(`p/${segment.session}`, session);
    if (messages.length > 0) rows.put(segmentKey(segment), { lineage: segment.lineage, messages });
    const added = { segment: { ...segment, messages }, previous: before.last };
    return { type: 'stored', session, added };
  });
}
