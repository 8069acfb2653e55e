import { remember, type PeerId, type PeerRef } from '../kernel/machine.ts';
import type { RingOut } from './ring-contract.ts';

export type ProbeConfig = {
  /** The pause before the first probe of a lost peer; it grows by half from probe to probe. */
  readonly probeMs: number;
  /** The longest pause between probes. */
  readonly probeMsMax: number;
};

/** A lost peer: it may be dead, or on the other side of a partition with a ring of its own. */
export type PassivePeer = { readonly ref: PeerRef; readonly sinceMs: number };

type Passive = {
  readonly ref: PeerRef;
  readonly sinceMs: number;
  /** Searched for at the application's request, whatever the settings. */
  readonly isWanted: boolean;
  probeCount: number;
  dueMs: number;
};

/** Maximum number of lost peers remembered; the one lost first is forgotten first. */
const PASSIVE_COUNT_MAX = 64;

/** Number of lost peers that are probed at a time. */
const PROBE_COUNT = 2;

/** Delay of the due peers that were not probed in a round: they are no more urgent than the others. */
const ROUND_MS = 1_000;

/**
 * A found peer is remembered for this long: where a network is half broken, links open and end at once. It must
 * exceed the time for which the silence of a dead link goes unnoticed.
 */
const TRIAL_MS = 30_000;

/**
 * Peers that were lost without a goodbye, and when to probe each of them again.
 *
 * Invariant: a peer is forgotten only when it is gone for certain, has been back for `TRIAL_MS`, or too many
 * others were lost since.
 */
export class PassiveList {
  readonly #config: ProbeConfig;
  readonly #lost = new Map<PeerId, Passive>();
  /** Peers that were found again, and when. */
  readonly #found = new Map<PeerId, { readonly passive: Passive; readonly foundMs: number }>();

  constructor(config: ProbeConfig) {
    this.#config = config;
  }

  /** The lost peers, the longest lost first. */
  get peers(): readonly PassivePeer[] {
    return [...this.#lost.values()].map(({ ref, sinceMs }) => ({ ref, sinceMs }));
  }

  add(ref: PeerRef, { isWanted }: Pick<Passive, 'isWanted'>, out: RingOut): void {
    const known = this.#lost.get(ref.peer);
    if (known && !isWanted && known.ref.incarnation >= ref.incarnation) return;
    this.#found.delete(ref.peer);
    this.#put({ ref, isWanted: isWanted || (known?.isWanted ?? false), probeCount: 0 }, out);
  }

  /** The link to `peer` has ended, or is silent: true if it had been found only shortly before. */
  loseAgain(peer: PeerId, incarnation: number, out: RingOut): boolean {
    const found = this.#found.get(peer);
    if (!found || found.passive.ref.incarnation !== incarnation) return false;
    this.#found.delete(peer);
    if (out.now - found.foundMs > TRIAL_MS) return false;
    // A peer that comes and goes is still the same loss: it must not be probed ever more often.
    this.#put(found.passive, out);
    return true;
  }

  /** This run of the peer is over for certain. */
  forget(peer: PeerId, incarnation: number): void {
    if ((this.#lost.get(peer)?.ref.incarnation ?? Infinity) <= incarnation) this.#lost.delete(peer);
    const found = this.#found.get(peer)?.passive;
    if (found && found.ref.incarnation <= incarnation) this.#found.delete(peer);
  }

  /** The peer is back: returns what was known of it, if it was lost. */
  find(peer: PeerId, nowMs: number): Pick<Passive, 'ref' | 'isWanted'> | null {
    const passive = this.#lost.get(peer);
    if (!passive) return null;
    this.#lost.delete(peer);
    remember(this.#found, peer, { passive, foundMs: nowMs }, PASSIVE_COUNT_MAX);
    return passive;
  }

  /** When the next probe is due; without `isAll` only for peers that were requested. */
  nextMs(isAll: boolean): number {
    let dueMs = Infinity;
    for (const passive of this.#lost.values()) {
      if (isAll || passive.isWanted) dueMs = Math.min(dueMs, passive.dueMs);
    }
    return dueMs;
  }

  /** Takes the peers that are due now, a few at a time, and how often each has been probed. */
  takeDue(isAll: boolean, out: RingOut): readonly { ref: PeerRef; probeCount: number }[] {
    const due = [...this.#lost.values()].filter(
      passive => (isAll || passive.isWanted) && passive.dueMs <= out.now,
    );
    const chosen = due.slice(0, PROBE_COUNT);
    for (const passive of chosen) {
      passive.probeCount += 1;
      passive.dueMs = out.now + this.#pauseMs(passive.probeCount, out);
    }
    for (const passive of due.slice(PROBE_COUNT)) passive.dueMs += ROUND_MS;
    return chosen.map(({ ref, probeCount }) => ({ ref, probeCount }));
  }

  #put({ ref, isWanted, probeCount }: Omit<Passive, 'sinceMs' | 'dueMs'>, out: RingOut): void {
    const dueMs = out.now + this.#pauseMs(probeCount, out);
    const passive = { ref, isWanted, probeCount, sinceMs: out.now, dueMs };
    remember(this.#lost, ref.peer, passive, PASSIVE_COUNT_MAX);
  }

  #pauseMs(probeCount: number, out: RingOut): number {
    const { probeMs, probeMsMax } = this.#config;
    return Math.min(probeMs * 1.5 ** probeCount, probeMsMax) * (0.75 + out.random() / 2);
  }
}
