import type { Tabring, Transaction, TransactionPartition, Value } from '../../../index.ts';
import { ID_LIFETIME_MS } from '../limits.ts';
import type { Segment } from '../protocol.ts';
import { parseRow, segmentKey, sessionSchema, type SessionRow } from '../rows.ts';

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

/** Whether the stored value of an `id/` row makes another message with that id a duplicate. */
export function isRecentId(value: Value | undefined, nowMs: number): boolean {
  return typeof value === 'number' && nowMs - value < ID_LIFETIME_MS;
}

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
    /** Returns a session's row if the transaction need not read it. */
    readonly assume?: (session: string) => SessionRow | undefined;
  },
): Promise<Receipt[]> {
  const rows = tx.partition(batch.partition);
  const readSession = async ({ session }: Segment): Promise<SessionRow | undefined> => {
    const value = batch.assume?.(session) ?? (await rows.get(`p/${session}`));
    return value === undefined ? undefined : parseRow(sessionSchema, `p/${session}`, value);
  };
  const [sessions, usedIds] = await Promise.all([
    Promise.all(batch.segments.map(readSession)),
    readUsedIds(rows, batch.segments, ring.environment.wallMs()),
  ]);
  return batch.segments.map((segment, i): Receipt => {
    const before = sessions[i];
    // A copy of the row in another lineage does not tell what was committed in the sender's.
    if (!before || segment.lineage !== ring.lineage.id) return { type: 'no-session' };
    if (before.last >= segment.number) return { type: 'stored', session: before, added: null };
    const atMs = Math.round(ring.environment.wallMs());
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

async function readUsedIds(
  rows: TransactionPartition,
  segments: readonly Segment[],
  nowMs: number,
): Promise<Set<string>> {
  const ids = segments.flatMap(({ messages }) => messages.flatMap(({ id }) => id ?? []));
  const values = await Promise.all(ids.map(id => rows.get(`id/${id}`)));
  return new Set(ids.filter((_, i) => isRecentId(values[i], nowMs)));
}
