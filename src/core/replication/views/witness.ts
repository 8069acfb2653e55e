import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { LISTED_COUNT_MAX, type WitnessPorts } from './witness-message.ts';

/** A holder that no tab has run for this long is replaced, so the other owners need its last words. */
const RELEASE_MS = 10_000;

/** What this run has told about one holder. */
type Testimony = {
  /** The holder's latest run that it has vouched for; 0 if none. */
  vouched: number;
  isReleased: boolean;
  /** When it releases because the holder has not returned; Infinity while the holder runs. */
  dueMs: number;
};

/**
 * The part of a host's sibling. A closing tab cannot know whether the other tabs of its browser are closing too, so they
 * decide what becomes of its last words: a witness that stays can vouch for the holder's next run, and one that closes
 * releases the words. See `StoredConfirmations`.
 *
 * Invariants: 1. it never vouches after its release; 2. its release excludes the runs before one that it has vouched for.
 */
export class Witness {
  readonly #parts: ReplicaParts;
  readonly #ports: WitnessPorts;
  readonly #testimonies = new Map<PeerId, Testimony>();
  /** The last offer and its receiver, as text. */
  #offered = '';

  constructor(parts: ReplicaParts, ports: WitnessPorts) {
    this.#parts = parts;
    this.#ports = ports;
  }

  /** Sends the offer and the releases that are due. Returns whether it waits for a holder to return. */
  advance(nowMs: number): boolean {
    this.#offer();
    let isWaiting = false;
    for (const [holder, testimony] of this.#testimonies) {
      if (testimony.dueMs <= nowMs) this.#release(holder, testimony);
      isWaiting ||= testimony.dueMs < Infinity;
    }
    return isWaiting;
  }

  onLinkUp(peer: PeerId, out: ReplicaOut): void {
    const testimony = this.#testimonies.get(peer);
    if (testimony) {
      testimony.dueMs = Infinity;
      this.#offered = '';
    }
    if (this.#ports.host()) this.#parts.wake(out);
  }

  /** The peer's run is over for certain. */
  onEnded(peer: PeerId, nowMs: number): void {
    const testimony = this.#testimonies.get(peer);
    if (testimony) testimony.dueMs = nowMs + RELEASE_MS;
  }

  onAsk(holder: PeerId, run: number): void {
    const testimony = this.#testimonies.get(holder);
    if (!testimony || testimony.isReleased) return;
    testimony.vouched = Math.max(testimony.vouched, run);
    const { incarnation } = this.#parts.ring.self;
    this.#ports.send(holder, { type: 'witness.vouch', incarnation, to: run });
  }

  /** This run is about to say goodbye. */
  releaseAll(): void {
    for (const [holder, testimony] of this.#testimonies) this.#release(holder, testimony);
  }

  #release(holder: PeerId, testimony: Testimony): void {
    testimony.isReleased = true;
    testimony.dueMs = Infinity;
    const { incarnation } = this.#parts.ring.self;
    const from = testimony.vouched;
    for (const peer of this.#ports.links().keys()) {
      if (peer === holder) continue;
      this.#ports.send(peer, { type: 'witness.release', incarnation, holder, from });
    }
  }

  #offer(): void {
    const host = this.#ports.host();
    if (!host) return;
    const testimony = this.#testimonies.get(host.peer) ?? {
      vouched: 0,
      isReleased: false,
      dueMs: Infinity,
    };
    this.#testimonies.set(host.peer, testimony);
    const peers = [...this.#ports.links().keys()].sort().slice(0, LISTED_COUNT_MAX);
    const offered = [host.peer, host.incarnation, ...peers].join();
    if (testimony.isReleased || offered === this.#offered) return;
    this.#offered = offered;
    const { incarnation } = this.#parts.ring.self;
    this.#ports.send(host.peer, { type: 'witness.offer', incarnation, peers });
  }
}
