import * as v from 'valibot';
import type { MessageFamily, MessageOf } from '../kernel/message-family.ts';
import { count, peerId, peerRef, peerRefs, versionName } from '../kernel/schema.ts';
import { broadcastDelegate, broadcastDone } from './broadcast-message.ts';
import { groupRecords, groupRoutedSchemas } from './group-message.ts';
import { mailRoutedSchemas } from './mail-message.ts';

/** Record my position. Routed to the identifier of the peer's id and its symmetric points. */
const directoryPublish = v.object({
  type: v.literal('directory.publish'),
  ref: peerRef,
});
const directoryPublishOk = v.object({ type: v.literal('directory.publishOk') });

/** Where is this peer? */
const directoryResolve = v.object({
  type: v.literal('directory.resolve'),
  peer: peerId,
});
const directoryResolveOk = v.object({
  type: v.literal('directory.resolveOk'),
  ref: v.nullable(peerRef),
});

/** Records of peers whose ids now fall into your range. */
const directoryRecords = v.object({
  type: v.literal('directory.records'),
  refs: peerRefs,
});

/** Maximum number of peers in one survey. */
export const SURVEY_MEMBERS_MAX = 1_024;

const member = v.object({
  ref: peerRef,
  pred: peerRef,
  succ: peerRef,
  items: count,
  /** The number of its active cells. */
  cells: v.exactOptional(count),
  hasStandby: v.exactOptional(v.literal(true)),
  isAdopted: v.exactOptional(v.literal(true)),
  /** The version of its page, as its application names it. */
  version: v.exactOptional(versionName),
  /** The release of tabring that it runs. */
  release: v.exactOptional(versionName),
});

/** Goes from successor to successor, all the way round, and back to where it began. */
const surveyVisit = v.object({
  type: v.literal('survey.visit'),
  origin: peerRef,
  survey: count,
  members: v.pipe(v.array(member), v.maxLength(SURVEY_MEMBERS_MAX)),
});

const directoryRequests = [directoryPublish, directoryResolve] as const;
const directoryAnswers = [directoryPublishOk, directoryResolveOk] as const;

export const messagingRoutedSchemas = [
  ...mailRoutedSchemas,
  ...groupRoutedSchemas,
  broadcastDelegate,
  broadcastDone,
] as const;

export const messagingSchemas = [broadcastDelegate, broadcastDone, groupRecords] as const;

/** The services' messages that travel inside routed messages. */
export type MessagingRouted = MessageOf<typeof messagingRoutedSchemas>;

/** The services' messages that travel over links. */
export type MessagingMessage = MessageOf<typeof messagingSchemas>;

export type DirectoryRouted = MessageOf<typeof directoryRequests | typeof directoryAnswers>;
export type DirectoryRequest = MessageOf<typeof directoryRequests>;
export type DirectoryRecords = v.InferOutput<typeof directoryRecords>;
export type SurveyVisit = v.InferOutput<typeof surveyVisit>;
export type SurveyMember = v.InferOutput<typeof member>;

export const DIRECTORY_MESSAGES: MessageFamily<DirectoryRecords, DirectoryRouted> = {
  linked: [directoryRecords],
  routed: [directoryPublish, directoryPublishOk, directoryResolve, directoryResolveOk],
  unanswered: ['directory.records'],
  periodic: ['directory.publish'],
  upkeep: ['directory.publish', 'directory.publishOk'],
};

export const SURVEY_MESSAGES: MessageFamily<SurveyVisit> = { linked: [surveyVisit] };

export const MESSAGING_MESSAGES: MessageFamily<MessagingMessage, MessagingRouted> = {
  linked: messagingSchemas,
  routed: messagingRoutedSchemas,
  // A member repeats its join to refresh its membership.
  upkeep: ['group.join', 'group.joinOk'],
};
