import * as v from 'valibot';
import { decode, DEPTH_MAX, encode, LARGE_BYTES_MAX, type ShapeLimits } from '../kernel/codec.ts';
import { assert, type Hold } from '../kernel/machine.ts';
import {
  typeOf,
  type LinkedOf,
  type MessageFamily,
  type MessageSchema,
  type RoutedOf,
} from '../kernel/message-family.ts';
import {
  DIRECTORY_MESSAGES,
  MESSAGING_MESSAGES,
  SURVEY_MESSAGES,
} from '../messaging/messaging-message.ts';
import { LINEAGE_MESSAGES } from '../replication/lineage/lineage-message.ts';
import { REPLICA_MESSAGES } from '../replication/replica-message.ts';
import { DETECTOR_MESSAGES, LINK_MESSAGES } from '../ring/link-message.ts';
import { RELAY_MESSAGES } from '../ring/relay-message.ts';
import { RING_MESSAGES } from '../ring/ring-message.ts';
import { ROSTER_MESSAGES } from '../ring/traits.ts';
import { FINGER_MESSAGES } from '../routing/finger-message.ts';
import { LINK_KEEPER_MESSAGES } from '../routing/link-keeper.ts';
import { routeMessages, ROUTING_MESSAGES } from '../routing/routing-message.ts';
import { TRANSACTION_MESSAGES } from '../transaction/transaction-message.ts';

/** The message families of the modules. The compiler requires handlers for each in `message-handlers.ts`. */
const MODULES = {
  link: LINK_MESSAGES,
  relay: RELAY_MESSAGES,
  detector: DETECTOR_MESSAGES,
  ring: RING_MESSAGES,
  roster: ROSTER_MESSAGES,
  routing: ROUTING_MESSAGES,
  finger: FINGER_MESSAGES,
  linkKeeper: LINK_KEEPER_MESSAGES,
  directory: DIRECTORY_MESSAGES,
  survey: SURVEY_MESSAGES,
  messaging: MESSAGING_MESSAGES,
  replica: REPLICA_MESSAGES,
  lineage: LINEAGE_MESSAGES,
  transaction: TRANSACTION_MESSAGES,
};

/** The payloads of routed messages. */
export type RoutedPayload = RoutedOf<(typeof MODULES)[keyof typeof MODULES]>;

/** `route` carries the payloads of the other families. */
const FAMILIES = { ...MODULES, route: routeMessages<RoutedPayload>() };

export type Families = typeof FAMILIES;

/** All messages between peers. */
export type PeerMessage = LinkedOf<Families[keyof Families]>;

type AnyFamily = MessageFamily<PeerMessage, RoutedPayload>;

const families = Object.entries(FAMILIES) as [keyof Families, AnyFamily][];

/** A registered type of message. */
export type Registration = {
  readonly name: keyof Families;
  readonly family: AnyFamily;
  readonly schema: MessageSchema;
};

function register(way: 'linked' | 'routed'): ReadonlyMap<string, Registration> {
  const types = new Map<string, Registration>();
  for (const [name, family] of families) {
    for (const schema of family[way] ?? []) {
      const type = schema.entries.type.literal;
      assert(!types.has(type), `${type} must be registered only once`);
      types.set(type, { name, family, schema });
    }
  }
  return types;
}

function typesThatAre(
  trait: 'unanswered' | 'periodic' | 'upkeep' | 'bulk' | 'replies',
): ReadonlySet<string> {
  return new Set(families.flatMap(([, family]) => family[trait] ?? []));
}

/** Messages over links, by type. */
export const LINKED = register('linked');

/** Payloads of routed messages, by type. */
export const ROUTED = register('routed');

const UNANSWERED = typesThatAre('unanswered');
const PERIODIC = typesThatAre('periodic');
const UPKEEP = typesThatAre('upkeep');
const BULK = typesThatAre('bulk');
const REPLIES = typesThatAre('replies');

/** Received payloads that this release does not know, or that are malformed. */
const strangePayloads = new WeakSet<object>();

/** Whether a received payload may only be passed on. */
export function isStrange(received: RoutedPayload | Uint8Array): boolean {
  return strangePayloads.has(received);
}

/** Whether a value is of a type that this release does not know: later releases may have more types. */
export function isOfLaterRelease(value: unknown): boolean {
  const type = typeOf(value);
  return type !== null && !ROUTED.has(type) && !LINKED.has(type);
}

/** Encodes a message for a link. */
export function encodeMessage(message: PeerMessage): Uint8Array {
  return encode(message);
}

/**
 * Values travel as bytes, so a message has few parts for its size. The largest plan with all its votes has
 * 1,700,000. Without a limit, a message of 15 MiB could be fifteen million arrays, and stop a tab for seconds.
 */
const MESSAGE_SHAPE: ShapeLimits = { depthMax: DEPTH_MAX, partCountMax: 2 ** 21 };

/** Decodes the bytes received over a link; null if they are not a valid message. Never throws. */
export function decodeMessage(bytes: Uint8Array): PeerMessage | null {
  return asMessage(decodeReceived(bytes));
}

/** The first step of `decodeMessage`. Returns undefined for bytes that are no value within a message's limits. */
export function decodeReceived(bytes: Uint8Array): unknown {
  return decode(bytes, LARGE_BYTES_MAX, MESSAGE_SHAPE)?.value;
}

/** The second step of `decodeMessage`. Returns null for a value that is not a valid message. */
export function asMessage(value: unknown): PeerMessage | null {
  if (!isValid(LINKED, value)) return null;

  const message = value as PeerMessage;
  const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
  if (isRouted && !isValid(ROUTED, message.payload)) strangePayloads.add(message.payload);
  return message;
}

function isValid(types: ReadonlyMap<string, Registration>, value: unknown): boolean {
  const registration = types.get(typeOf(value) ?? '');
  return registration !== undefined && v.is(registration.schema, value);
}

/** What a payload of this peer waits for before it is sent. Only messages that promise something wait for the disk. */
export function holdOf(payload: RoutedPayload, isAnswer: boolean): Hold {
  return ROUTED.get(payload.type)?.family.hold?.(payload, isAnswer) ?? 'none';
}

/** Whether the sender of a message expects an answer, and whether a caller may be waiting for it. */
export function expectedAnswer(message: PeerMessage): 'none' | 'periodic' | 'awaited' {
  const { type } = message.type === 'route.forward' ? message.payload : message;
  if (UNANSWERED.has(type)) return 'none';
  return PERIODIC.has(type) ? 'periodic' : 'awaited';
}

/** Whether idle peers send such a message too. */
export function isUpkeep(message: PeerMessage): boolean {
  const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
  return UPKEEP.has((isRouted ? message.payload : message).type);
}

/** Whether a message is large, so that other messages need not wait behind it. */
export function isBulk(message: PeerMessage): boolean {
  if (message.type === 'relay.frame') return message.isBulk;
  return message.type === 'route.answer' && BULK.has(message.payload.type);
}

/** Whether a message answers a message of its receiver. */
export function isReply(message: PeerMessage): boolean {
  if (message.type === 'route.forward') return REPLIES.has(message.payload.type);
  return message.type === 'route.answer';
}
