import { doubledMs } from '../../kernel/backoff.ts';
import type { PeerId } from '../../kernel/machine.ts';
import { CONFIRMATION_FIELDS } from '../../kernel/previous-release.ts';
import type { RingState } from '../../ring/ring-state.ts';
import { lineageOf } from '../lineage/lineage-tag.ts';
import type { ReplicaConfig, ReplicaOut } from '../replica-contract.ts';
import type { ReplicaRequest, ReplicaRouted } from '../replica-message.ts';
import type {
  Confirmation,
  Confirmed,
  ViewConfirm,
  ViewConfirmOk,
} from './confirmation-message.ts';
import type { LastWords } from './last-words.ts';
import type { OwnerPost } from './owner-post.ts';
import type { Cell, Placement } from './placement.ts';
import { countSlots, SlotGroups, slotsOf } from './slot-runs.ts';
import type { SlotTable } from './slot-table.ts';
import { isSameLineage, seniorOf, type Proposal } from './view.ts';

type Parts = {
  readonly ring: RingState;
  readonly slots: SlotTable;
  readonly placement: Placement;
  readonly lastWords: LastWords;
  readonly post: OwnerPost<ReplicaRequest, ReplicaRouted>;
  readonly config: ReplicaConfig;
  wake(out: ReplicaOut): void;
};

/** Marks a slot that is not confirmed. */
const NEVER = 2 ** 32 - 1;

/** Requests that are repeated on time; later ones wait for the next round of repair. */
const PROMPT_TRY_COUNT = 3;

/** How many times the pause between requests doubles, for a peer that does not confirm. */
const PAUSE_GROWTH_MAX = 8;

/** Limit of peers whose confirmations are kept without this peer having asked for them. */
const PEER_COUNT_MAX = 4_096;

/** The state of the exchange with one peer. */
type Exchange = {
  /** By slot, the first epoch for which the peer has confirmed this run; null before its first confirmation. */
  epochs: Uint32Array | null;
  /** The same in the form that is stored; null until that is needed. */
  groups: Confirmed['epochs'] | null;
  /** The peer's run that has acknowledged this peer's confirmation. */
  givenTo: number | null;
  /** Callbacks that wait for the open request; null if there is none. */
  waiting: (() => void)[] | null;
  /** Requests since the last complete answer or new link. */
  tryCount: number;
  /** No request is repeated before this time. */
  dueMs: number;
  /** Whether it was used since the last `tidy`. */
  isUsed: boolean;
};

/**
 * Keeps the two ways to change a view without a majority apart. The senior's half and the cells that remain after the
 * senior's goodbye need not overlap. So the senior may use its half only if every other owner has confirmed that it
 * has not used such a goodbye, and cannot before this run of the senior ends.
 *
 * Any owner may become the senior, so all owners of a slot confirm each other: one request for each pair of runs, for
 * all slots at once.
 *
 * Invariants: 1. a confirmation is sent only when the receiver's former goodbyes are dropped on disk (`replicaHold`);
 * 2. it covers no epoch in which its sender has promised anything; 3. it counts only for the run that it names, unless
 * `StoredConfirmations` passes it on.
 */
export class Confirmations {
  readonly #partsOf: () => Parts;
  readonly #exchanges = new Map<PeerId, Exchange>();

  /** The parts include this object, so they are passed lazily. */
  constructor(partsOf: () => Parts) {
    this.#partsOf = partsOf;
  }

  get #parts(): Parts {
    return this.#partsOf();
  }

  /** Whether this peer has any confirmation of the other one. */
  has(peer: PeerId): boolean {
    return (this.#exchanges.get(peer)?.epochs ?? null) !== null;
  }

  /** All that the peer has confirmed; null if nothing. */
  of(peer: PeerId): Confirmed | null {
    const exchange = this.#exchanges.get(peer);
    if (!exchange?.epochs) return null;
    if (!exchange.groups) {
      const groups = new SlotGroups<number>();
      for (const [slot, epoch] of exchange.epochs.entries()) {
        if (epoch !== NEVER) groups.add(String(epoch), slot, epoch);
      }
      exchange.groups = groups.map((epoch, slots) => ({ slots, epoch }));
    }
    return { epochs: exchange.groups };
  }

  /** The first epoch of the slot for which all these peers have confirmed this run; Infinity if one has not. */
  firstEpoch(slot: number, peers: readonly PeerId[]): number {
    return this.firstEpochs(peers)(slot);
  }

  /** The same for many slots that have these owners. */
  firstEpochs(peers: readonly PeerId[]): (slot: number) => number {
    const self = this.#parts.ring.self.peer;
    const others = peers.filter((peer, at) => peer !== self && peers.indexOf(peer) === at);
    const confirmed = others.map(peer => this.#exchanges.get(peer)?.epochs);

    return slot => {
      let epoch = 0;
      for (const epochs of confirmed) epoch = Math.max(epoch, epochs?.[slot] ?? NEVER);
      return epoch === NEVER ? Infinity : epoch;
    };
  }

  /** Asks the other owners of this peer's slots for missing confirmations. Returns whether a retry is due soon. */
  advance(out: ReplicaOut): boolean {
    const { slots, ring, placement } = this.#parts;
    if (!placement.hasHalf) return false;
    let isAnyDue = false;
    for (const { slots: alike, view, cellCount } of slots.alike()) {
      if (cellCount === 0 || view.isClosed) continue;
      for (const [replica, owner] of view.owners.entries()) {
        if (owner === ring.self.peer) continue;
        const epochs = this.#exchanges.get(owner)?.epochs;
        if (epochs && !epochs.includes(NEVER)) continue;

        const slot = alike.find(one => (epochs?.[one.slot] ?? NEVER) === NEVER)?.slot;
        if (slot === undefined) continue;
        const { waiting, dueMs, tryCount } = this.#exchangeWith(owner);
        if (waiting) continue;
        if (dueMs <= out.now) this.#ask(owner, placement.cell(slot, replica), out);
        else isAnyDue ||= tryCount < PROMPT_TRY_COUNT;
      }
    }
    return isAnyDue;
  }

  /** Starts exchanges with the owners that this peer is about to propose, unless they are done or have failed before. */
  introduce(slot: number, { owners, isClosed }: Proposal, out: ReplicaOut): void {
    const { ring, placement, post, lastWords } = this.#parts;
    if (!placement.hasHalf || isClosed) return;
    for (const [replica, owner] of owners.entries()) {
      if (owner === ring.self.peer || post.isSuspected(owner)) continue;

      // A proposal can leave a cell with an owner that has said goodbye. Asking it would only delay the repair.
      const run = lastWords.runOf(owner);
      if (run !== null && lastWords.hasEnded(owner, run)) continue;

      const { givenTo, tryCount, waiting } = this.#exchangeWith(owner);
      const isDone = givenTo !== null && givenTo === run;
      if (isDone || waiting || tryCount > 0) continue;
      this.#ask(owner, placement.cell(slot, replica), out);
    }
  }

  /**
   * Calls `go` when the first exchanges between this peer and the seniors of these proposals have ended, or with their
   * other owners if it is the senior itself. A newcomer that vanished once its view is accepted would otherwise block
   * the senior.
   */
  whenIntroduced(proposals: Iterable<Proposal>, go: () => void): void {
    const self = this.#parts.ring.self.peer;
    const open = new Set<(() => void)[]>();
    for (const proposal of proposals) {
      const senior = seniorOf(proposal);
      for (const peer of senior === self ? proposal.owners : [senior]) {
        const exchange = this.#exchanges.get(peer);
        if (exchange?.waiting && exchange.tryCount <= 1) open.add(exchange.waiting);
      }
    }
    let openCount = open.size;
    if (openCount === 0) return go();
    for (const waiting of open) {
      waiting.push(() => {
        openCount -= 1;
        if (openCount === 0) go();
      });
    }
  }

  /** Handles a request. The answer must wait for the disk. */
  onConfirm(request: ViewConfirm, out: ReplicaOut): ViewConfirmOk {
    const { terms, self } = this.#parts.ring;
    const { peer, incarnation, lineage, confirmation } = request;
    const answer = { type: 'view.confirmOk', incarnation: self.incarnation } as const;
    if (!terms || !isSameLineage(lineage, lineageOf(terms)) || peer === self.peer) {
      out.count('view.strangeConfirm');
      return { ...answer, confirmation: null };
    }
    const hasRoom = this.#exchanges.size < PEER_COUNT_MAX || this.#exchanges.has(peer);
    if (hasRoom) this.#note(peer, confirmation, out);
    return { ...answer, confirmation: this.#confirm(peer, incarnation, out) };
  }

  /** There is a new link to the peer: a request that has failed may succeed now. */
  onLinkUp(peer: PeerId, out: ReplicaOut): void {
    const exchange = this.#exchanges.get(peer);
    if (!exchange || exchange.waiting || exchange.tryCount === 0) return;
    exchange.tryCount = 0;
    exchange.dueMs = 0;
    this.#parts.wake(out);
  }

  /** Forgets peers that have shared no slot with this one since the last call. */
  tidy(): void {
    if (this.#exchanges.size === 0) return;
    const partners = this.#parts.slots.partners();
    for (const [peer, exchange] of this.#exchanges) {
      if (!partners.has(peer) && !exchange.isUsed && !exchange.waiting) {
        this.#exchanges.delete(peer);
      }
      exchange.isUsed = partners.has(peer);
    }
  }

  #ask(peer: PeerId, near: Cell, out: ReplicaOut): void {
    const { config } = this.#parts;
    const exchange = this.#exchangeWith(peer);
    const waiting: (() => void)[] = [];
    exchange.waiting = waiting;
    const firstMs = config.requestTimeoutMs;
    exchange.dueMs =
      out.now + doubledMs(firstMs, exchange.tryCount, firstMs * 2 ** PAUSE_GROWTH_MAX);
    exchange.tryCount += 1;
    const end = (): void => {
      exchange.waiting = null;
      for (const go of waiting) go();
      if (exchange.tryCount > 0) this.#parts.wake(out);
    };
    // The first answer names the peer's run, if that was unknown: only then can this peer confirm it.
    this.#send(peer, near, out, isOtherRun =>
      isOtherRun ? this.#send(peer, near, out, end) : end(),
    );
  }

  #send(peer: PeerId, near: Cell, out: ReplicaOut, onEnd: (isOtherRun: boolean) => void): void {
    const { ring, post, lastWords, placement, config } = this.#parts;
    if (!ring.terms) return onEnd(false);
    const run = lastWords.runOf(peer);
    const request: ViewConfirm = {
      type: 'view.confirm',
      lineage: lineageOf(ring.terms),
      peer: ring.self.peer,
      incarnation: ring.self.incarnation,
      confirmation: run === null ? null : this.#confirm(peer, run, out),
    };
    post.ask(peer, near, request, config.requestTimeoutMs, answer => {
      if (answer?.type !== 'view.confirmOk' || !answer.confirmation) return onEnd(false);
      this.#note(peer, answer.confirmation, out);
      lastWords.onMet(peer, answer.incarnation, out);
      if (answer.incarnation !== run) return onEnd(true);
      const exchange = this.#exchangeWith(peer);
      exchange.givenTo = run;
      const { epochs } = answer.confirmation;
      const slotCount = epochs.reduce((sum, { slots }) => sum + countSlots(slots), 0);
      if (slotCount === placement.slotCount) exchange.tryCount = 0;
      onEnd(false);
    });
  }

  /** This peer's confirmation of a run of another one; null if that run is known to have ended. */
  #confirm(peer: PeerId, run: number, out: ReplicaOut): Confirmation | null {
    const { slots, placement, lastWords } = this.#parts;
    lastWords.onMet(peer, run, out);
    if (lastWords.runOf(peer) !== run || lastWords.hasEnded(peer, run)) return null;
    const epochs = new SlotGroups<number>();
    for (let slot = 0; slot < placement.slotCount; slot++) {
      const latest = slots.votingEpoch(slot);
      if (latest === null) continue;
      // The promise may be part of a view change that relied on a goodbye.
      const isPromised = slots.get(slot)?.promised && slots.view(slot)?.epoch === latest;
      const epoch = isPromised ? latest + 1 : latest;
      epochs.add(String(epoch), slot, epoch);
    }
    return {
      to: run,
      epochs: epochs.map((epoch, runs) => ({ slots: runs, epoch })),
      ...CONFIRMATION_FIELDS,
    };
  }

  #note(peer: PeerId, confirmation: Confirmation | null, out: ReplicaOut): void {
    const { ring } = this.#parts;
    if (confirmation?.to !== ring.self.incarnation) return;
    this.add(peer, confirmation, out);
  }

  /** Records a confirmation that is valid for this run. */
  add(peer: PeerId, confirmation: Confirmed, out: ReplicaOut): void {
    const { placement } = this.#parts;
    const exchange = this.#exchangeWith(peer);
    exchange.groups = null;
    const epochs = (exchange.epochs ??= new Uint32Array(placement.slotCount).fill(NEVER));
    for (const { slots, epoch } of confirmation.epochs) {
      for (const slot of slotsOf(slots)) {
        if (epoch < (epochs[slot] ?? 0)) epochs[slot] = epoch;
      }
    }
    this.#parts.wake(out);
  }

  #exchangeWith(peer: PeerId): Exchange {
    let exchange = this.#exchanges.get(peer);
    if (!exchange) {
      exchange = {
        epochs: null,
        groups: null,
        givenTo: null,
        waiting: null,
        tryCount: 0,
        dueMs: 0,
        isUsed: true,
      };
      this.#exchanges.set(peer, exchange);
    }
    exchange.isUsed = true;
    return exchange;
  }
}
