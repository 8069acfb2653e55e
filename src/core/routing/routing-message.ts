import * as v from 'valibot';
import { typeOf, type MessageFamily } from '../kernel/message-family.ts';
import { count, id, path, peerId, peerRef } from '../kernel/schema.ts';

/** Which peer is responsible for the key of this message? */
const routingLookup = v.object({
  type: v.literal('routing.lookup'),
  /** A peer without a page of its own, which runs no handlers, passes the question to its successor. */
  needsHandlers: v.exactOptional(v.literal(true)),
});

/** I am responsible for everything in `(from, owner.position]`. */
const routingLookupOk = v.object({
  type: v.literal('routing.lookupOk'),
  owner: peerRef,
  from: id,
  /** Number of links that the request went over. */
  hops: count,
});

/** The request is of a later release than the peer that it has reached. */
const routingUnknown = v.object({ type: v.literal('routing.unknown') });

export const MOVING_COUNT_MAX = 4_096;

/** How long a `routing.moving` holds. It is repeated twice a second while the link makes progress. */
export const MOVING_MS = 3_000;

/** To the origin of large messages: these, or their answers, are on their way. Do not repeat them yet. */
const routingMoving = v.object({
  type: v.literal('routing.moving'),
  requests: v.pipe(v.array(count), v.maxLength(MOVING_COUNT_MAX)),
  /** Prepares have no request number: the counters of their transactions, and their receivers. */
  prepares: v.pipe(
    v.array(v.object({ counter: count, to: peerId })),
    v.maxLength(MOVING_COUNT_MAX),
  ),
  /** They have crossed the origin's own link: the usual timeout begins. */
  hasArrived: v.boolean(),
});

export type RoutingMoving = v.InferOutput<typeof routingMoving>;
export type RoutingUnknown = v.InferOutput<typeof routingUnknown>;
export type RoutingLookup = v.InferOutput<typeof routingLookup>;
export type RoutingLookupOk = v.InferOutput<typeof routingLookupOk>;

export const ROUTING_MESSAGES: MessageFamily<
  never,
  RoutingLookup | RoutingLookupOk | RoutingMoving | RoutingUnknown
> = {
  routed: [routingLookup, routingLookupOk, routingMoving, routingUnknown],
  // The finger table checks some of its fingers at each refresh.
  upkeep: ['routing.lookup', 'routing.lookupOk'],
};

/** The fields of a routed message, without its payload. */
const forward = v.object({
  type: v.literal('route.forward'),
  key: id,
  /** Identifies the request at its origin, for the answer; null for a message that wants none. */
  request: v.nullable(count),
  /**
   * The peer that sent the message to the one that it believed responsible; null before that. From there the
   * message only steps back along branches, and if it does not find the owner it returns to this peer.
   */
  root: v.nullable(peerId),
  /** The ideal identifier of the sender's finger, if the message was sent to one: the receiver can correct it. */
  ideal: v.nullable(id),
  /** Deliver to this peer only, whichever peer is responsible for the key. */
  only: v.nullable(peerId),
  /** The walk so far, the origin first: a peer that it came back to is named again. */
  trail: path,
  /** The origin's run: a peer that still has a link to a former run must not answer over that link. */
  incarnation: count,
});

/** The answer to a routed request, on its way back along the trail. */
const answer = v.object({
  type: v.literal('route.answer'),
  request: v.nullable(count),
  trail: path,
});

/** The message did not reach a peer that answers: tells the origin, so that it need not wait for its timeout. */
const routeFailed = v.object({
  type: v.literal('route.failed'),
  request: v.nullable(count),
  trail: path,
});

type With<Envelope, Payload> = Readonly<Envelope & { payload: Payload }>;

export type Forward<Payload> = With<v.InferOutput<typeof forward>, Payload>;

export type Answer<Payload> = With<v.InferOutput<typeof answer>, Payload>;

export type RouteMessage<Payload> =
  | Forward<Payload>
  | Answer<Payload>
  | v.InferOutput<typeof routeFailed>;

/** The envelopes of routed messages. */
export function routeMessages<Payload>(): MessageFamily<RouteMessage<Payload>> {
  // A payload may be of any release: peers that forward it need not know it, and its receiver validates it.
  const payload = v.custom<Payload>(value => typeOf(value) !== null);
  return {
    linked: [
      v.object({ ...forward.entries, payload }),
      v.object({ ...answer.entries, payload }),
      routeFailed,
    ],
    unanswered: ['route.answer'],
  };
}
