import type { DeadRow, Parked, SegmentName, StoredMessage } from '../rows.ts';

/** A segment that the consumer holds in memory. */
export type HeldSegment = SegmentName & {
  readonly sortKey: string;
  /** The session that has sent it, even if the lane has numbered it. */
  readonly sender: string;
  readonly messages: readonly StoredMessage[];
  /** The messages that earlier consumers took. The head forgets them when the segment is deleted. */
  readonly takenBefore: Uint8Array | undefined;
};

/** Where a message is stored: at an index of a segment, or in a bin. */
export type Place =
  | { readonly segment: HeldSegment; readonly index: number }
  | { readonly bin: string; readonly order: number };

/** A message that the consumer works on. */
export interface Item {
  /** Always with an id. */
  readonly message: StoredMessage;
  /** As of the last commit. */
  place: Place;
  /** Its position among the parked messages; null until it is parked. */
  order: number | null;
  /** Failed attempts so far. */
  attempts: number;
  dueMs: number;
  /** Whether a tab has stopped during its last attempt. */
  isSuspect: boolean;
  hasEnded: boolean;
}

/** A change of a message that has to be committed. */
export type Outcome =
  | { readonly type: 'done' | 'expired' }
  | { readonly type: 'dead'; readonly error: DeadRow['error']; readonly cause: unknown }
  | { readonly type: 'parked'; readonly parked: Parked };

export function newItem(message: StoredMessage, place: Place): Item {
  return { message, place, order: null, attempts: 0, dueMs: 0, isSuspect: false, hasEnded: false };
}
