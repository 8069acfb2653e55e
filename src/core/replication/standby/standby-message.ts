import * as v from 'valibot';
import { count, key, quantity, valueBytes } from '../../kernel/schema.ts';
import { version } from '../content/version.ts';
import { transactionId } from '../locks/plan.ts';
import { groups, slotRuns } from '../views/slot-runs.ts';
import { lineage, view } from '../views/view.ts';

/** A position in an owner's log of commits: the log's random name, and the number of the next entry. */
const cursor = v.object({ log: count, next: count });

/** Slots with the counters up to which their deletions are forgotten. */
export const floors = v.array(v.strictTuple([count, count]));

/** What one owner had locked for a committed transaction. */
const loggedCommit = v.object({
  number: count,
  id: transactionId,
  /** The transaction has read these keys, with these counters. */
  reads: v.array(v.strictTuple([key, count])),
  writes: v.array(
    v.object({
      key,
      version,
      /** For a batch: its rows in the key's partition. */
      elements: v.exactOptional(v.array(key)),
      /** One for the key, or for each row. Left out if another owner was asked for them. */
      values: v.exactOptional(v.array(v.nullable(valueBytes))),
    }),
  ),
});

/** A transaction whose locks are too old to wait for, with the lowest counter that it may write for each key. */
const stuck = v.object({ id: transactionId, writes: v.array(v.strictTuple([key, count])) });

/** Send the commits from the cursor on, once the transactions that hold locks now have ended. */
const standbyFollow = v.object({
  type: v.literal('standby.follow'),
  cursor: v.nullable(cursor),
  wantsValues: v.boolean(),
  wantsFloors: v.boolean(),
  /** Earlier entries whose values are needed. */
  again: v.array(count),
});

const standbyFollowOk = v.object({
  type: v.literal('standby.followOk'),
  lineage,
  cursor,
  /** `gap`: the log does not reach back to the requested cursor. `more`: further entries did not fit. */
  extent: v.picklist(['gap', 'more', 'all']),
  commits: v.array(loggedCommit),
  stuck: v.array(stuck),
  groups: groups(
    v.object({ slots: slotRuns, view, holding: v.array(count), isFrozen: v.boolean() }),
  ),
  floors,
  /** The size of the owner's items. */
  bytes: count,
});

/** How old are your standby copy and your replicas? */
const standbyAsk = v.object({ type: v.literal('standby.ask') });

const standbyAskOk = v.object({
  type: v.literal('standby.askOk'),
  lineage,
  copyAgeMs: v.nullable(quantity),
  replicaAgeMs: v.nullable(quantity),
});

/** Send a page of your standby copy, from the item with this number in this slot. */
const standbyRead = v.object({ type: v.literal('standby.read'), slot: count, from: count });

const standbyReadOk = v.object({
  type: v.literal('standby.readOk'),
  /** Pages fit together only if this is equal. Null without a copy. */
  stamp: v.nullable(count),
  items: v.array(v.object({ key, version, value: v.nullable(valueBytes) })),
  /** Only on the last page. */
  floors,
  next: v.nullable(v.object({ slot: count, from: count })),
});

export const standbyRequests = [standbyFollow, standbyAsk, standbyRead] as const;

export const standbyAnswers = [standbyFollowOk, standbyAskOk, standbyReadOk] as const;

export type Cursor = v.InferOutput<typeof cursor>;
export type Stuck = v.InferOutput<typeof stuck>;
export type Floors = v.InferOutput<typeof floors>;
export type LoggedCommit = v.InferOutput<typeof loggedCommit>;
export type StandbyFollow = v.InferOutput<typeof standbyFollow>;
export type StandbyFollowOk = v.InferOutput<typeof standbyFollowOk>;
export type StandbyAskOk = v.InferOutput<typeof standbyAskOk>;
export type StandbyRead = v.InferOutput<typeof standbyRead>;
export type StandbyReadOk = v.InferOutput<typeof standbyReadOk>;
