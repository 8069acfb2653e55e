import * as v from 'valibot';
import type { Value } from '../../../index.ts';
import { decodeEnvelope, encodeEnvelope } from '../../../kit/codec.ts';
import { DIGEST_BYTES } from './digests.ts';
import { LEVELS } from './levels.ts';

/* The frames between a client and a gateway. Each is one encoded value. A frame that does not parse closes the link. */

export const PROTOCOL = 1;
export const PRESENCE_BYTES_MAX = 1_024;
/** A receipt remembers the writers of this many actions. */
export const BATCH_COUNT_MAX = 32;
export const IGNORED_COUNT_MAX = 256;
/** The rows that an action has written in its first run. */
export const SEEN_COUNT_MAX = 10_000;
/** The reads of one live function. They fit a frame together with their digests. */
export const READS_BYTES_MAX = 1.75 * 2 ** 20;
const READ_COUNT_MAX = 20_000;
/** The gateway checks the row and the user again for each window of a file. */
export const WINDOW_BYTES = 2 ** 20;
export const REPLACED_COUNT_MAX = 8;
export const BUCKET_COUNT_MAX = 16_384;

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const text = (lengthMax: number) => v.pipe(v.string(), v.maxLength(lengthMax));
const list = <Item extends v.GenericSchema>(item: Item, lengthMax: number) =>
  v.pipe(v.array(v.unknown()), v.maxLength(lengthMax), v.array(item));
const bytes = (length: number) => v.pipe(v.instance(Uint8Array), v.length(length));
const value = v.custom<Value>(given => given !== undefined);
/** An optional `value` would have a type that is too deep for the compiler of an application. */
const anyInput: v.GenericSchema<unknown, Value> = value;
const matching = (pattern: RegExp, expected: string) =>
  v.custom<string>(given => typeof given === 'string' && pattern.test(given), expected);
const integer = (min: number, max: number, expected: string) =>
  v.custom<number>(
    given => Number.isInteger(given) && Number(given) >= min && Number(given) <= max,
    expected,
  );
const kind = <const Type extends string, const Entries extends v.ObjectEntries>(
  type: Type,
  entries: Entries,
) => v.object({ type: v.literal(type), ...entries });

/** Ids become parts of keys, so they have a fixed alphabet. */
const id = matching(/^[0-9a-f]{16,64}$/, 'an id of 16 to 64 hexadecimal digits');
const actionId = matching(/^[0-9a-f]{16}-\d{1,16}$/, 'the id of an action');
const name = text(200);
const memberLevel = v.picklist(['reader', 'writer', 'admin'], "'reader', 'writer' or 'admin'");
const label = v.custom<string>(
  given => typeof given === 'string' && given.length <= 200 && given.isWellFormed(),
  'a string of at most 200 characters',
);

const querySchema = v.object({
  conditions: value,
  order: list(name, 16),
  isReversed: v.boolean(),
  /** The query's option `scan`. */
  isScan: v.exactOptional(v.boolean()),
});

/** One read of a live function. A size of null asks for all rows. */
const readSchema = v.object({
  id: count,
  collection: name,
  query: querySchema,
  size: v.nullable(integer(1, 5_000, 'a size')),
  after: v.nullable(text(2_048)),
});

const failureSchema = v.object({
  name: text(300),
  message: text(300),
  code: v.nullable(text(300)),
  dependsOn: v.exactOptional(text(300)),
  limit: v.exactOptional(v.object({ name: text(300), max: count })),
  check: v.exactOptional(
    v.object({
      name: text(300),
      collection: text(300),
      id: v.exactOptional(v.union([text(1_024), v.number()])),
    }),
  ),
});

const seenValues = list(v.tuple([count, count, v.nullable(count)]), SEEN_COUNT_MAX);

/** What the author of a write has seen. The outbox's records describe the fields. */
const expectedSchema = v.object({
  id: v.union([text(1_024), v.number()]),
  settled: count,
  version: v.nullable(count),
  stored: v.exactOptional(count),
  isWhole: v.boolean(),
  values: seenValues,
  children: v.exactOptional(seenValues),
  copied: v.exactOptional(list(name, SEEN_COUNT_MAX)),
  syncAgeMs: v.exactOptional(v.number()),
});

const actionSchema = v.object({
  writer: matching(/^[0-9a-f]{16}$/, 'the id of a writer'),
  number: count,
  position: count,
  atMs: v.number(),
  kind: v.picklist(['row', 'named']),
  group: v.string(),
  name: v.string(),
  version: count,
  /** See `pack`. */
  args: value,
  /** Of a new row, packed: the stored values that differ from its input. A later version upgrades these. */
  stored: v.exactOptional(anyInput),
  /** The paths of `args` that the client's validator leaves out. The gateway's may leave out no others. */
  ignored: v.exactOptional(list(name, IGNORED_COUNT_MAX)),
  /** Of a `put`: the fields that the client's page declares. It keeps the others. */
  declared: v.exactOptional(list(name, IGNORED_COUNT_MAX)),
  /** If it needs another version of the page or the gateway, the call fails with `outdated` and decides nothing. */
  canWait: v.exactOptional(v.boolean()),
  creation: v.exactOptional(actionId),
  /** Without it, the later commit wins. Wire: a client of 0.9.0 sends none, and its gateway ignores it. */
  expected: v.exactOptional(expectedSchema),
  seen: list(
    v.object({
      collection: name,
      id: v.union([text(1_024), v.number()]),
      creation: v.nullable(name),
      isPromised: v.exactOptional(v.boolean()),
      shares: v.exactOptional(name),
      takesAny: v.exactOptional(v.boolean()),
    }),
    SEEN_COUNT_MAX,
  ),
  /** Hashes of a named action's first run on the client's rows. */
  run: v.exactOptional(
    v.object({
      outline: count,
      answer: v.exactOptional(count),
      created: list(list(count, 8), SEEN_COUNT_MAX),
    }),
  ),
});

/** Random, and the same when a client repeats the call after a break. */
const anyNonce = matching(/^[0-9a-f]{32}$/, '32 hexadecimal digits');
const nonce = v.exactOptional(anyNonce);
const invitationTerms = {
  label,
  uses: integer(1, 10_000, 'an integer from 1 to 10000'),
  expiresInMs: v.nullable(integer(1, 2 ** 48, 'a positive integer or null')),
};

export const peopleCallSchema = v.variant('type', [
  kind('invite', {
    level: v.nullable(memberLevel),
    person: v.nullable(id),
    ...invitationTerms,
    nonce,
  }),
  kind('list', {}),
  kind('invitations', {}),
  kind('revoke', { id }),
  kind('setLevel', { id, level: memberLevel, nonce }),
  kind('remove', { id }),
  kind('removeDevice', { id }),
]);

export const groupCallSchema = v.variant('type', [
  kind('create', { label }),
  kind('list', { all: v.boolean('a boolean') }),
  kind('members', { group: id }),
  kind('invite', { group: id, level: memberLevel, ...invitationTerms }),
  kind('invitations', { group: id }),
  kind('revoke', { group: id, id }),
  kind('setLevel', { group: id, person: id, level: memberLevel }),
  kind('remove', { group: id, person: id }),
  kind('leave', { group: id }),
  kind('rename', { group: id, label }),
  kind('delete', { group: id }),
]);

const rowId = v.union([text(1_024), v.number()]);
const fileId = matching(/^[0-9a-f]{64}$/, 'the id of a file');

const fileCallSchemas = [
  /** Answered with the next piece to send, or with null when the caller may attach the file. */
  kind('upload', {
    manifest: v.instance(Uint8Array),
    /** The rows in which it may replace a file of the caller. */
    rows: v.exactOptional(list(v.object({ collection: name, id: rowId }), REPLACED_COUNT_MAX)),
  }),
  /** Ends some of the device's other uploads that no row has got. Answered with their number. */
  kind('abandonUploads', { keeps: list(fileId, 20_000) }),
  kind('uploadPiece', { file: fileId, index: count, bytes: v.instance(Uint8Array) }),
  /** Answered with the bytes as its items. */
  kind('download', {
    collection: name,
    row: rowId,
    field: name,
    file: fileId,
    from: count,
    to: count,
  }),
] as const;

const callSchema = v.variant('type', [
  ...fileCallSchemas,
  ...peopleCallSchema.options,
  kind('groups', { call: groupCallSchema, nonce: anyNonce }),
  kind('accept', { secret: id, name: v.exactOptional(label) }),
  /** A size of null asks for all rows. */
  kind('read', {
    collection: name,
    query: querySchema,
    size: v.nullable(integer(1, 1_000, 'a size')),
    after: v.nullable(text(2_048)),
  }),
  kind('count', { collection: name, query: querySchema }),
  /** All rows of these collections as of one moment, except where they have the hash. */
  kind('whole', {
    copies: v.pipe(
      list(v.object({ collection: name, hash: v.nullable(count) }), 16),
      v.check(all => new Set(all.map(one => one.collection)).size === all.length),
    ),
  }),
  kind('send', {
    browser: id,
    lineage: name,
    /** The person that the client believes to be. A batch that was sent as a visitor's never commits. */
    person: v.nullable(id),
    doubted: count,
    /** The client has the results of the actions up to this position. */
    settled: v.exactOptional(count),
    /** The authors of its pending edits knew the outcomes up to this position. Wire: a client of 0.9.0 sends none. */
    seenUpTo: v.exactOptional(count),
    actions: v.pipe(list(actionSchema, BATCH_COUNT_MAX), v.minLength(1)),
    failure: v.nullable(failureSchema),
  }),
  kind('receipts', { browser: id }),
  /** Answered when the subscription has been sent a reading that began after this call. */
  kind('sync', { subscription: count, keys: v.nullable(list(text(1_024), 200)) }),
  /** Changes the reads of a live function, and is answered as `sync` is. Without `isFresh`, only new reads must be fresh. */
  kind('edit', {
    subscription: count,
    add: list(readSchema, READ_COUNT_MAX),
    drop: list(count, READ_COUNT_MAX),
    isFresh: v.boolean(),
  }),
  /** The only item of the answer says whether a restore has replaced the lineage. */
  kind('hasMerged', { lineage: name }),
]);

/** Those of the rows that the client has. The first update replaces only the buckets that differ. */
const digests = v.pipe(
  v.instance(Uint8Array),
  v.check(({ length }) => length > 0 && length % DIGEST_BYTES === 0),
  v.maxLength(BUCKET_COUNT_MAX * DIGEST_BYTES),
);

const topicSchema = v.variant('type', [
  kind('query', {
    collection: name,
    query: querySchema,
    size: integer(1, 1_000, 'a size'),
    /** Takes the place of `size` for a larger list, which the gateway may cut. Wire: 0.9.0 ignores it. */
    longSize: v.exactOptional(integer(1_001, 10_000, 'a size')),
    digests,
  }),
  /** All reads of a live function, as of one moment. */
  kind('reads', { reads: list(readSchema, READ_COUNT_MAX), digests }),
  kind('copy', { collection: name, digests }),
  /** `member` names the subscriber's own entry. */
  kind('presence', { name, member: id }),
]);

/** See `Pieces`. */
const pieceSchemas = [
  kind('piece', { bytes: v.instance(Uint8Array), restCount: count }),
  kind('got', {}),
] as const;

const clientFrameSchema = v.variant('type', [
  ...pieceSchemas,
  kind('hello', { protocol: v.literal(PROTOCOL), address: id, key: bytes(65), nonce: bytes(32) }),
  kind('proof', { signature: bytes(64), version: count }),
  kind('pong', {}),
  kind('call', { id: count, call: callSchema }),
  kind('subscribe', { id: count, topic: topicSchema }),
  kind('unsubscribe', { id: count }),
  kind('present', { id: count, state: value, pointer: value }),
]);

const userSchema = v.object({
  id: v.nullable(id),
  level: v.picklist(LEVELS),
  isRemoved: v.boolean(),
  groups: v.record(id, memberLevel),
});

const gatewayFrameSchema = v.variant('type', [
  ...pieceSchemas,
  kind('challenge', { key: bytes(65), nonce: bytes(32), signature: bytes(64) }),
  kind('welcome', {
    user: userSchema,
    version: count,
    lineage: name,
    isContinuation: v.boolean(),
  }),
  kind('user', { user: userSchema }),
  kind('ping', {}),
  kind('bye', { failure: failureSchema }),
  /**
   * The updates that the link's copies have got so far are those of one moment. With `isBehind` it says instead that the
   * copies may lack the batch that is answered next.
   */
  kind('moment', { isBehind: v.boolean() }),
  /** The first items of a long answer. Without any, it says that the answer waits only for the line. */
  kind('items', { id: count, items: v.array(value) }),
  /** Answers a call, or updates a subscription. */
  kind('answer', { id: count, items: v.array(value), value }),
  /** With `isThrottled`, the gateway has done nothing, and the client may repeat its frame later. */
  kind('error', { id: count, failure: failureSchema, isThrottled: v.boolean() }),
]);

export type ClientFrame = v.InferOutput<typeof clientFrameSchema>;
export type GatewayFrame = v.InferOutput<typeof gatewayFrameSchema>;
export type PieceFrame = Extract<ClientFrame, { type: 'piece' | 'got' }>;
export type Call = v.InferOutput<typeof callSchema>;
export type CallOf<Type extends Call['type']> = Extract<Call, { type: Type }>;
export type FileCall = v.InferOutput<(typeof fileCallSchemas)[number]>;
export type PeopleCall = v.InferOutput<typeof peopleCallSchema>;
export type GroupCall = v.InferOutput<typeof groupCallSchema>;
export type Topic = v.InferOutput<typeof topicSchema>;
export type WireQuery = v.InferOutput<typeof querySchema>;
export type WireRead = v.InferOutput<typeof readSchema>;
export type WireAction = v.InferOutput<typeof actionSchema>;
export type Welcome = Extract<GatewayFrame, { type: 'welcome' }>;

export type Answer = { readonly items: readonly Value[]; readonly value: Value };

/** The `value` of an update. */
export type Update = { readonly isWhole: boolean; readonly head: Value };

/** An entry, or null for one that is gone. A number drops the entries of that bucket, and -1 all entries. */
export type UpdateItem = readonly [key: string | number, entry: Value];

/** A key, or a slice of the keys that the subscription has sent last. */
export type KeyPart = string | readonly [start: number, end: number];

/** The `head` of a live query: the keys of its rows in their order, and its cursor. */
export type QueryHead<Key = KeyPart> = {
  readonly keys: readonly Key[];
  readonly end: string | null;
};

/** The entry of a live function's read, under the read's id. Entries repeat that id, because digests leave out keys. */
export type ReadHead = { readonly id: number } & (
  | { readonly end: string | null }
  | { readonly failure: v.InferOutput<typeof failureSchema> }
);

/** The entry of one of its rows, under that id, a space, and the row's key. */
export type ReadRow = readonly [place: string, row: Value, id: number];

/** Whether a client drops the rows of a subscription after an error with this code. */
export function endsRows(code: unknown): boolean {
  return code === 'denied' || code === 'too-large';
}

/** The `value` that answers a batch. Its items are the results of the committed actions. */
export type Decision = {
  /** Whether the first action is rejected without a receipt, because its device can never commit it. */
  readonly isDenied: boolean;
  /** The device's receipts after the batch. */
  readonly receipts: readonly (readonly [lineage: string, receipt: Value])[];
};

export function isFileCall(call: Call): call is FileCall {
  return fileCallSchemas.some(({ entries }) => entries.type.literal === call.type);
}

/** A frame wraps rows of the full depth, so it is an envelope. */
export function encodeFrame(frame: ClientFrame | GatewayFrame): Uint8Array {
  return encodeEnvelope(frame);
}

/** Null for anything that is no frame of a client. Never throws. */
export function parseClientFrame(frame: Uint8Array): ClientFrame | null {
  return parse(clientFrameSchema, frame);
}

/** Null for anything that is no frame of a gateway. Never throws. */
export function parseGatewayFrame(frame: Uint8Array): GatewayFrame | null {
  return parse(gatewayFrameSchema, frame);
}

function parse<Frame>(schema: v.GenericSchema<unknown, Frame>, frame: Uint8Array): Frame | null {
  const result = v.safeParse(schema, decodeEnvelope(frame)?.value, { abortEarly: true });
  return result.success ? result.output : null;
}
