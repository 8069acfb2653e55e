import * as v from 'valibot';
import type { MessageOf } from '../kernel/message-family.ts';
import { count, id, key, peerId, peerRef, peerRefs, quantity } from '../kernel/schema.ts';
import { payloadBytes } from './mail-message.ts';

/** Maximum number of members of one group. */
export const GROUP_MEMBERS_MAX = 1_024;

/** I am a member, for some time from now. Routed to the group's identifier and symmetric points. */
export const groupJoin = v.object({
  type: v.literal('group.join'),
  group: key,
  /** Number of this run's messages about the group: a late copy of an older one changes nothing. */
  number: count,
  ref: peerRef,
});

/** `isFull`: the group, or this peer, has as many members as it can keep; you are not one. */
const groupJoinOk = v.object({ type: v.literal('group.joinOk'), isFull: v.boolean() });

/** I am not a member any more. */
export const groupLeave = v.object({
  type: v.literal('group.leave'),
  group: key,
  number: count,
  incarnation: count,
});
const groupLeaveOk = v.object({ type: v.literal('group.leaveOk') });

/** Give this to every member but its origin. */
export const groupPublish = v.object({
  type: v.literal('group.publish'),
  group: key,
  incarnation: count,
  number: count,
  /** Report within this time, milliseconds. */
  withinMs: quantity,
  payload: payloadBytes,
});

/** How many members have the publication, and which ones do not. */
const groupPublished = v.object({
  type: v.literal('group.published'),
  delivered: count,
  undelivered: v.pipe(v.array(peerId), v.maxLength(GROUP_MEMBERS_MAX)),
});

/** Asks a keeper for the members that it knows. Sent for `group.members()`, and by a keeper that is new to the group. */
export const groupMembers = v.object({
  type: v.literal('group.members'),
  group: key,
  /** The keeper should also check whether they are still there, for later answers. */
  wantsCheck: v.exactOptional(v.literal(true)),
  /** No keeper was sure of its members, so this one should recall them first. */
  wantsRecall: v.exactOptional(v.literal(true)),
});
const groupMembersOk = v.object({
  type: v.literal('group.membersOk'),
  refs: v.pipe(v.array(peerRef), v.maxLength(GROUP_MEMBERS_MAX)),
  /** The members whose runs were not found on the ring, and whose memberships have not expired. */
  lapsed: v.exactOptional(v.pipe(v.array(peerRef), v.maxLength(GROUP_MEMBERS_MAX))),
  /** The keeper has lately taken over a range, and may lack members. */
  isUnsure: v.exactOptional(v.literal(true)),
});

/** A publication for one member, routed like `mail.send`. With an empty payload it only checks the membership. */
const groupDeliver = v.object({
  type: v.literal('group.deliver'),
  to: peerId,
  group: key,
  publisher: peerId,
  incarnation: count,
  number: count,
  payload: payloadBytes,
});

/** I have received it, now or before; or I am no member. */
const groupDeliverOk = v.object({
  type: v.literal('group.deliverOk'),
  isMember: v.boolean(),
  /** So many newer publications arrived first that the member cannot tell whether it had this one: it is dropped. */
  isStale: v.exactOptional(v.literal(true)),
  /** The run that is no member. Wire: 0.9.0 does not send it. */
  incarnation: v.exactOptional(count),
});

/** Members of a group whose point now falls into your range. */
export const groupRecords = v.object({
  type: v.literal('group.records'),
  group: key,
  refs: peerRefs,
  /** The start of the range that the sender has lost. */
  from: v.exactOptional(id),
});

export const groupRoutedSchemas = [
  groupJoin,
  groupJoinOk,
  groupLeave,
  groupLeaveOk,
  groupPublish,
  groupPublished,
  groupMembers,
  groupMembersOk,
  groupDeliver,
  groupDeliverOk,
] as const;

export type GroupDeliver = v.InferOutput<typeof groupDeliver>;
export type GroupPublish = v.InferOutput<typeof groupPublish>;
export type GroupPublished = v.InferOutput<typeof groupPublished>;
export type GroupRecords = v.InferOutput<typeof groupRecords>;
/** Requests to the keepers of a group's members. */
export type GroupRequest = MessageOf<
  [typeof groupJoin, typeof groupLeave, typeof groupPublish, typeof groupMembers]
>;
export type GroupAnswer = Exclude<
  MessageOf<typeof groupRoutedSchemas>,
  GroupRequest | GroupDeliver
>;
