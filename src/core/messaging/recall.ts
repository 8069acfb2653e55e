import * as v from 'valibot';
import { decode, encode } from '../kernel/codec.ts';
import { inOpenClosed, type Id } from '../kernel/identifier.ts';
import { id } from '../kernel/schema.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { MessagingOut, OnResult } from './messaging-contract.ts';

/** The question that asks all peers to renew their memberships at its origin. The core answers it, not a handler. */
export const RECALL_HANDLER = 'tabring/groups.recall';

/** The timeout of that question. A publication waits for it, and must have time left for its members. */
const RECALL_MS = 2_000;

/** The payload of the question: the range of its origin. */
const range = v.object({ from: id, to: id });

/** Asks all peers the question. */
export type AskAll = (
  payload: Uint8Array,
  timeoutMs: number,
  onResult: OnResult,
  out: MessagingOut,
) => void;

/** Which points of groups a recall is about. A malformed one is about none. */
export function recalledPoints(payload: Uint8Array): (point: Id) => boolean {
  const asked = decode(payload)?.value;
  if (!v.is(range, asked)) return () => false;
  return point => inOpenClosed(point, asked.from, asked.to);
}

/**
 * Recovers the memberships of a range that this peer has taken over. Its former keeper may have gone without handing
 * them over, and so may the keepers of the groups' other points. Only the members then know of them.
 */
export class Recall {
  readonly #ring: RingState;
  readonly #askAll: AskAll;
  /** Until then, some members may not have renewed their memberships here. */
  #sureMs = -Infinity;
  /** The callers that wait for the question that is under way; null if there is none for the present range. */
  #waiting: (() => void)[] | null = null;

  constructor(ring: RingState, askAll: AskAll) {
    this.#ring = ring;
    this.#askAll = askAll;
  }

  isUnsure(nowMs: number): boolean {
    return nowMs < this.#sureMs;
  }

  /** The range has grown. By `sureMs`, all its members have renewed their memberships unasked. */
  doubt(sureMs: number): void {
    this.#sureMs = sureMs;
    this.#waiting = null;
  }

  /** Calls back when the members have renewed their memberships here, as far as they can be reached. */
  run(onDone: () => void, out: MessagingOut): void {
    if (!this.isUnsure(out.now)) return onDone();
    if (this.#waiting) return void this.#waiting.push(onDone);

    const waiting = [onDone];
    this.#waiting = waiting;
    out.count('group.recalled');

    const onResult: OnResult = result => {
      if (this.#waiting === waiting) {
        this.#waiting = null;
        const hasReachedAll = result.type === 'spread' && result.unreached.length === 0;
        if (hasReachedAll && !result.failures?.some(({ reason }) => reason === 'late')) {
          this.#sureMs = -Infinity;
        }
      }
      for (const callback of waiting) callback();
    };
    const { pred, self } = this.#ring;
    this.#askAll(encode({ from: pred.position, to: self.position }), RECALL_MS, onResult, out);
  }
}
