import * as v from 'valibot';
import { count } from '../../core/kernel/schema.ts';
import { PAGE_ID_PATTERN } from '../bootstrap/page-id.ts';

const NAME_CHARS_MAX = 128;

/** The id of a peer or of a page. */
const name = v.pipe(v.string(), v.minLength(1), v.maxLength(NAME_CHARS_MAX));
const token = v.pipe(v.string(), v.regex(PAGE_ID_PATTERN));

const localMessage = v.variant('type', [
  /** To an inbox: asks for a link with the sender, over the channel of this name. */
  v.object({ type: v.literal('local.call'), from: name, channel: token }),
  /**
   * The sender is listening on that channel. `by` identifies it among several that answer. `hasPorts`: it can also be
   * given a port.
   */
  v.object({ type: v.literal('local.accept'), by: token, hasPorts: v.optional(v.boolean()) }),
  /** The link is open, with the page that has answered as `to`. `hasPorts`: both get a port, and change over to it. */
  v.object({ type: v.literal('local.open'), to: token, hasPorts: v.optional(v.boolean()) }),
  /** All that follows comes through the port. */
  v.object({ type: v.literal('local.moved') }),
  /** The receiver has handled this many more bytes of frames. */
  v.object({ type: v.literal('local.taken'), bytes: count }),
  /** Asks whether the other page is alive. */
  v.object({ type: v.literal('local.ping') }),
  /** Answers a ping. */
  v.object({ type: v.literal('local.pong') }),
  /** The sender has closed the link. */
  v.object({ type: v.literal('local.close') }),
]);

/** Messages by which two pages of one browser open a local link, and control messages on it. */
export type LocalMessage = v.InferOutput<typeof localMessage>;

/** Parses a message; null for anything else. */
export function parseLocalMessage(received: unknown): LocalMessage | null {
  const parsed = v.safeParse(localMessage, received, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}
