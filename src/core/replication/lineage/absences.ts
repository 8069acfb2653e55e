import * as v from 'valibot';
import { Alarm } from '../../kernel/alarm.ts';
import { decode } from '../../kernel/codec.ts';
import { anyOf, remember, type PeerId } from '../../kernel/machine.ts';
import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { Absence, ReplicaOut } from '../replica-contract.ts';
import type { BlockedSlot } from '../backoff.ts';
import { ViewGroups, type KeeperPorts, type ReplicaParts } from '../replica-parts.ts';
import { slotsOf } from '../views/slot-runs.ts';
import { holdingReplicas, holdsAll, learningReplicas, type Slot } from '../views/slot-table.ts';
import { ownersOf, type View } from '../views/view.ts';
import type { Acquaintances } from './acquaintances.ts';
import type { LineageBlocked } from './lineage-message.ts';
import type { Attendance, RollCall, Search } from './roll-call.ts';
import {
  MISSING_COUNT_MAX,
  missingPeers,
  PRESENT_MS_MAX,
  unknownMark,
  type MissingPeer,
} from './unknown-slots.ts';

/** The delay of a check after a change; most slots that look blocked then are being changed. */
const CHECK_MS = 1_000;

/** The interval of checks while slots are blocked doubles up to this. For paused slots, `Backoff` sets a longer one. */
const CHECK_MS_MAX = 4_000;

/** This page may close at any time, so the time for which it has seen a new browser is stored at this interval. */
const PRESENCE_MS = 5_000;

/** Owners that are present answer within this time, also over the ring. */
const ANSWER_MS = 400;

/** How long a refused read of an unknown key in another peer's slot is reported. */
const UNKNOWN_MS = 30_000;

/** Number of peers remembered as reachable without a link. */
const REACHED_COUNT_MAX = 256;

type Ports = Pick<KeeperPorts, 'labelOf' | 'firstVisitMsOf' | 'wallMs'>;

type Half = { canDoWithout(slot: number, view: View, away: readonly PeerId[]): boolean };

/** Why a slot is blocked, and for want of which peers. */
type Block = {
  readonly reason: 'majority' | 'merge';
  readonly peers: readonly PeerId[];
  /** The senior's half is about to replace these peers. */
  readonly isPassing?: boolean;
};

/**
 * Knows which slots are blocked, and which peers are missing there. A peer watches the slots of its own cells and of its
 * range, and those for which a request has failed. A peer that finds slots blocked tells its successors, which check
 * that and pass it on, so every peer of the ring knows within seconds. While nothing is blocked no message is sent.
 */
export class Absences {
  readonly #parts: ReplicaParts;
  readonly #ports: Required<Ports>;
  readonly #rollCall: RollCall;
  readonly #known: Acquaintances;
  readonly #half: Half;
  /** Slots that were blocked at the last check, or have been reported since. */
  #watched = new Set<number>();
  /** By slot, the epoch in which too few of the reachable owners had its data. */
  #unfilled = new Map<number, number>();
  /** Slots in which too few cells had the data at the last check to fill a damaged one again. */
  #starved = new Set<number>();
  /** Slots that a peer has reported as blocked while no owner was missing. Each epoch has its own `Slot`. */
  readonly #damaged = new WeakSet<Slot>();
  /** Slots of which no reachable owner had the data at the last check. */
  #uncopied = new Set<number>();
  /** Peers without a link that have answered over the ring. */
  readonly #reached = new Map<PeerId, true>();
  /** The last peer that was lost: it is named for slots whose views no reachable peer knows. */
  #lost: PeerId | null = null;
  /** The mark of the slot of the last unknown key that was read. */
  #unknown: { readonly mark: Uint8Array; readonly untilMs: number } | null = null;
  /** Whether a request has failed since no slot was blocked. */
  #wasRefused = false;
  #wasVaultSilent = false;
  #isMerging = false;
  #isChecking = false;
  readonly #check = new Alarm('replica.absence');
  #pauseMs = CHECK_MS;
  /** The state as last reported to the page, and to the successors. */
  #told = { page: '', successors: '' };

  constructor(
    parts: ReplicaParts,
    { labelOf = () => null, firstVisitMsOf = () => null, wallMs = () => 0 }: Ports,
    tools: { readonly rollCall: RollCall; readonly known: Acquaintances; readonly half: Half },
  ) {
    this.#parts = parts;
    this.#ports = { labelOf, firstVisitMsOf, wallMs };
    this.#rollCall = tools.rollCall;
    this.#known = tools.known;
    this.#half = tools.half;
  }

  get current(): Absence {
    const blocks = [...this.blocked().values()];
    const named = blocks.flatMap(({ peers }) => peers);
    const missing = blocks.length > 0 ? this.describe(named) : this.#withoutCopy();
    const isMerge = blocks.some(({ reason }) => reason === 'merge');
    const ofCopies = missing.length > 0 ? 'no-copy' : null;
    const reason = blocks.length === 0 ? ofCopies : isMerge ? 'merge' : 'majority';
    const share =
      blocks.filter(({ isPassing }) => !isPassing).length / this.#parts.placement.slotCount;
    return { peers: missing.map(({ id }) => id), missing, reason, share };
  }

  /** The share of all slots of which no reachable owner has the data. */
  get lackingShare(): number {
    const { slots, placement } = this.#parts;
    const lacking = [...this.blocked().keys()].filter(slot => {
      const known = slots.get(slot);
      if (!known) return true;
      if (known.retained || holdingReplicas(known).length > 0) return false;
      return this.#uncopied.has(slot) || known.view.owners.every(owner => this.#isAway(owner));
    });
    return lacking.length / placement.slotCount;
  }

  /** The blocked slots, as far as this peer knows. */
  blocked(): Map<number, Block> {
    const slots = new Set(this.#watched);
    for (const { slot, cells } of this.#parts.slots.all()) if (cells.size > 0) slots.add(slot);
    return this.#blockedAmong(slots);
  }

  describe(peers: readonly PeerId[]): MissingPeer[] {
    const wallMs = this.#ports.wallMs();
    const ids = [...new Set(peers)].sort().slice(0, MISSING_COUNT_MAX);
    return ids.map(id => this.#known.describe(id, wallMs));
  }

  /** Views, the range or the labels of peers have changed. */
  onChanged(out: ReplicaOut): void {
    this.#check.setIn(CHECK_MS, out);
  }

  /** Peers have come or gone. They may know newer views of paused slots, or have a copy to continue from. */
  onPeersChanged(out: ReplicaOut): void {
    const { backoff } = this.#parts;
    if (!backoff.isActive) return;

    backoff.hurry();
    this.#check.setIn(CHECK_MS, out);
  }

  /** The new successor may have just joined. It has no labels of missing peers, and the next reminder may be far off. */
  onSuccessorChanged(): void {
    if (this.#hasToldSuccessors) this.#tellSuccessors();
  }

  /** The link to the peer has ended or is silent. */
  onLost(peer: PeerId, out: ReplicaOut): void {
    this.#reached.delete(peer);
    this.#lost = peer;
    this.#check.setIn(CHECK_MS, out);
  }

  /**
   * Whether missing owners explain why a request has had too few answers in this time. Otherwise its time was too short,
   * or it has waited for a lock.
   */
  lacksOwners(slot: number, waitedMs: number): boolean {
    const { post, lastWords, ring } = this.#parts;
    const owners = this.#rollCall.ownersOf(slot).filter(owner => owner !== ring.self.peer);
    const isBlocked = this.#blockedAmong([slot]).size > 0 || this.#hasTooFewOwners(slot);
    if (waitedMs < ANSWER_MS) {
      // An owner without a link may only be far away.
      const isLost = (owner: PeerId) => post.isSuspected(owner) || lastWords.hasSaidGoodbye(owner);
      return isBlocked && (this.#watched.has(slot) || owners.some(isLost) || ring.isAlone);
    }
    const silentMs = Math.min(waitedMs, CHECK_MS);
    return isBlocked || owners.some(one => this.#isAway(one) || post.silenceMs(one) >= silentMs);
  }

  /** A request for the slot has found no majority. */
  onRefused(slot: number, out: ReplicaOut): void {
    this.#wasRefused = true;
    this.#watched.add(slot);
    this.#check.setIn(0, out);

    // The failure is no news for a paused slot, and no roll call would follow to find its present owners again.
    if (this.#parts.backoff.isPaused(slot)) return;
    for (const owner of this.#rollCall.ownersOf(slot)) this.#reached.delete(owner);
  }

  /** A read has found its key unknown; `mark` is that of its slot. */
  onUnknown(mark: Uint8Array, out: ReplicaOut): void {
    this.#unknown = { mark, untilMs: out.now + UNKNOWN_MS };
    this.#check.setIn(CHECK_MS, out);
  }

  /** This network merges into that of `partner`. `isReady`: that network takes the data of closed slots now. */
  onMerging(partner: PeerId | null, isReady: boolean, out: ReplicaOut): void {
    if (partner !== null) this.#known.partner = partner;
    if (partner !== null && isReady) this.#known.onPresent(partner, this.#ports.labelOf(partner));
    this.#known.flush(out);
    if (isReady !== this.#isMerging) this.#check.setIn(CHECK_MS, out);
    this.#isMerging = isReady;
  }

  onBlocked({ groups, missing }: LineageBlocked, out: ReplicaOut): void {
    const { slots, placement, post } = this.#parts;
    const count = this.#watched.size;
    for (const { slots: runs, view } of groups) {
      if (view.owners.length !== placement.degree) continue;
      for (const slot of slotsOf(runs)) {
        if (slot >= placement.slotCount) break;
        slots.adopt(slot, view, null);
        // A newer view here may well have its majority.
        const known = slots.get(slot);
        if (known?.view.epoch !== view.epoch) continue;
        this.#watched.add(slot);
        if (missing.length === 0) this.#damaged.add(known);
      }
    }
    slots.flush(out);

    const gone = missing.filter(({ id }) => post.isGone(id));
    const hasNewLabel = gone.some(({ id, label }) => label && !this.#known.describe(id, 0).label);
    for (const peer of gone) this.#known.onMissing(peer);

    // A newcomer may have found the block by itself, and reported it without labels.
    if (hasNewLabel && this.#hasToldSuccessors) {
      this.#report(out);
      this.#tellSuccessors();
    }

    if (this.#watched.size === count) return;
    for (const { id } of missing) this.#reached.delete(id);
    this.#check.setIn(0, out);
  }

  onTimer(out: ReplicaOut): void {
    this.#check.reset();
    if (this.#isChecking) return this.#check.setIn(CHECK_MS, out);
    if (this.#unknown && this.#unknown.untilMs <= out.now) this.#unknown = null;
    const doubtful = this.#doubtful();
    this.#report(out);
    // If the senior's half does not succeed, no other event would follow.
    if (this.#isPassing()) this.#check.setIn(CHECK_MS, out);
    if (doubtful.length === 0) return this.#rest(out);

    const { backoff } = this.#parts;
    const areAllPaused = doubtful.every(slot => backoff.isPaused(slot));
    if (areAllPaused && out.now < backoff.nextRollCallMs) {
      return this.#check.setAt(backoff.nextRollCallMs, out);
    }

    const onDone = (found: Attendance): void => {
      this.#isChecking = false;
      this.#onChecked(doubtful, found, out);
    };
    this.#isChecking = true;
    this.#rollCall.start(doubtful, out, onDone, this.#searchFor(doubtful, out));
  }

  /** One look-up and one neighbour stand for all paused slots: if they bring a newer view, all pauses end. */
  #searchFor(doubtful: readonly number[], out: ReplicaOut): Search {
    const { backoff, ring } = this.#parts;
    const paused = doubtful.filter(slot => backoff.isPaused(slot));
    if (paused.length === 0) return {};

    const others = doubtful.filter(slot => !backoff.isPaused(slot));
    const looked = [...others, anyOf(paused, out) ?? 0];
    if (others.length > 0 || backoff.isHurried) return { looked };

    const neighbour = anyOf(ring.successors, out);
    return { looked, neighbours: neighbour ? [neighbour.peer] : [] };
  }

  #rest(out: ReplicaOut): void {
    this.#parts.backoff.onRollCall([], false, out);
    this.#pauseMs = CHECK_MS;
    this.#wasRefused = false;
    this.#told.successors = '';
    if (this.#unknown) this.#check.setIn(this.#unknown.untilMs - out.now, out);
  }

  #isPassing(): boolean {
    return this.#parts.slots.alike().some(alike => {
      const away = this.#awayIn(alike.view);
      if (alike.cellCount === 0 || !this.#areTooMany(away)) return false;

      return alike.slots.some(({ slot, view }) => this.#half.canDoWithout(slot, view, away));
    });
  }

  /** The slots that may be blocked. */
  #doubtful(): number[] {
    const { slots, placement, ring } = this.#parts;
    if (ring.standing !== 'member') return [];
    const near = new Set<number>();
    const doubtful = new Set(this.#watched);
    for (const known of slots.all()) {
      if (known.cells.size > 0) near.add(known.slot);
      if (holdsAll(known)) continue;

      const isLearning = learningReplicas(known).length > 0;
      const mayLackSources = isLearning && this.#awayOf(known.slot).length > 0;
      if (mayLackSources || isDamaged(known)) doubtful.add(known.slot);
    }
    // All owners of a slot may be gone: then only the peers responsible for its cells can notice.
    const range = placement.cellsIn(ring.pred.position, ring.self.position);
    for (const cell of range ? placement.each(range) : []) {
      if (near.size >= placement.slotCount) break;
      near.add(placement.slotOfCell(cell));
    }
    return [...new Set([...doubtful, ...this.#blockedAmong(near).keys()])];
  }

  #onChecked(checked: readonly number[], found: Attendance, out: ReplicaOut): void {
    const { placement } = this.#parts;
    for (const peer of found.answered) remember(this.#reached, peer, true, REACHED_COUNT_MAX);
    for (const peer of found.silent) this.#reached.delete(peer);
    this.#uncopied = new Set(checked.filter(slot => !found.holding.get(slot)?.replicas.size));
    const sourceCount = (slot: number): number => found.holding.get(slot)?.replicas.size ?? 0;
    this.#starved = new Set(checked.filter(slot => sourceCount(slot) < placement.recoveryQuorum));
    this.#wasVaultSilent = [...found.silent].some(isVaultPeer);
    this.#unfilled = new Map();
    for (const [slot, { epoch, replicas }] of found.holding) {
      // After goodbyes the remaining owners need no majority, but enough cells with data to fill the others.
      const neededCount = this.#hasTooFewOwners(slot)
        ? placement.recoveryQuorum
        : placement.majority;
      if (replicas.size < neededCount) this.#unfilled.set(slot, epoch);
    }
    const blocks = this.#blockedAmong([...checked, ...this.#watched]);
    this.#watched = new Set(blocks.keys());
    this.#report(out);
    if (this.#watched.size === 0) return this.#rest(out);
    this.#tellBackoff(blocks, found, out);
    this.#tellSuccessors();
    this.#check.setIn(this.#pauseMs, out);
    this.#pauseMs = Math.min(2 * this.#pauseMs, CHECK_MS_MAX);
  }

  /** Reports the slots that only the return of a silent owner can help. The others may recover by their own retries. */
  #tellBackoff(blocks: ReadonlyMap<number, Block>, found: Attendance, out: ReplicaOut): void {
    const { backoff } = this.#parts;

    const blocked: BlockedSlot[] = [];
    let isFilling = false;
    for (const [slot, { reason, peers, isPassing }] of blocks) {
      // Without a view, the named peer is only a guess, which the roll call does not ask.
      const hasView = this.#parts.slots.view(slot) !== null;
      const isSilent = peers.length > 0 && (!hasView || peers.every(one => found.silent.has(one)));
      if (reason !== 'majority' || isPassing || !isSilent) continue;

      blocked.push({ slot, peers });
      isFilling ||= !this.#hasTooFewOwners(slot) && !this.#starved.has(slot);
    }
    backoff.onRollCall(blocked, found.answered.size === 0, out);

    // Present owners are still copying the data. That ends soon, so the roll calls stay frequent.
    if (isFilling) backoff.hurry();
  }

  /** Stores labels and times, and tells the page of changes. */
  #report(out: ReplicaOut): void {
    const { slots, ring } = this.#parts;
    const successors = ring.successors.map(({ peer }) => peer);
    for (const peer of new Set([...successors, ...ownersOf(slots.alike())])) {
      if (peer === ring.self.peer || this.#isAway(peer)) continue;
      const label = this.#ports.labelOf(peer) ?? this.#known.describe(peer, 0).label;
      this.#known.onPresent(peer, label);
      this.#countPresence(peer, out);
    }
    const { missing, reason, share } = this.current;
    if (reason !== 'no-copy') {
      for (const peer of missing) {
        this.#known.onMissing({ ...peer, label: this.#ports.labelOf(peer.id) });
      }
    }
    this.#known.flush(out);
    const names = missing.map(one => `${one.id} ${one.label} ${one.presentMs === PRESENT_MS_MAX}`);
    const page = reason ? `${reason} ${share > 0} ${names.join()}` : '';
    if (page !== this.#told.page) out.emit({ type: 'replica.absenceChanged' });
    this.#told.page = page;
  }

  #countPresence(peer: PeerId, out: ReplicaOut): void {
    const firstVisitMs = this.#ports.firstVisitMsOf(peer);
    if (firstVisitMs === null) return;
    // A peer that has vanished counts as present until it is suspected. One without a link has answered over the ring.
    const silenceMs = this.#parts.post.silenceMs(peer);
    const heardMs = this.#ports.wallMs() - (Number.isFinite(silenceMs) ? silenceMs : 0);
    if (this.#known.onSeen(peer, { firstVisitMs, heardMs })) this.#check.setIn(PRESENCE_MS, out);
  }

  /** Whether a roll call has confirmed the present block. */
  get #hasToldSuccessors(): boolean {
    return this.#told.successors !== '';
  }

  /** News goes to all successors. Reminders go to the first one only, in case a message was lost. */
  #tellSuccessors(): void {
    const { slots, ring, router } = this.#parts;
    const groups = new ViewGroups();
    for (const slot of this.#watched) {
      const view = slots.view(slot);
      if (view) groups.add(slot, view);
    }
    if (groups.isEmpty) return;
    const missing = [...this.current.missing];
    const message = { type: 'lineage.blocked', groups: groups.toMessage(), missing } as const;
    const state = `${this.#watched.size} ${this.#told.page}`;
    const successors = ring.successors.slice(0, state === this.#told.successors ? 1 : undefined);
    this.#told.successors = state;
    for (const { peer, position } of successors) router.send(position, message, peer);
  }

  #blockedAmong(slots: Iterable<number>): Map<number, Block> {
    const blocked = new Map<number, Block>();

    // Neighbouring slots mostly share one view, so its owners are looked at once.
    let last: { readonly view: View; readonly away: readonly PeerId[] } | undefined;
    for (const slot of slots) {
      const view = this.#parts.slots.view(slot);
      if (view && view !== last?.view) last = { view, away: this.#awayIn(view) };

      const block = view && last ? this.#blockOf(slot, view, last.away) : this.#blockWithoutView();
      if (block) blocked.set(slot, block);
    }
    return blocked;
  }

  #blockWithoutView(): Block | null {
    const peer = [this.#lost, this.#founder].find(one => one !== null && this.#isAway(one));
    return peer ? { reason: 'majority', peers: [peer] } : null;
  }

  get #founder(): PeerId {
    const { ring } = this.#parts;
    return ring.terms?.founder ?? ring.self.peer;
  }

  /** `away`: the view's absent owners, once for each of their cells. */
  #blockOf(slot: number, view: View, away: readonly PeerId[]): Block | null {
    const { slots } = this.#parts;
    if (view.isClosed && !this.#isMerging) {
      return { reason: 'merge', peers: [this.#known.partner ?? this.#lost ?? this.#founder] };
    }
    if (this.#areTooMany(away) && !this.#mayGoOn(slot, view, away)) {
      const isPassing = this.#half.canDoWithout(slot, view, away);
      // Most requests outlast such a pause, so it is reported only once one has failed.
      return isPassing && !this.#wasRefused ? null : { reason: 'majority', peers: away, isPassing };
    }
    const isUnfilled = this.#unfilled.get(slot) === view.epoch && !this.#isInVault(slot);
    const peers = isUnfilled ? this.#awayOf(slot) : [];
    // Then no peer is missing, but only a continuation or a restore makes the slot available.
    const known = this.#starved.has(slot) && slots.get(slot);
    const isBeyondRepair = known && (isDamaged(known) || this.#damaged.has(known));
    return peers.length > 0 || isBeyondRepair ? { reason: 'majority', peers } : null;
  }

  /**
   * Whether a vault with most cells is back since the last check, or had most cells before this view. It then needs no
   * other source, because a damaged log is never run.
   */
  #isInVault(slot: number): boolean {
    const { slots, placement } = this.#parts;
    const { view, before } = slots.get(slot) ?? {};
    const { owners = [] } = (this.#wasVaultSilent ? view : (before ?? view)) ?? {};
    return (
      owners.filter(one => isVaultPeer(one) && !this.#isAway(one)).length >= placement.majority
    );
  }

  #hasTooFewOwners(slot: number): boolean {
    const view = this.#parts.slots.view(slot);
    return !view || this.#areTooMany(this.#awayIn(view));
  }

  /** Whether a view has no majority without these cells' owners. */
  #areTooMany(away: readonly PeerId[]): boolean {
    const { degree, majority } = this.#parts.placement;
    return degree - away.length < majority;
  }

  /** Whether the absent owners have said goodbye, so that the others need no majority. */
  #mayGoOn(slot: number, view: View, away: readonly PeerId[]): boolean {
    const remaining = this.#parts.lastWords.remaining(slot, view)?.replicas;
    return remaining?.every(replica => !away.includes(view.owners[replica] as PeerId)) ?? false;
  }

  #awayIn({ owners }: View): PeerId[] {
    return owners.filter(owner => this.#isAway(owner));
  }

  #awayOf(slot: number): PeerId[] {
    return this.#rollCall.ownersOf(slot).filter(owner => this.#isAway(owner));
  }

  #isAway(peer: PeerId): boolean {
    const { ring, post } = this.#parts;
    // A roll call may end after the link to a peer that has answered it.
    const isReached = !ring.isAlone && this.#reached.has(peer);
    return peer !== ring.self.peer && post.isGone(peer) && !isReached;
  }

  /** The peers that may have the keys of unknown slots. */
  #withoutCopy(): MissingPeer[] {
    const { items, ring } = this.#parts;
    if (!ring.terms?.continues) return [];
    const marks = [...items.slots()].map(slot => unknownMark(items, slot));
    const missing = new Map<PeerId, MissingPeer>();
    for (const mark of [...marks, this.#unknown?.mark]) {
      for (const peer of mark ? peersOfMark(mark) : []) missing.set(peer.id, peer);
    }
    return [...missing.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }
}

function isDamaged({ cells }: Slot): boolean {
  return [...cells.values()].some(state => state === 'relearning' || state === 'lost');
}

const parsedMarks = new WeakMap<Uint8Array, readonly MissingPeer[]>();

function peersOfMark(mark: Uint8Array): readonly MissingPeer[] {
  let peers = parsedMarks.get(mark);
  if (!peers) {
    const parsed = v.safeParse(missingPeers, decode(mark)?.value, { abortEarly: true });
    peers = parsed.success ? parsed.output : [];
    parsedMarks.set(mark, peers);
  }
  return peers;
}
