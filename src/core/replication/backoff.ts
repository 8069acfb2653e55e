import { remember, type PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { ReplicaOut, ReplicaRouter } from './replica-contract.ts';
import { holdingReplicas, type SlotTable } from './views/slot-table.ts';

/** A slot is paused once roll calls have found it blocked for this long. Shorter failures are retried at full speed. */
const GRACE_MS = 5_000;

/** The first and the longest interval between roll calls for paused slots. It doubles each time. */
const INTERVAL_MS = 8_000;
const INTERVAL_MS_MAX = 30_000;

/** The minimum interval between notices of one peer. It is below `GRACE_MS`, so no receiver has paused again by then. */
const NOTICE_MS = 2_000;

/** The number of notices that are remembered, so that each goes around the ring only once. */
const NOTICE_COUNT_MAX = 64;

/** A slot that a roll call has found blocked. */
export type BlockedSlot = {
  readonly slot: number;
  /** The owners that it waits for. Each was asked, and has not answered. */
  readonly peers: readonly PeerId[];
};

type Parts = {
  readonly ring: RingState;
  readonly slots: SlotTable;
  readonly router: Pick<ReplicaRouter, 'send'>;
};

type Wait = {
  /** The slot's epoch and this peer's cells with data, when the wait began: see `#stateOf`. */
  state: string;
  sinceMs: number;
};

/**
 * Keeps a peer quiet while slots wait for absent owners. Reads, observers, view changes, takeovers and copies each
 * repeat their own requests within a second or so. That is right for a lost message. But none of them can succeed
 * without a majority, and together they would send ten times as much as a working peer, for as long as the wait lasts.
 *
 * So one probe asks for all of them: the roll call of `Absences`. A slot that roll calls have found blocked for
 * `GRACE_MS` is **paused**, and the owners that it waits for are **absent**. Roll calls then become rare, and the other
 * modules ask this class before they repeat a request:
 *
 * | Question     | For                                                   | Effect                       |
 * | ------------ | ----------------------------------------------------- | ---------------------------- |
 * | `isPaused`   | requests that need a majority, and look-ups of views  | not repeated                 |
 * | `isAbsent`   | requests to one owner                                 | not repeated                 |
 * | `isTooEarly` | requests to which the present peers may have news     | repeated once per roll call  |
 *
 * All pauses end at once when an absent owner is heard, when a blocked slot gets a new view or more data, when an owner
 * says goodbye, and when rings merge. Most peers have no link to a returning owner, so the peer that notices sends
 * `lineage.resume` around the ring. If that is lost, the next roll call ends the pauses.
 *
 * Invariant: a pause only delays requests. It never stands in for an answer, or for the lack of one. A caller that draws
 * a conclusion from silence, or from finding no newer view, sends its request whatever this class says. For that reason
 * `ViewFinder.find` and `RollCall` never leave out a request, and a continuation ends all pauses before it starts.
 */
export class Backoff {
  readonly #parts: Parts;
  readonly #onResume: (out: ReplicaOut) => void;
  /** The slots that the last roll call has found blocked. */
  #waits = new Map<number, Wait>();
  /** The owners that these slots wait for. */
  #missing = new Set<PeerId>();
  readonly #paused = new Set<number>();
  readonly #absent = new Set<PeerId>();
  /** Whether the last roll call has reached no peer at all. */
  #isCutOff = false;
  #rollCallMs = -Infinity;
  #intervalMs = 0;
  #nextRollCallMs = 0;
  #noticeMs = -Infinity;
  readonly #notices = new Map<string, true>();

  /** `onResume`: pauses have ended, so the modules should repeat their requests now. */
  constructor(parts: Parts, onResume: (out: ReplicaOut) => void) {
    this.#parts = parts;
    this.#onResume = onResume;
  }

  /** Whether any slot is paused. */
  get isActive(): boolean {
    return this.#paused.size > 0;
  }

  /** No roll call for paused slots should start before this time. */
  get nextRollCallMs(): number {
    return this.#nextRollCallMs;
  }

  /** Whether the next roll call is due for another reason than the end of its interval. */
  get isHurried(): boolean {
    return this.#nextRollCallMs === 0;
  }

  isPaused(slot: number): boolean {
    return this.#paused.has(slot);
  }

  /** Whether a paused slot waits for this owner. */
  isAbsent(peer: PeerId): boolean {
    return this.#absent.has(peer);
  }

  /**
   * Whether a request that was last sent at `sentMs` must wait for the next roll call, because one of its slots is
   * paused. Without `slots`, the request concerns all slots.
   */
  isTooEarly(sentMs: number, slots?: readonly number[]): boolean {
    const isAnyPaused = slots ? slots.some(slot => this.#paused.has(slot)) : this.isActive;
    return isAnyPaused && sentMs >= this.#rollCallMs;
  }

  /** A roll call has ended. Only this pauses a slot. */
  onRollCall(blocked: readonly BlockedSlot[], isCutOff: boolean, out: ReplicaOut): void {
    const waits = new Map<number, Wait>();
    for (const { slot } of blocked) {
      const wait = this.#waits.get(slot) ?? { state: this.#stateOf(slot), sinceMs: out.now };
      waits.set(slot, wait);
    }
    const missing = new Set(blocked.flatMap(({ peers }) => peers));

    const isAnyFreed = [...this.#paused].some(slot => !waits.has(slot));
    const isAnyBack = [...this.#absent].some(peer => !missing.has(peer));
    if (isAnyFreed || isAnyBack) this.resumeRing(out);

    this.#waits = waits;
    this.#missing = missing;
    this.#isCutOff = isCutOff;
    this.#rollCallMs = out.now;

    for (const { slot, peers } of blocked) {
      const sinceMs = waits.get(slot)?.sinceMs ?? out.now;
      if (out.now - sinceMs < GRACE_MS) continue;

      this.#paused.add(slot);
      for (const peer of peers) this.#absent.add(peer);
    }
    if (!this.isActive) return;

    this.#intervalMs = Math.min(Math.max(INTERVAL_MS, 2 * this.#intervalMs), INTERVAL_MS_MAX);
    this.#nextRollCallMs = out.now + this.#intervalMs;
  }

  /** Allows the next roll call now, without ending a pause: for example, a peer has come that may know newer views. */
  hurry(): void {
    this.#nextRollCallMs = 0;
  }

  /** There is a new link to the peer, or a message from it. */
  onHeard(peer: PeerId, out: ReplicaOut): void {
    if (this.#missing.delete(peer)) this.resumeRing(out);
    else if (this.#isCutOff && peer !== this.#parts.ring.self.peer) this.resume(out);
  }

  /** Views, cell states or promises of these slots have changed. A promise alone is no progress. */
  onSlotsChanged(slots: readonly number[], out: ReplicaOut): void {
    let isAnyChanged = false;
    let isAnyOwn = false;
    for (const slot of slots) {
      const wait = this.#waits.get(slot);
      if (!wait) continue;

      const state = this.#stateOf(slot);
      if (state === wait.state) continue;

      wait.state = state;
      isAnyChanged = true;
      isAnyOwn ||= (this.#parts.slots.get(slot)?.cells.size ?? 0) > 0;
    }

    // Only owners tell the ring. Any other peer may just have caught up with a view that is blocked, too.
    if (isAnyOwn) this.resumeRing(out);
    else if (isAnyChanged) this.resume(out);
  }

  /** Another peer has sent `lineage.resume`. */
  onNotice(id: string, out: ReplicaOut): void {
    if (this.#notices.has(id)) return;
    remember(this.#notices, id, true, NOTICE_COUNT_MAX);

    this.#tellSuccessors(id, out);
    this.resume(out);
  }

  /** Ends the pauses of this peer. Slots that stay blocked are paused again after `GRACE_MS`. */
  resume(out: ReplicaOut): void {
    const wasActive = this.isActive;

    for (const wait of this.#waits.values()) wait.sinceMs = out.now;
    this.#paused.clear();
    this.#absent.clear();
    this.#isCutOff = false;
    this.#intervalMs = 0;
    this.#nextRollCallMs = 0;

    if (wasActive) this.#onResume(out);
  }

  /** Ends the pauses of all peers of the ring. */
  resumeRing(out: ReplicaOut): void {
    this.#tellSuccessors(`${this.#parts.ring.self.peer} ${Math.floor(out.now)}`, out);
    this.resume(out);
  }

  /** All peers learn of blocked slots from `lineage.blocked`, so the same peers can pass the notice on. */
  #tellSuccessors(id: string, out: ReplicaOut): void {
    if (this.#waits.size === 0 || out.now - this.#noticeMs < NOTICE_MS) return;
    this.#noticeMs = out.now;
    remember(this.#notices, id, true, NOTICE_COUNT_MAX);

    const { ring, router } = this.#parts;
    for (const { peer, position } of ring.successors) {
      router.send(position, { type: 'lineage.resume', notice: id }, peer);
    }
  }

  /** Differs once the slot has another view, or another cell of this peer has its data. */
  #stateOf(slot: number): string {
    const known = this.#parts.slots.get(slot);
    return known ? `${known.view.epoch} ${holdingReplicas(known).length}` : '';
  }
}
