import * as v from 'valibot';
import { decode, encode } from '../kernel/codec.ts';
import type { Hold } from '../kernel/machine.ts';
import {
  messagingRoutedSchemas,
  messagingSchemas,
  type DirectoryRecords,
  type DirectoryRouted,
  type MessagingMessage,
  type MessagingRouted,
  type SurveyVisit,
} from '../messaging/messaging-message.ts';
import { lastWords, type LastWordsMessage } from '../replication/views/last-words-message.ts';
import { lineageSchemas, type LineageMessage } from '../replication/lineage/lineage-message.ts';
import {
  BULK_TYPES,
  replicaHold,
  replicaRoutedSchemas,
  type ReplicaRouted,
} from '../replication/replica-message.ts';
import { linkSchemas, type DetectorMessage, type LinkMessage } from '../ring/link-message.ts';
import {
  ringRoutedSchemas,
  ringSchemas,
  type RingMessage,
  type RingRouted,
} from '../ring/ring-message.ts';
import { rosterTell, type RosterTell } from '../ring/traits.ts';
import { fingerSchemas, type FingerMessage } from '../routing/finger-message.ts';
import {
  transactionHold,
  transactionSchemas,
  type TransactionRouted,
} from '../transaction/transaction-message.ts';
import { linkKeeperSchemas, type LinkKeeperMessage } from '../routing/link-keeper.ts';
import {
  answerEntries,
  forwardEntries,
  routeFailed,
  routingLookup,
  routingLookupOk,
  routingMoving,
  routingUnknown,
  type RouteMessage,
  type RoutingLookup,
  type RoutingLookupOk,
  type RoutingMoving,
  type RoutingUnknown,
} from '../routing/routing-message.ts';

/** The payloads of routed messages. */
export type RoutedPayload =
  | RingRouted
  | RoutingLookup
  | RoutingLookupOk
  | RoutingMoving
  | RoutingUnknown
  | ReplicaRouted
  | TransactionRouted
  | DirectoryRouted
  | MessagingRouted;

/** All messages between peers. */
export type PeerMessage =
  | LinkMessage
  | DetectorMessage
  | RingMessage
  | RosterTell
  | RouteMessage<RoutedPayload>
  | FingerMessage
  | LinkKeeperMessage
  | DirectoryRecords
  | SurveyVisit
  | LineageMessage
  | LastWordsMessage
  | MessagingMessage;

type AnySchema = v.GenericSchema<unknown, unknown>;

const TYPE_CHARS_MAX = 64;

const payloadSchemas = schemasByType([
  ...ringRoutedSchemas,
  routingLookup,
  routingLookupOk,
  routingMoving,
  routingUnknown,
  ...replicaRoutedSchemas,
  ...transactionSchemas,
  ...messagingRoutedSchemas,
]);

/**
 * A payload of any release: peers that forward a message need not know its contents, and the receiver checks
 * them.
 */
const payload = v.custom<RoutedPayload>(value => typeOf(value) !== null);

const messageSchemas = schemasByType([
  ...linkSchemas,
  ...ringSchemas,
  rosterTell,
  ...messagingSchemas,
  ...lineageSchemas,
  lastWords,
  v.object({ ...forwardEntries, payload }),
  v.object({ ...answerEntries, payload }),
  routeFailed,
  ...fingerSchemas,
  ...linkKeeperSchemas,
]);

/** Received payloads that this release does not know, or that are malformed. */
const strangePayloads = new WeakSet<object>();

/** Whether a received payload may only be passed on. */
export function isStrange(received: RoutedPayload | Uint8Array): boolean {
  return strangePayloads.has(received);
}

/** Whether a value is of a type that this release does not know: later releases may have more types. */
export function isOfLaterRelease(value: unknown): boolean {
  const type = typeOf(value);
  return type !== null && !payloadSchemas.has(type) && !messageSchemas.has(type);
}

const FINGER_TYPES: ReadonlySet<string> = new Set(fingerSchemas.map(typeNameOf));

/**
 * The module that a message is for: the message's name begins with it. Messages of fingers begin like all those
 * of routing.
 */
export function moduleOf(type: string): string {
  return FINGER_TYPES.has(type) ? 'finger' : type.slice(0, type.indexOf('.'));
}

/** Encodes a message for a link. */
export function encodeMessage(message: PeerMessage): Uint8Array {
  return encode(message);
}

/** Decodes what came over a link; null for anything that is not a message of ours. Never throws. */
export function decodeMessage(bytes: Uint8Array): PeerMessage | null {
  const decoded = decode(bytes);
  if (!decoded || !isMember(messageSchemas, decoded.value)) return null;
  const message = decoded.value as PeerMessage;
  const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
  if (isRouted && !isMember(payloadSchemas, message.payload)) strangePayloads.add(message.payload);
  return message;
}

const transactionTypes = typesOf(transactionSchemas);
const replicaTypes = typesOf(replicaRoutedSchemas);

/**
 * What a payload of this peer waits for before it is sent. Messages about replicas and transactions promise
 * something, as the modules declare; heartbeats, ring and routing messages promise nothing, and never wait for
 * the disk.
 */
export function holdOf(payload: RoutedPayload, isAnswer: boolean): Hold {
  if (transactionTypes.has(payload.type)) {
    return transactionHold(payload as TransactionRouted, isAnswer);
  }
  if (replicaTypes.has(payload.type)) return replicaHold(payload as ReplicaRouted, isAnswer);
  return 'none';
}

/** Whether a message is large, and others need not wait behind it: copies of replicas. */
export function isBulk(message: PeerMessage): boolean {
  return message.type === 'route.answer' && BULK_TYPES.has(message.payload.type);
}

/** Whether a message answers one of its receiver. A vote does, though it finds its own way to the manager. */
export function isReply(message: PeerMessage): boolean {
  if (message.type === 'route.forward') return message.payload.type === 'transaction.vote';
  return message.type === 'route.answer';
}

function typesOf(
  schemas: readonly { entries: { type: { literal: string } } }[],
): ReadonlySet<string> {
  return new Set(schemas.map(typeNameOf));
}

function typeNameOf(schema: { entries: { type: { literal: string } } }): string {
  return schema.entries.type.literal;
}

function schemasByType(
  schemas: readonly (AnySchema & { entries: { type: v.LiteralSchema<string, undefined> } })[],
): ReadonlyMap<string, AnySchema> {
  return new Map(schemas.map(schema => [schema.entries.type.literal, schema]));
}

function isMember(schemas: ReadonlyMap<string, AnySchema>, value: unknown): boolean {
  const schema = schemas.get(typeOf(value) ?? '');
  return schema !== undefined && v.is(schema, value);
}

function typeOf(value: unknown): string | null {
  if (typeof value !== 'object' || value === null || !('type' in value)) return null;
  return typeof value.type === 'string' && value.type.length <= TYPE_CHARS_MAX ? value.type : null;
}
