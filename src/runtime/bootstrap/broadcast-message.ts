import * as v from 'valibot';
import { SIGNAL_CHARS_MAX } from '../link/link.ts';
import { PAGE_ID_PATTERN } from './page-id.ts';

/** Changes when messages change their meaning. */
const PROTOCOL = 'tabring/1';

const page = v.pipe(v.string(), v.regex(PAGE_ID_PATTERN));
const envelope = { protocol: v.literal(PROTOCOL), from: page };
const session = { to: page, session: page };
const data = v.pipe(v.string(), v.minLength(1), v.maxLength(SIGNAL_CHARS_MAX));

const messageSchema = v.variant('type', [
  /** Asks which pages are members. */
  v.object({ ...envelope, type: v.literal('query'), query: page }),
  /** Answers a query: the sender is a member. */
  v.object({ ...envelope, type: v.literal('member'), to: page, query: page }),
  /** The sender has just become a member. */
  v.object({ ...envelope, type: v.literal('arrived') }),
  /** The sender is about to become a member: do not found. */
  v.object({ ...envelope, type: v.literal('joining') }),
  /** The first signal of a link. */
  v.object({ ...envelope, type: v.literal('call'), ...session, data }),
  /** A further signal, of either side. */
  v.object({ ...envelope, type: v.literal('signal'), ...session, data }),
  /** Refuses a link. */
  v.object({ ...envelope, type: v.literal('refuse'), ...session }),
  /** An election without Web Locks: the sender would found, founds, or has withdrawn. */
  v.object({
    ...envelope,
    type: v.literal('candidate'),
    holdsStore: v.boolean(),
    phase: v.picklist(['asking', 'founding', 'out']),
  }),
]);

/** Messages that tabs of one browser send each other over a `BroadcastChannel`. */
export type BroadcastMessage = v.InferOutput<typeof messageSchema>;

type Outgoing<Message> = Message extends BroadcastMessage
  ? Omit<Message, 'protocol' | 'from'>
  : never;

/** A message without the fields that all messages share. */
export type BroadcastContent = Outgoing<BroadcastMessage>;

export type Candidacy = BroadcastMessage & { readonly type: 'candidate' };

export function formatBroadcast(from: string, content: BroadcastContent): BroadcastMessage {
  return { ...content, protocol: PROTOCOL, from };
}

/** Parses a message; null for anything else. */
export function parseBroadcast(received: unknown): BroadcastMessage | null {
  const result = v.safeParse(messageSchema, received, { abortEarly: true });
  return result.success ? result.output : null;
}
