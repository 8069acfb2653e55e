import * as v from 'valibot';
import { count, key, peerRef, valueBytes } from '../../kernel/schema.ts';
import { elementRange } from '../content/partition-key.ts';
import { version } from '../content/version.ts';
import { view } from '../views/view.ts';

/** Keys, and changes of keys, in one message: their number is bounded here, their bytes by the sender. */
export const KEYS_MAX = 256;

const ids = v.pipe(v.array(count), v.maxLength(KEYS_MAX));

/**
 * Report changes of these keys to me, and go on reporting those that I asked for before. `stream` numbers the
 * observer's attempts; `token` is the owner's name for this one, null until the observer knows it.
 */
const observeSubscribe = v.object({
  type: v.literal('observe.subscribe'),
  observer: peerRef,
  stream: count,
  token: v.nullable(count),
  groups: v.pipe(
    v.array(
      v.object({
        view,
        /**
         * `id` is the observer's name for this request, `after` the last counter that it was told. With `isDeputy` the
         * owner is not the teller of the key, but reports only the counter that it has reached, and with a delay. With
         * a range the key is a partition's, and each commit's changes in that range are reported.
         */
        watches: v.pipe(
          v.array(
            v.object({
              id: count,
              key,
              after: count,
              isDeputy: v.exactOptional(v.literal(true)),
              range: v.exactOptional(elementRange),
            }),
          ),
          v.maxLength(KEYS_MAX),
        ),
      }),
    ),
    v.maxLength(KEYS_MAX),
  ),
  dropped: ids,
});

const observeSubscribeOk = v.object({
  type: v.literal('observe.subscribeOk'),
  token: count,
});

/** The stream does not exist, or there are too many. */
const observeGone = v.object({ type: v.literal('observe.gone') });

/** The replica has this version now; or it has a newer one, and has learned that this one was committed. */
const change = v.object({
  type: v.literal('version'),
  id: count,
  /** Null if the key is not here, also if its deletion was forgotten. */
  version: v.nullable(version),
  /** Null if it was deleted, or if the observer has the value already. */
  value: v.nullable(valueBytes),
  hasValue: v.boolean(),
  /**
   * For a key without a value: everything committed up to this counter has been reported. The next version follows this
   * counter, not the last version.
   */
  floor: v.exactOptional(count),
});

/** This peer cannot report the key now, or not any more; `view` is the newest view that it knows. */
const moved = v.object({ type: v.literal('moved'), id: count, view });

/** The key reached this counter a while ago: the teller must have reported it by now. */
const reached = v.object({ type: v.literal('reached'), id: count, counter: count });

/**
 * The changes of one commit in a range. `isTorn`: some may be missing. `isFirst`: all commits are reported from now on,
 * but earlier ones may be missing.
 */
const commit = v.object({
  type: v.literal('commit'),
  id: count,
  items: v.pipe(
    v.array(v.object({ key, version, value: v.nullable(valueBytes) })),
    v.maxLength(KEYS_MAX),
  ),
  /** Deletions up to this counter are forgotten: a new row may start after it. */
  floor: count,
  isTorn: v.exactOptional(v.literal(true)),
  isFirst: v.exactOptional(v.literal(true)),
});

/** Changes of observed keys at an owner; those of one key are in order. */
const observeChanges = v.object({
  type: v.literal('observe.changes'),
  changes: v.pipe(
    v.array(v.variant('type', [change, moved, reached, commit])),
    v.maxLength(KEYS_MAX),
  ),
});

/** `unknown`: ids that the observer does not have, or not any more. */
const observeChangesOk = v.object({
  type: v.literal('observe.changesOk'),
  unknown: ids,
});

/** Which recent versions between these counters do you have? */
const observeRecall = v.object({
  type: v.literal('observe.recall'),
  holes: v.pipe(v.array(v.object({ key, after: count, before: count })), v.maxLength(KEYS_MAX)),
});

const observeRecallOk = v.object({
  type: v.literal('observe.recallOk'),
  found: v.array(v.object({ key, version, value: v.nullable(valueBytes) })),
  /** Keys that may have more versions: they are being written, or the message was full. */
  open: v.pipe(v.array(key), v.maxLength(KEYS_MAX)),
});

export const observeRequests = [observeSubscribe, observeChanges, observeRecall] as const;

export const observeAnswers = [
  observeSubscribeOk,
  observeGone,
  observeChangesOk,
  observeRecallOk,
] as const;

export type ObserveSubscribe = v.InferOutput<typeof observeSubscribe>;
export type ObserveChanges = v.InferOutput<typeof observeChanges>;
export type ObserveRecall = v.InferOutput<typeof observeRecall>;
export type ObserveRecallOk = v.InferOutput<typeof observeRecallOk>;
export type ObserveVersion = v.InferOutput<typeof change>;
export type ObserveCommit = v.InferOutput<typeof commit>;
export type ObserveChange = ObserveChanges['changes'][number];
export type Hole = ObserveRecall['holes'][number];
