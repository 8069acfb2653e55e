import * as v from 'valibot';
import { peerId } from '../../core/kernel/schema.ts';

const nonce = v.pipe(v.string(), v.regex(/^[\w-]{1,64}$/));

/** Messages between pages of one browser about the peers that they run. */
const siblingMessage = v.variant('type', [
  /** A page runs the peer, or has made its store: queue for it. */
  v.object({ type: v.literal('sibling.here'), peer: peerId }),
  /** Asks the page that has adopted the peer to give it to the sender. */
  v.object({ type: v.literal('sibling.give'), peer: peerId, to: nonce }),
  /** The sender has stopped the peer, and holds its lock for the page that asked as `to`. */
  v.object({ type: v.literal('sibling.given'), peer: peerId, to: nonce }),
]);

export type SiblingMessage = v.InferOutput<typeof siblingMessage>;

/** Parses a message; null for anything else. */
export function parseSiblingMessage(data: unknown): SiblingMessage | null {
  const parsed = v.safeParse(siblingMessage, data, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}
