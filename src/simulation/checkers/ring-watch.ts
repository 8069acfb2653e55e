import { inOpenClosed, inOpenOpen, type Id } from '../../core/kernel/identifier.ts';
import { countLeading, isSamePeer, type PeerRef } from '../../core/kernel/machine.ts';
import type { RingState } from '../../core/ring/ring-state.ts';
import { cycleFault, liveSuccessorOf, type StateOf } from './cycle.ts';
import type { SimulatedPeer, Simulation } from '../world/simulation.ts';

/** A violation of an invariant. */
export type Violation = {
  /** The check that found it; shrinking searches for the same one. */
  readonly check:
    | 'claims'
    | 'successor'
    | 'cycle'
    | 'healing'
    | 'fingers'
    | 'lookup'
    | 'broadcast'
    | 'register'
    | 'transactions'
    | 'replicas'
    | 'view'
    | 'cell'
    | 'promise'
    | 'durable'
    | 'load'
    | 'exception';
  readonly atMs: number;
  readonly text: string;
};

/** Whether both are the same run at the same position; often they are the same object. */
function isSameRef(a: PeerRef, b: PeerRef): boolean {
  return a === b || (isSamePeer(a, b) && a.position === b.position);
}

/** The range that a peer claimed; null for none. */
type Claim = { readonly from: Id; readonly to: Id } | null;

/** The last observed ring state of a peer, compared after each of its steps. */
type Seen = {
  pred: RingState['pred'];
  succ: RingState['succ'];
  self: RingState['self'];
  standing: RingState['standing'];
  /** Former claims, latest last. */
  readonly claims: { readonly sinceMs: number; readonly claim: Claim }[];
};

/** Number of claims remembered per peer: enough for queries about the last minute. */
const CLAIM_COUNT_MAX = 32;

/** Up to this size the whole ring is followed at every change; above it only at some changes. */
const CYCLE_SIZE_MAX = 128;

/** Maximum number of violations kept. */
const VIOLATION_COUNT_MAX = 50;

/**
 * Checks the ring after every step of every peer. The cost depends on how often ring states change, not on the number
 * of steps. Invariants:
 *
 * 1. `claims`: while peers only join, no two members' ranges overlap at any instant, whatever the order of messages.
 *    (The relaxed ring's theorem: a range is cut before the new owner learns of its part.) Exact at every size. Once
 *    a peer is suspected, leaves or returns, overlaps are possible, and are counted.
 * 2. `successor`: a member's successor has had a place on the same ring in its known incarnation. Always; an
 *    incarnation that is over cannot be checked.
 * 3. `cycle`: while peers only join, following successors leads from every member into one cycle that winds around
 *    the circle once. At every change up to 128 peers; above that, at one change in `cycleStride`. After the first
 *    fault, departed peers are skipped, as if all others had noticed, and changes without a single cycle are counted:
 *    `cycleGaps`. With partitions there is more than one cycle until the rings are merged. After the faults all of
 *    this must hold again (`overlayFaults`).
 *
 * Ranges overlap exactly if some member claims the position of the member before it. So it is enough to track those
 * members, and to check two of them when one changes.
 */
export class RingWatch {
  readonly violations: Violation[] = [];
  violationCount = 0;
  /** Number of changes of ring states after which two peers claimed the same identifier, without a partition. */
  overlaps = 0;
  /** The same while the network was partitioned, and after that until the claims were disjoint again. */
  overlapsApart = 0;
  changeCount = 0;
  /** Number of checked changes after which there was no single cycle: after the first fault, without a partition. */
  cycleGaps = 0;
  /** Number of changes checked for that. */
  cycleLooks = 0;
  readonly #sim: Simulation;
  readonly #seen = new Map<SimulatedPeer, Seen>();
  /** Members in order of position. */
  readonly #order: SimulatedPeer[] = [];
  /** Members that claim the position of the member before them. */
  readonly #overlapping = new Set<SimulatedPeer>();
  #overlapMs = 0;
  #overlapSinceMs: number | null = null;
  #onlyJoinsUntilMs = Infinity;
  #isApart = false;

  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.onStep.push(host => this.#onStep(host));
    sim.onDown.push(host => {
      this.#onFault();
      this.#onStep(host);
    });
    sim.onLinkFailed.push(() => this.#onFault());
    sim.onEvent.push((_, { type }) => {
      if (type === 'detector.suspect' || type === 'ring.isolated') this.#onFault();
    });
  }

  /** One in this many changes is checked for `cycle`. */
  get cycleStride(): number {
    return Math.max(1, Math.ceil(this.#order.length / CYCLE_SIZE_MAX) ** 2);
  }

  /**
   * Whether no peer has been suspected, lost or gone so far: then the theorem holds. (Unused links are closed all the
   * time.)
   */
  get hasOnlyJoins(): boolean {
    return this.#onlyJoinsUntilMs === Infinity;
  }

  /** How long that was the case, in milliseconds: until now, or until the first fault. */
  get onlyJoinsMs(): number {
    return Math.min(this.#onlyJoinsUntilMs, this.#sim.nowMs);
  }

  /** Whether two members claim the same identifier now. */
  get isOverlapping(): boolean {
    return this.#overlapping.size > 0;
  }

  /** How long two members claimed the same identifier, in milliseconds, without the time of partitions. */
  get overlapMs(): number {
    const isNow = this.#overlapSinceMs !== null && !this.#isApart;
    return this.#overlapMs + (isNow ? this.#sim.nowMs - (this.#overlapSinceMs ?? 0) : 0);
  }

  /** Whether the peer claimed `id` at some moment since `sinceMs`. */
  didClaim(host: SimulatedPeer, id: Id, sinceMs: number): boolean {
    const claims = this.#seen.get(host)?.claims ?? [];
    for (let i = claims.length - 1; i >= 0; i--) {
      const entry = claims[i];
      if (entry?.claim && inOpenClosed(id, entry.claim.from, entry.claim.to)) return true;
      if (!entry || entry.sinceMs <= sinceMs) return false;
    }
    return claims.length >= CLAIM_COUNT_MAX; // Earlier claims are forgotten.
  }

  report(violation: Omit<Violation, 'atMs'>): void {
    this.violationCount += 1;
    if (this.violations.length < VIOLATION_COUNT_MAX) {
      this.violations.push({ ...violation, atMs: this.#sim.nowMs });
    }
  }

  #onFault(): void {
    this.#onlyJoinsUntilMs = Math.min(this.#onlyJoinsUntilMs, this.#sim.nowMs);
  }

  #onStep(host: SimulatedPeer): void {
    const state = host.peer?.ring.state;
    const seen = this.#seen.get(host);
    const isSame =
      seen &&
      state &&
      isSameRef(seen.pred, state.pred) &&
      isSameRef(seen.succ, state.succ) &&
      isSameRef(seen.self, state.self) &&
      seen.standing === state.standing;
    if (isSame || (!seen && (!state || state.standing === 'idle'))) return;
    this.#onChange(host, state ?? null, seen ?? this.#begin(host));
  }

  #begin(host: SimulatedPeer): Seen {
    const self = { peer: host.id, incarnation: 0, position: 0 as Id };
    const seen: Seen = { pred: self, succ: self, self, standing: 'idle', claims: [] };
    this.#seen.set(host, seen);
    return seen;
  }

  #onChange(host: SimulatedPeer, state: RingState | null, seen: Seen): void {
    this.changeCount += 1;
    const wasMember = seen.standing === 'member';
    const isMember = state?.standing === 'member';
    const hasMoved = state !== null && seen.self.position !== state.self.position;
    if (wasMember && (!isMember || hasMoved)) this.#takeOut(host, seen.self.position);
    const hadSucc = seen.succ;
    seen.standing = state?.standing ?? 'gone';
    if (state) {
      seen.pred = state.pred;
      seen.succ = state.succ;
      seen.self = state.self;
    }
    const claim = isMember ? { from: seen.pred.position, to: seen.self.position } : null;
    seen.claims.push({ sinceMs: this.#sim.nowMs, claim });
    if (seen.claims.length > CLAIM_COUNT_MAX) seen.claims.shift();
    if (isMember && (!wasMember || hasMoved)) this.#putIn(host, seen.self.position);
    if (isMember) this.#judge(this.#indexOf(seen.self.position, host));
    this.#account(host);
    if (isMember && !isSameRef(hadSucc, seen.succ)) this.#checkSuccessor(host, state);
    if (this.changeCount % this.cycleStride === 0) this.#checkCycle();
  }

  /** Checks whether the member at `index` claims the position of the one before it. */
  #judge(index: number): void {
    const host = this.#order.at(index % this.#order.length);
    const before = this.#order.at(index - 1);
    if (!host) return;
    const seen = this.#seen.get(host);
    const position = before && this.#seen.get(before)?.self.position;
    const isOverlapping =
      seen !== undefined &&
      position !== undefined &&
      before !== host &&
      (inOpenOpen(position, seen.pred.position, seen.self.position) ||
        position === seen.self.position);
    if (isOverlapping) this.#overlapping.add(host);
    else this.#overlapping.delete(host);
  }

  #account(host: SimulatedPeer): void {
    const { nowMs } = this.#sim;
    if (!this.#sim.isWhole) this.#isApart = true;
    if (this.#overlapSinceMs !== null) {
      if (!this.#isApart) this.#overlapMs += nowMs - this.#overlapSinceMs;
      this.#overlapSinceMs = null;
    }
    if (this.#overlapping.size === 0) {
      if (this.#sim.isWhole) this.#isApart = false;
      return;
    }
    this.#overlapSinceMs = nowMs;
    if (this.#isApart) {
      this.overlapsApart += 1;
      return;
    }
    this.overlaps += 1;
    if (!this.hasOnlyJoins) return;
    const others = [...this.#overlapping].map(({ id }) => id).join(', ');
    this.report({
      check: 'claims',
      text: `after a step of ${host.id} two peers claim the same: ${others} and the one before`,
    });
  }

  #checkSuccessor(host: SimulatedPeer, { succ, terms, predList }: RingState): void {
    const other = this.#sim.hosts.get(succ.peer);
    if (!other) {
      this.report({ check: 'successor', text: `${host.id} follows ${succ.peer}, which never was` });
      return;
    }
    const theirs = other.peer?.ring.state;
    if (!theirs || theirs.self.incarnation !== succ.incarnation) return; // That incarnation is over.
    const isPlaced = theirs.standing !== 'idle' && theirs.standing !== 'joining';
    const isSameRing = theirs.terms?.founder === terms?.founder;
    if (isPlaced && isSameRing) return;
    // This peer has given it a place, and the answer is on its way.
    if (theirs.standing === 'joining' && predList.has(succ.peer)) return;
    const standing = `${theirs.standing}, founder ${theirs.terms?.founder ?? 'none'}`;
    this.report({ check: 'successor', text: `${host.id} follows ${succ.peer} (${standing})` });
  }

  #checkCycle(): void {
    if (this.#isApart) return;
    const stateOf: StateOf = id => this.#sim.hosts.get(id)?.peer?.ring.state ?? null;
    if (this.hasOnlyJoins) {
      const fault = cycleFault(this.#order, stateOf);
      if (fault) this.report({ check: 'cycle', text: fault });
      return;
    }
    this.cycleLooks += 1;
    if (cycleFault(this.#order, stateOf, liveSuccessorOf(stateOf))) this.cycleGaps += 1;
  }

  #putIn(host: SimulatedPeer, position: Id): void {
    const index = this.#firstAt(position);
    this.#order.splice(index, 0, host);
    this.#judge(index);
    this.#judge(index + 1);
  }

  #takeOut(host: SimulatedPeer, position: Id): void {
    const index = this.#indexOf(position, host);
    this.#order.splice(index, 1);
    this.#overlapping.delete(host);
    if (this.#order.length > 0) this.#judge(index);
  }

  #indexOf(position: Id, host: SimulatedPeer): number {
    let index = this.#firstAt(position);
    while (this.#order[index] !== host) index += 1; // Other members may have the same position.
    return index;
  }

  /** The first index whose member stands at or after `position`. */
  #firstAt(position: Id): number {
    const positionOf = (host: SimulatedPeer) => this.#seen.get(host)?.self.position ?? Infinity;
    return countLeading(this.#order, host => positionOf(host) < position);
  }
}
