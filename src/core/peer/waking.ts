import type { ReplicaKeeper } from '../replication/replica-keeper.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { PeerResult } from './contract.ts';
import type { PeerOutbox } from './outbox.ts';

/** This long after a sleep, the failure detector has judged every link. */
const JUDGED_MS = 10_000;

/** A write whose turn has come. Exactly one of its two functions is called, unless it is withdrawn. */
export type HeldWrite = {
  readonly call: number;
  readonly keys: readonly string[];
  readonly timeoutMs: number;
  begin(): void;
  refuse(result: PeerResult): void;
};

/** A held write, and the slots that it waits for. */
type Held = { readonly write: HeldWrite; readonly slots: Set<number> };

/**
 * Holds the writes of a tab that has slept, until it knows that the owners of their keys can be reached.
 *
 * After a sleep, links may look open and be dead, and the peer often has to restart. A write that has begun by then has
 * an unknown outcome. So the first write to each slot waits for a read of a majority, which locks nothing. If the peer
 * restarts meanwhile, its next run carries the write out.
 *
 * Invariants:
 *
 * 1. A held write has had no effect, so its failure is certain.
 * 2. Writes of one slot begin in the order in which they were held.
 */
export class Waking {
  readonly #out: PeerOutbox;
  /** When the tab woke up; null while its links are trusted. */
  #wokeMs: number | null = null;
  /** The slots of which a majority has answered since then. */
  readonly #reached = new Set<number>();
  /** By call, oldest first. */
  readonly #held = new Map<number, Held>();

  constructor(out: PeerOutbox) {
    this.#out = out;
  }

  get heldCount(): number {
    return this.#held.size;
  }

  isHeld(call: number): boolean {
    return this.#held.has(call);
  }

  withdraw(call: number): boolean {
    return this.#held.delete(call);
  }

  onWoken(): void {
    this.#wokeMs = this.#out.now;
    this.#reached.clear();
  }

  /** Whether writes must pass `admit`. A peer without a ring of others may restart however late it finds them. */
  isUnsure({ standing, isAlone }: RingState): boolean {
    if (this.#wokeMs === null) return false;

    const isJudged = this.#out.now - this.#wokeMs >= JUDGED_MS;
    if (isJudged && standing === 'member' && !isAlone && this.#held.size === 0) this.#wokeMs = null;
    return this.#wokeMs !== null;
  }

  /** Begins the write now, or once its slots are reached. `onReleased` follows each set of writes that begin later. */
  admit(write: HeldWrite, keeper: ReplicaKeeper, onReleased: () => void): void {
    const { placement, register } = keeper;
    const keyOfSlot = new Map(write.keys.map(key => [placement.slotOf(key), key]));
    for (const slot of this.#reached) keyOfSlot.delete(slot);
    if (keyOfSlot.size === 0) return write.begin();

    this.#held.set(write.call, { write, slots: new Set(keyOfSlot.keys()) });
    for (const [slot, key] of keyOfSlot) {
      register.check(
        key,
        write.timeoutMs,
        (found, answerCount) => {
          if (found) return this.#onReached(slot, onReleased);

          const isAwaited = this.#held.get(write.call)?.slots.has(slot) ?? false;
          if (!isAwaited) return;

          this.#held.delete(write.call);
          write.refuse({ type: 'noMajority', answerCount, neededCount: placement.majority });
        },
        this.#out,
      );
    }
  }

  #onReached(slot: number, onReleased: () => void): void {
    if (this.#reached.has(slot)) return;
    this.#reached.add(slot);

    for (const [call, { write, slots }] of this.#held) {
      slots.delete(slot);
      if (slots.size > 0) continue;

      this.#held.delete(call);
      write.begin();
    }
    onReleased();
  }
}
