import * as v from 'valibot';
import type { MessageFamily, MessageOf } from '../kernel/message-family.ts';
import { count, id, path, peerId, versionName } from '../kernel/schema.ts';

/** The most bytes of a message in one `relay.frame`, which then fits into one frame of a direct link. */
export const RELAY_FRAME_BYTES = 16_000;

/** A direct link has depth 0, and a relayed link is one deeper than the deeper of its two legs. */
export const RELAY_DEPTH_MAX = 2;

/** A message travels only on legs that are less deep than it says, so it cannot be wrapped in circles. */
const ends = { from: peerId, to: peerId, depth: v.picklist([1, RELAY_DEPTH_MAX]) };

/** `link`: the number that the opener gave the link. */
const onLink = { ...ends, link: count };

const run = { incarnation: count, version: v.exactOptional(versionName) };

/** This run can be reached through the relay. `way`: a relay without a link to `to` is asked to make one. */
const relayHello = v.object({
  type: v.literal('relay.hello'),
  ...ends,
  ...run,
  way: v.exactOptional(v.object({ position: v.nullable(id), path })),
});

/** The peer with the smaller id opens a link to the run `toIncarnation`, which has said hello. */
const relayOpen = v.object({
  type: v.literal('relay.open'),
  ...onLink,
  ...run,
  toIncarnation: count,
});

/** A part of a message. `offset`: the bytes that were sent before it on its channel. */
const relayFrame = v.object({
  type: v.literal('relay.frame'),
  ...onLink,
  isBulk: v.boolean(),
  offset: count,
  bytes: v.custom<Uint8Array>(
    bytes => bytes instanceof Uint8Array && bytes.length > 0 && bytes.length <= RELAY_FRAME_BYTES,
  ),
  isLast: v.boolean(),
});

/** The bytes of a channel have arrived up to `offset`. */
const relayAck = v.object({
  type: v.literal('relay.ack'),
  ...onLink,
  isBulk: v.boolean(),
  offset: count,
});

/** The link has ended. `isBroken`: neither end has hung up, so another relay is wanted. */
const relayEnd = v.object({
  type: v.literal('relay.end'),
  ...onLink,
  isBroken: v.boolean(),
});

const SCHEMAS = [relayHello, relayOpen, relayFrame, relayAck, relayEnd] as const;

export type RelayMessage = MessageOf<typeof SCHEMAS>;
export type RelayHello = v.InferOutput<typeof relayHello>;
export type RelayOpen = v.InferOutput<typeof relayOpen>;
export type RelayFrame = v.InferOutput<typeof relayFrame>;
export type RelayAck = v.InferOutput<typeof relayAck>;

export const RELAY_MESSAGES: MessageFamily<RelayMessage> = {
  linked: SCHEMAS,
  unanswered: SCHEMAS.map(({ entries }) => entries.type.literal),
  // Both ends judge the message inside the frames by itself.
  upkeep: ['relay.frame', 'relay.ack'],
};
