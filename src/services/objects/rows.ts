import * as v from 'valibot';
import {
  claimEntries,
  countSchema as count,
  peerSchema,
  type Claim,
} from '../../kit/claims/index.ts';
import { idOf, type PeerId, type Value } from '../../index.ts';
import { ObjectsError, type ErrorData } from './errors.ts';
import { BIRTH, keyOf } from './refs.ts';
import type { Placement, Ref } from './types.ts';

/*
 * What objects store. An object has one partition, so one replica group commits its turns.
 * Rows that a merge of two networks could mix have the birth in their key.
 */

/** A value that may be undefined. */
export type Slot = { readonly value?: Value };

/** The outcome of a call. */
export type Reply = Slot & { readonly error?: ErrorData };

/** The part of a head that callers need to reach the object. */
export type Location = Claim & {
  readonly birth: string;
  /** The first birth of this name. Revisions, epochs and callers' rows continue across births. */
  readonly origin: string;
  /** Births of other networks that were merged into this one. */
  readonly absorbed: readonly string[];
  /** `new`: it has a head, but no call has changed it yet. */
  readonly status: 'new' | 'live' | 'deleted';
  readonly revision: number;
  /** The revision of the last commit that ran calls or posts, or wrote callers' rows. */
  readonly turn: number;
  readonly oldestVersion: number;
  readonly hostVersion: number;
  readonly placement: Placement | null;
  readonly isPinned: boolean;
  readonly isFrozen: boolean;
  /** One of its composites is frozen. */
  readonly isHeld: boolean;
};

/** The row that every commit of an object checks and replaces. */
export type Head = Location & {
  /** The lineage in which it runs. In any other it must be adopted first. */
  readonly lineage: string;
  /** The space that claimed it. A reloaded tab has the same id, but must claim it again. */
  readonly run: string;
  readonly version: number;
  /** The revision of the state's row. */
  readonly stateAt: number;
  /** The highest revision of a caller's row that was removed. */
  readonly floor: number;
  /** Upper bounds for the rows with replies, and when they were last counted. */
  readonly replies: ReplyCounts & { readonly sweptMs: number };
  readonly alarmMs: number | null;
  readonly leaseMs: number | null;
  readonly touchedMs: number;
  readonly isStanding: boolean;
  /** What the object's row in the `due` partition holds. */
  readonly timer: Timer | null;
  readonly ports: { readonly [port: string]: Ref };
  readonly parts: { readonly [name: string]: Ref };
  readonly composites: readonly Ref[];
  /** Births of other networks whose state was set aside. */
  readonly conflicts: readonly string[];
  /** Failovers since posts or an alarm last ran to their end. */
  readonly crashes: number;
  /** The post or alarm that was announced before it ran, and by how many hosts. */
  readonly attempt: { readonly key: string; readonly count: number; readonly epoch: number } | null;
};

export type ReplyCounts = {
  readonly callers: number;
  readonly ids: number;
  readonly bytes: number;
};

export type StateRow = {
  readonly revision: number;
  readonly version: number;
  readonly value: Value;
};

export type EventsRow = { readonly revision: number; readonly events: readonly Value[] };

/** The last batch of a session. Calls without a reply have not run; if `isClosed`, they never will. */
export type CallerRow = {
  readonly number: number;
  readonly replies: readonly Reply[];
  readonly isClosed: boolean;
  readonly revision: number;
  readonly atMs: number;
};

export type IdRow = {
  readonly method: string;
  readonly reply: Reply;
  readonly revision: number;
  readonly atMs: number;
};

export type Post = {
  readonly method: string;
  readonly args: readonly Slot[];
  /** The birth of the target's ref. */
  readonly birth: string | null;
  /** The sender's version of the target's class; 0 if it has none. */
  readonly version: number;
  /** The variable that gets the reply. */
  readonly bind: string | null;
};

/** When an object must be woken, and who hosts it if it is standing. */
export type Timer = {
  readonly atMs: number | null;
  readonly standing: { readonly host: PeerId | null; readonly epoch: number } | null;
};

/** Announces a row of an inbox. */
export type Notice = { readonly count: number; readonly bytes: number };

export type DeadRow = {
  readonly name: string;
  readonly post: Post;
  readonly error: ErrorData;
  readonly atMs: number;
};

export const valueSchema = v.unknown() as v.GenericSchema<Value>;
export const birthSchema: v.GenericSchema<string> = v.pipe(v.string(), v.regex(BIRTH));
const time = v.pipe(v.number(), v.finite());
const slotEntries = { value: v.exactOptional(valueSchema) };
const ref = v.object({ type: v.string(), name: v.string(), birth: v.exactOptional(birthSchema) });
const refs = v.custom<Head['parts']>(
  // Not `v.record`, which drops keys such as `constructor`.
  found =>
    typeof found === 'object' && !!found && Object.values(found).every(one => v.is(ref, one)),
);
const timer = v.object({
  atMs: v.nullable(time),
  standing: v.nullable(v.object({ host: v.nullable(peerSchema), epoch: count })),
});
const error = v.object({
  name: v.string(),
  message: v.string(),
  code: v.nullable(v.union([v.string(), v.number()])),
});
const reply = v.object({ ...slotEntries, error: v.exactOptional(error) });
const post = v.object({
  method: v.string(),
  args: v.array(v.object(slotEntries)),
  birth: v.nullable(birthSchema),
  version: count,
  bind: v.nullable(v.string()),
});
const location = v.object({
  ...claimEntries,
  birth: birthSchema,
  origin: birthSchema,
  absorbed: v.array(birthSchema),
  status: v.picklist(['new', 'live', 'deleted']),
  revision: count,
  turn: count,
  oldestVersion: count,
  hostVersion: count,
  placement: v.nullable(v.picklist(['stationary', 'mobile'])),
  isPinned: v.boolean(),
  isFrozen: v.boolean(),
  isHeld: v.boolean(),
});
// Loose, so that a commit keeps the fields of a later release.
const head = v.looseObject({
  ...location.entries,
  lineage: v.string(),
  run: v.string(),
  version: count,
  stateAt: count,
  floor: count,
  replies: v.object({ callers: count, ids: count, bytes: count, sweptMs: time }),
  alarmMs: v.nullable(time),
  leaseMs: v.nullable(time),
  touchedMs: time,
  isStanding: v.boolean(),
  timer: v.nullable(timer),
  ports: refs,
  parts: refs,
  composites: v.array(ref),
  conflicts: v.array(birthSchema),
  crashes: count,
  attempt: v.nullable(v.object({ key: v.string(), count, epoch: count })),
});

interface Shapes {
  location: Location;
  head: Head;
  state: StateRow;
  events: EventsRow;
  caller: CallerRow;
  id: IdRow;
  posts: readonly Post[];
  timer: Timer;
  notice: Notice;
  dead: DeadRow;
  reply: Reply;
  error: ErrorData;
  keeper: Claim & { readonly run: string };
}

export const SCHEMAS: { readonly [K in keyof Shapes]: v.GenericSchema<Shapes[K]> } = {
  location,
  head,
  state: v.object({ revision: count, version: count, value: valueSchema }),
  events: v.object({ revision: count, events: v.array(valueSchema) }),
  caller: v.object({
    number: count,
    replies: v.array(reply),
    isClosed: v.boolean(),
    revision: count,
    atMs: time,
  }),
  id: v.object({ method: v.string(), reply, revision: count, atMs: time }),
  posts: v.array(post),
  timer,
  notice: v.object({ count, bytes: count }),
  dead: v.object({ name: v.string(), post, error, atMs: time }),
  reply,
  error,
  keeper: v.object({ ...claimEntries, run: v.string() }),
};

/** Validates a stored row; null if there is none. Throws `corrupt`. */
export function parseRow<K extends keyof Shapes>(kind: K, value: unknown): Shapes[K] | null {
  if (value === undefined) return null;
  const result = v.safeParse(SCHEMAS[kind], value);
  if (result.success) return result.output;
  const [issue] = result.issues;
  const text = `a stored ${kind} row is not valid: ${v.getDotPath(issue) ?? 'row'}: ${issue.message}`;
  throw new ObjectsError('corrupt', text);
}

/** The part of a head that is sent to callers. */
export function locationOf(from: Head | null): Location | null {
  return from && v.parse(location, from);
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
