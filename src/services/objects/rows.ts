import * as v from 'valibot';
import {
  claimEntries,
  countSchema as count,
  listSchema,
  peerSchema,
  type Valid,
} from '../../kit/claims/index.ts';
import { errorDataSchema as error } from '../../kit/error-data.ts';
import { idOf, type Value } from '../../index.ts';
import { ObjectsError } from './errors.ts';
import { BIRTH, keyOf } from './refs.ts';
import type { Ref } from './types.ts';

/*
 * What objects store. An object has one partition, so one replica group commits its turns.
 * Rows that a merge of two networks could mix have the birth in their key.
 */

export const valueSchema = v.unknown() as v.GenericSchema<Value>;
export const birthSchema: v.GenericSchema<string> = v.pipe(v.string(), v.regex(BIRTH));
const time = v.pipe(v.number(), v.finite());
const ref = v.object({ type: v.string(), name: v.string(), birth: v.exactOptional(birthSchema) });
const refs = v.custom<{ readonly [name: string]: Ref }>(
  // Not `v.record`, which drops keys such as `constructor`.
  found =>
    typeof found === 'object' && !!found && Object.values(found).every(one => v.is(ref, one)),
);

/** A value that may be undefined. */
const slot = v.object({ value: v.exactOptional(valueSchema) });
export type Slot = Valid<typeof slot>;

/** The outcome of a call. */
const reply = v.object({ ...slot.entries, error: v.exactOptional(error) });
export type Reply = Valid<typeof reply>;

/** When an object must be woken, and who hosts it if it is standing. */
const timer = v.object({
  atMs: v.nullable(time),
  standing: v.nullable(v.object({ host: v.nullable(peerSchema), epoch: count })),
});
export type Timer = Valid<typeof timer>;

/** The part of a head that callers need to reach the object. */
const location = v.object({
  ...claimEntries,
  birth: birthSchema,
  /** The first birth of this name. Revisions, epochs and callers' rows continue across births. */
  origin: birthSchema,
  /** Births of other networks that were merged into this one. */
  absorbed: listSchema(birthSchema),
  /** `new`: it has a head, but no call has changed it yet. */
  status: v.picklist(['new', 'live', 'deleted']),
  revision: count,
  /** The revision of the last commit that ran calls or posts, or wrote callers' rows. */
  turn: count,
  oldestVersion: count,
  hostVersion: count,
  placement: v.nullable(v.picklist(['stationary', 'mobile'])),
  isPinned: v.boolean(),
  isFrozen: v.boolean(),
  /** One of its composites is frozen. */
  isHeld: v.boolean(),
});
export type Location = Valid<typeof location>;

/** The row that every commit of an object checks and replaces. */
const head = v.object({
  ...location.entries,
  /** The lineage in which it runs. In any other it must be adopted first. */
  lineage: v.string(),
  /** The space that claimed it. A reloaded tab has the same id, but must claim it again. */
  run: v.string(),
  version: count,
  /** The revision of the state's row. */
  stateAt: count,
  /** The highest revision of a caller's row that was removed. */
  floor: count,
  /** Upper bounds for the rows with replies, and when they were last counted. */
  replies: v.object({ callers: count, ids: count, bytes: count, sweptMs: time }),
  alarmMs: v.nullable(time),
  /** The alarm of this time is a retry, after so many failures in a row. */
  alarmRetry: v.exactOptional(v.object({ atMs: time, failures: count })),
  leaseMs: v.nullable(time),
  /** The lease had ended by one clock alone, so it is checked again at this time. */
  leaseCheckMs: v.exactOptional(time),
  touchedMs: time,
  isStanding: v.boolean(),
  /** What the object's row in the `due` partition holds. */
  timer: v.nullable(timer),
  ports: refs,
  parts: refs,
  composites: listSchema<Ref>(ref),
  /** Births of other networks whose state was set aside. */
  conflicts: listSchema(birthSchema),
  /** Failovers since posts or an alarm last ran to their end. */
  crashes: count,
  /** The post or alarm that was announced before it ran, and by how many hosts. */
  attempt: v.nullable(v.object({ key: v.string(), count, epoch: count })),
});
export type Head = Valid<typeof head>;
export type ReplyCounts = Omit<Head['replies'], 'sweptMs'>;

const state = v.object({ revision: count, version: count, value: valueSchema });
export type StateRow = Valid<typeof state>;

/** The last batch of a session. Calls without a reply have not run; if `isClosed`, they never will. */
const caller = v.object({
  number: count,
  replies: listSchema(reply),
  isClosed: v.boolean(),
  revision: count,
  atMs: time,
});
export type CallerRow = Valid<typeof caller>;

const post = v.object({
  method: v.string(),
  args: listSchema(slot),
  /** The birth of the target's ref. */
  birth: v.nullable(birthSchema),
  /** The sender's version of the target's class; 0 if it has none. */
  version: count,
  /** The variable that gets the reply. */
  bind: v.nullable(v.string()),
});
export type Post = Valid<typeof post>;

/** Announces a row of an inbox. */
const notice = v.object({ count, bytes: count });
export type Notice = Valid<typeof notice>;

const dead = v.object({ name: v.string(), post, error, atMs: time });
export type DeadRow = Valid<typeof dead>;

export const SCHEMAS = {
  location,
  // Loose, so that a commit keeps the fields of a later release.
  head: v.looseObject(head.entries) as v.GenericSchema<Head>,
  state,
  events: v.object({ revision: count, events: listSchema(valueSchema) }),
  caller,
  id: v.object({ method: v.string(), reply, revision: count, atMs: time }),
  posts: listSchema(post),
  timer,
  notice,
  dead,
  reply,
  error,
  keeper: v.object({ ...claimEntries, run: v.string() }),
};

type Rows = typeof SCHEMAS;

/** Validates a stored row; null if there is none. Throws `corrupt`. */
export function parseRow<K extends keyof Rows>(kind: K, value: unknown): Valid<Rows[K]> | null {
  if (value === undefined) return null;
  const result = v.safeParse(SCHEMAS[kind], value, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const text = `a stored ${kind} row is not valid: ${v.getDotPath(issue) ?? 'row'}: ${issue.message}`;
  throw new ObjectsError('corrupt', text);
}

/** The part of a head that is sent to callers. */
export function locationOf(from: Head | null): Location | null {
  return from && v.parse(location, from, { abortEarly: true });
}

/** Whether calls must wait. */
export function isWaiting({ isFrozen, isHeld }: Location): boolean {
  return isFrozen || isHeld;
}

/** Names are spread over so many partitions, which hold 100,000 with room to spare. */
export const SHARD_COUNT = 16;

const ROOT = 'tabring/objects/1';

/** A number in a sort key. */
export function padded(number: number): string {
  return String(Math.max(0, Math.floor(number))).padStart(16, '0');
}

export function shardOf(name: string): number {
  return idOf(name) % SHARD_COUNT;
}

/** The names of partitions, and the key of a variable. */
export const PLACES = {
  object: (object: Ref): string => `${ROOT}/object/${keyOf(object)}`,
  due: (type: string): string => `${ROOT}/due/${type}`,
  dead: (type: string): string => `${ROOT}/dead/${type}`,
  names: (type: string, shard: number): string => `${ROOT}/names/${type}/${shard}`,
  graves: (type: string, shard: number): string => `${ROOT}/graves/${type}/${shard}`,
  variable: (name: string): string => `${ROOT}/variable/${name}`,
} as const;

/** Sort keys. A name has no control characters, so a tab ends it and keeps the order of names. */
export const KEYS = {
  /** Never rewritten, so that listing the births does not conflict with turns. */
  birth: (birth: string): string => `birth/${birth}`,
  /** Watchers observe all rows with this prefix. */
  watched: 'object/',
  head: (birth: string): string => `object/head/${birth}`,
  state: (birth: string): string => `object/state/${birth}`,
  events: (birth: string): string => `object/events/${birth}`,
  conflict: (birth: string): string => `conflict/${birth}`,
  caller: (session: string): string => `caller/${session}`,
  id: (id: string): string => `id/${id}`,
  inbox: (segment: string): string => `inbox/${segment}`,
  // In the partitions of a type:
  name: (name: string, birth: string): string => `${name}\t${birth}`,
  grave: (atMs: number, name: string): string => `${padded(atMs)}\t${name}`,
  keeper: (lineage: string): string => `keeper/${lineage}`,
  timer: (name: string, birth: string): string => `work/${name}\ttimer\t${birth}`,
  notice: (name: string, segment: string): string => `work/${name}\tpost\t${segment}`,
  work: 'work/',
} as const;

/** Names a row of an inbox. The rows of one sender sort in the order of their commits. */
export function segmentId(sender: string, revision: number, index: number): string {
  return `${sender}\t${padded(revision)}.${String(index).padStart(3, '0')}`;
}

/** The origin of the object that wrote a segment. */
export function senderOf(segment: string): string {
  return segment.slice(0, segment.lastIndexOf('\t'));
}
