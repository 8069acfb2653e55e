import { hasBit } from '../rows.ts';
import { Fifo } from '../support/fifo.ts';
import { newItem, type HeldSegment, type Item } from './item.ts';

/** Senders that take turns message by message. Each one keeps a partly handled segment in the head. */
const TURN_COUNT_MAX = 32;

type Sender = {
  readonly name: string;
  /** Its segments that have messages left to take. */
  readonly segments: Fifo<HeldSegment>;
  /** The next message of the first of them. */
  index: number;
};

/**
 * Decides which stored message is taken next.
 *
 * 1. The messages of one key, and those of one sender, are taken in the order in which their segments were added.
 * 2. Senders take turns, so that a long backlog of one does not delay the others. A sender whose next message must
 *    wait for another sender's gives its turn to that sender.
 */
export class Rotation {
  readonly #onTaken: (segment: HeldSegment) => void;
  readonly #senders = new Map<string, Sender>();
  /** The senders whose turn it is, and the others. */
  readonly #inTurn = new Fifo<Sender>();
  readonly #queued = new Fifo<Sender>();
  /** For each key, the sender of each of its messages. */
  readonly #keys = new Map<string, Fifo<Sender>>();
  #segmentCount = 0;

  /** `onTaken` is called when a segment has no message left. */
  constructor(onTaken: (segment: HeldSegment) => void) {
    this.#onTaken = onTaken;
  }

  get isEmpty(): boolean {
    return this.#segmentCount === 0;
  }

  add(segment: HeldSegment): void {
    const name = segment.sender;
    const sender = this.#senders.get(name) ?? { name, segments: new Fifo(), index: 0 };
    if (!this.#senders.has(name)) this.#queued.push(sender);
    this.#senders.set(name, sender);
    sender.segments.push(segment);
    this.#segmentCount += 1;
    segment.messages.forEach(({ key }, index) => {
      if (key === undefined || hasBit(segment.takenBefore, index)) return;
      const line = this.#keys.get(key) ?? new Fifo();
      this.#keys.set(key, line);
      line.push(sender);
    });
  }

  /** Takes the next message; null if there is none. */
  next(): Item | null {
    for (;;) {
      const entering = this.#inTurn.size < TURN_COUNT_MAX ? this.#queued.shift() : undefined;
      if (entering) this.#inTurn.push(entering);
      const turn = this.#inTurn.shift();
      if (!turn) return null;
      const item = this.#takeFrom(this.#firstBefore(turn));
      if (turn.segments.size === 0) this.#senders.delete(turn.name);
      else (turn.index > 0 ? this.#inTurn : this.#queued).push(turn);
      if (item) return item;
    }
  }

  /** The sender that must go on before this one can. Each step leads to an older segment, so the search ends. */
  #firstBefore(turn: Sender): Sender {
    for (let sender = turn; ;) {
      const segment = sender.segments.at(0);
      const key = segment?.messages[sender.index]?.key;
      if (key === undefined || hasBit(segment?.takenBefore, sender.index)) return sender;
      const first = this.#keys.get(key)?.at(0) ?? sender;
      if (first === sender) return sender;
      sender = first;
    }
  }

  /** Null if the sender has no message left, or an earlier consumer has taken its next one. */
  #takeFrom(sender: Sender): Item | null {
    const segment = sender.segments.at(0);
    if (!segment) return null;
    const index = sender.index++;
    if (sender.index >= segment.messages.length) {
      sender.segments.shift();
      sender.index = 0;
      this.#segmentCount -= 1;
      this.#onTaken(segment);
    }
    const message = segment.messages[index];
    if (!message || hasBit(segment.takenBefore, index)) return null;
    if (message.key !== undefined) {
      const line = this.#keys.get(message.key);
      line?.shift();
      if (line?.size === 0) this.#keys.delete(message.key);
    }
    const id = message.id ?? `${segment.session}-${segment.number}-${index}`;
    return newItem({ ...message, id }, { segment, index });
  }
}
