import * as v from 'valibot';
import { count, parserOf, peerId } from '../../kernel/schema.ts';
import { groups, slotRuns } from './slot-runs.ts';
import { ballot, lineage } from './view.ts';

/** The key of the record in the store's table `meta`. */
export const LAST_WORDS_KEY = 'lastWords';

/** Number of peers whose last words are kept; without them a slot waits for a majority. */
export const NOTE_COUNT_MAX = 64;

const said = {
  /** The run that has ended. */
  incarnation: count,
  lineage,
  /** The newest epochs that the peer knew; 0 for slots in which it never had a part. Damaged slots are left out. */
  epochs: groups(v.object({ slots: slotRuns, epoch: count })),
  /** The highest ballot that it promised in any of them. */
  promised: v.nullable(ballot),
};

/**
 * The sender ends on purpose, and does nothing more in this run. Sent over the link to each peer, and valid for that
 * peer's present run only: it is never forwarded or repeated.
 */
export const lastWords = v.object({
  type: v.literal('view.lastWords'),
  /** The receiver's run that the link was made with. */
  to: count,
  ...said,
});

const record = v.pipe(v.array(v.object({ peer: peerId, ...said })), v.maxLength(NOTE_COUNT_MAX));

export type LastWordsMessage = v.InferOutput<typeof lastWords>;

export type LastWordsRecord = v.InferOutput<typeof record>;

/** Parses the record from the store; null if it is not valid: then no last words are known. */
export const parseLastWords = parserOf(record);
