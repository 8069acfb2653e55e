import { isSameList, type Change, type PeerId } from '../../kernel/machine.ts';
import type { CellState, ReplicaOut } from '../replica-contract.ts';
import {
  blockKey,
  blockOf,
  FORGOTTEN_KEY,
  keptRecord,
  packBlock,
  packForgotten,
  slotsOfBlock,
  type KeptRecord,
  type SlotRecord,
} from './slot-records.ts';
import {
  isNewer,
  isSameEpoch,
  isSameLineage,
  replicasOf,
  seniorOf,
  type Accepted,
  type Ballot,
  type Lineage,
  type View,
} from './view.ts';

const LAST_COPY: Slot['retained'] = { epoch: 0, replicas: [] };

const ALL_SLOTS = Array.from({ length: 65_536 }, (_, slot) => slot);

/**
 * The state of a cell. `holding`: has all data of its view. `learning`: does not have it yet. `relearning`: has lost
 * data, and may have confirmed writes of its epoch. `lost`: has lost its promises of the epoch, so it can only come
 * back with a view that was not chosen before this run of its peer.
 */
export type Holding = 'holding' | 'learning' | 'relearning' | 'lost';

/** What a peer knows of one slot. */
export type Slot = {
  readonly slot: number;
  /** The newest chosen view that is known here. */
  view: View;
  /** The view before it, if known: its owners may have the data, too. */
  before: View | null;
  /** This peer's own replicas in the view. */
  cells: Map<number, Holding>;
  /** No lower ballot is accepted for the next epoch. */
  promised: Ballot | null;
  /** If not null, the slot is frozen: its cells do not answer in this epoch any more. */
  accepted: Accepted | null;
  /**
   * Replicas that this peer owned in the epoch before, and retains until all new owners have their data. Without any
   * replica it marks a last copy; see `LastCopies`.
   */
  retained: { readonly epoch: number; readonly replicas: readonly number[] } | null;
  /**
   * Deletions up to this counter are forgotten: a key that is missing here counts as having it. That holds only while
   * all items are here that were when it was set.
   */
  collected: number;
  /** New keys must have higher counters than this. */
  raised: number;
  /** When a proposer last got a promise or an acceptance here, by this peer's clock; not stored. */
  proposedMs: number;
  /** The time between the two phases of the accepted ballot; 0 if it is unknown. Not stored. */
  phaseMs: number;
};

/** Neighbouring slots with the same owners and the same senior. In compact placement these are mostly all slots. */
export type Alike = {
  /** The view of the first one. */
  readonly view: View;
  /** The number of this peer's cells in each of them. */
  readonly cellCount: number;
  readonly slots: readonly Slot[];
};

/** Slots whose records are damaged, and for some of them the view since which all promises are known again. */
export type SlotDamage = {
  readonly slots: ReadonlySet<number>;
  /** It is unknown which slots are damaged: all count as damaged that have no record. */
  readonly isAll: boolean;
  readonly lastChosen?: ReadonlyMap<number, View>;
};

/**
 * The views of slots as far as this peer knows them, with the state of its own cells in them.
 *
 * Invariants: 1. a slot's epoch never goes back; 2. what was promised or accepted in an epoch is known as long as the
 * epoch is, across restarts, or the cell is `lost`; 3. a cell is `holding` in an epoch only if it was so in an earlier
 * one and its peer has owned it since, or if it has learned all data.
 */
export class SlotTable {
  /** Whether the items of a slot with this view stay as a last copy, once no new owner needs them. */
  keepsCopy: (view: View) => boolean = () => false;
  /** Whether this peer can reach no majority of this view, so that it could not get the slot's items again. */
  isOutOfReach: (view: View) => boolean = () => false;
  readonly #self: PeerId;
  readonly #lineage: Lineage | null;
  readonly #slots = new Map<number, Slot>();
  /**
   * Slots whose records were damaged: this peer may have made unknown promises in any epoch from before it came back.
   * Each with the view that was still the latest when the peer asked, if it has: no promises of later epochs are lost.
   */
  readonly #forgotten: Map<number, View | null>;
  /** Slots that are not forgotten any more, while the store still says so. */
  readonly #remembered = new Map<number, View | null>();
  #isForgottenDirty: boolean;
  readonly #dirty = new Set<number>();
  /** Blocks of dirty slots whose changes back a promise, and so must be durable. */
  readonly #promising = new Set<number>();
  /** Slots that have a record in the store. */
  readonly #stored = new Set<number>();
  /** The last written state of each of them. */
  readonly #kept = new Map<number, KeptRecord>();
  /** Slots that are being learned here, that are being changed, or whose data is retained for new owners. */
  readonly #open = new Set<number>();
  /** Views that must be durable before this peer uses them, with the views before them. */
  readonly #coming = new Map<number, { readonly view: View; readonly before: View }>();
  #alike: readonly Alike[] | null = null;

  constructor(
    self: PeerId,
    records: readonly SlotRecord[],
    damage: SlotDamage,
    lineage: Lineage | null = null,
  ) {
    this.#self = self;
    this.#lineage = lineage;
    const known = new Set(records.map(({ slot }) => slot));
    const unknown = damage.isAll ? ALL_SLOTS.filter(slot => !known.has(slot)) : [];
    this.#forgotten = new Map(
      [...damage.slots, ...unknown].map(slot => [slot, damage.lastChosen?.get(slot) ?? null]),
    );
    this.#isForgottenDirty = this.#forgotten.size > 0;
    for (const { slot, cells, ...rest } of records) {
      this.#remember(slot, rest.view);
      const isLost = this.#forgotten.has(slot);
      const own = new Map(cells.map(({ replica, state }) => [replica, isLost ? 'lost' : state]));
      this.#slots.set(slot, { slot, ...rest, cells: own, proposedMs: 0, phaseMs: 0 });
      this.#stored.add(slot);
      this.#kept.set(slot, keptRecord({ slot, cells, ...rest }));
      this.#look(slot);
    }
  }

  get size(): number {
    return this.#slots.size;
  }

  get(slot: number): Slot | null {
    return this.#slots.get(slot) ?? null;
  }

  view(slot: number): View | null {
    return this.#slots.get(slot)?.view ?? null;
  }

  all(): Iterable<Slot> {
    return this.#slots.values();
  }

  /** All slots in the order of `all`, so that a check which depends on the owners alone runs once for many slots. */
  alike(): readonly Alike[] {
    if (this.#alike) return this.#alike;
    const groups: (Alike & { readonly slots: Slot[] })[] = [];
    for (const known of this.#slots.values()) {
      const last = groups.at(-1);
      if (last && isAlike(last.view, known.view)) last.slots.push(known);
      else groups.push({ view: known.view, cellCount: known.cells.size, slots: [known] });
    }
    this.#alike = groups;
    return this.#alike;
  }

  /** Slots in which this peer has a part. */
  *parts(): Iterable<Slot> {
    for (const known of this.#slots.values()) if (isPartOf(known)) yield known;
  }

  /** The newest epoch of the slot that this peer may come back with; 0 for one it does not know. */
  latestEpoch(slot: number): number {
    const known = this.#coming.get(slot)?.view ?? this.view(slot);
    return known?.epoch ?? 0;
  }

  /**
   * The newest epoch of the slot in which this peer may have voted, or may come back with; 0 if it never had a part in
   * the slot. Null if it has lost that knowledge.
   */
  votingEpoch(slot: number): number | null {
    const known = this.#slots.get(slot);
    if (this.#forgotten.has(slot) || (known && hasLostCell(known))) return null;
    return known && (this.#stored.has(slot) || isPartOf(known)) ? this.latestEpoch(slot) : 0;
  }

  /** The owners of the slots in which this peer has a part, and those of the views that it has accepted for them. */
  partners(): Set<PeerId> {
    const partners = new Set<PeerId>();
    for (const { view, accepted } of this.parts()) {
      for (const owner of view.owners) partners.add(owner);
      for (const owner of accepted?.proposal.owners ?? []) partners.add(owner);
    }
    return partners;
  }

  /** Whether this peer may have made promises for the slot that it does not know any more. */
  isForgotten(slot: number): boolean {
    return this.#forgotten.has(slot);
  }

  /** Null for a replica that is not this peer's. */
  state(slot: number, replica: number): CellState | null {
    const known = this.#slots.get(slot);
    const holding = known?.cells.get(replica);
    if (!known || holding === undefined) return null;
    if (holding !== 'holding') return 'learning';
    return known.accepted || known.view.isClosed ? 'frozen' : 'active';
  }

  /**
   * Adopts a chosen view if it is newer than the known one, which ends all work of the old epoch. Returns whether it
   * was newer.
   */
  adopt(slot: number, view: View, before: View | null): boolean {
    const known = this.#slots.get(slot) ?? null;
    // A peer that has moved to another network may still be reached by its name.
    if (this.#lineage && !isSameLineage(this.#lineage, view.lineage)) return false;
    if (known && !isNewer(view, known.view)) {
      if (before && !known.before && isSameEpoch(view, known.view)) known.before = before;
      return false;
    }
    const isAllKnown = this.#remember(slot, view);
    this.#coming.delete(slot);
    this.#slots.set(slot, this.#next(slot, view, before, isAllKnown));
    this.#alike = null;
    this.touch(slot);
    return true;
  }

  /**
   * Stores a chosen view with the next flush; it is to be adopted after that. Until it is durable, no peer may hear of
   * it, this peer may not use it, and the slot must be frozen.
   */
  keepAhead(slot: number, view: View, before: View): void {
    this.#coming.set(slot, { view, before });
    this.touch(slot);
  }

  /** The state of the slot in this view, which is newer than the known one. */
  #next(slot: number, view: View, before: View | null, isAllKnown: boolean): Slot {
    const known = this.#slots.get(slot) ?? null;
    const heldEpoch = known?.view.epoch ?? 0;
    const held = known ? holdingReplicas(known) : [];
    const cells = new Map<number, Holding>();
    const own = replicasOf(view, this.#self);
    for (const replica of own) {
      const since = view.since[replica] ?? view.epoch;
      const wasLost = this.#forgotten.has(slot) || known?.cells.get(replica) === 'lost';
      if (held.includes(replica) && heldEpoch >= since) cells.set(replica, 'holding');
      else cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'learning');
    }
    const given = held.filter(replica => cells.get(replica) !== 'holding');
    const isNext = heldEpoch === view.epoch - 1;
    const hasItems = given.length > 0 || Boolean(known?.retained);
    const isKept =
      (known && isLastCopy(known)) ||
      (hasItems && (this.keepsCopy(view) || this.isOutOfReach(view)));
    const copy = isKept ? LAST_COPY : null;
    return {
      slot,
      view,
      before: before ?? (isNext ? (known?.view ?? null) : null),
      cells,
      promised: null,
      accepted: null,
      // Data of an older epoch is not needed: a majority that had it has chosen the views after it.
      retained: isNext && given.length > 0 ? { epoch: heldEpoch, replicas: given } : copy,
      collected: known?.collected ?? 0,
      raised: known?.raised ?? 0,
      proposedMs: 0,
      phaseMs: 0,
    };
  }

  /**
   * A majority of the view has just promised this peer's ballot, and had accepted no proposal: no later view was chosen
   * yet. So this peer had no part in a later one before its records were damaged. Returns true if that is relevant and
   * new: then it must be durable before any peer hears of a view that makes this peer an owner, or the next crash would
   * lose the cell again.
   */
  noteLast(slot: number, view: View): boolean {
    const isDamaged = [...(this.get(slot)?.cells.values() ?? [])].includes('lost');
    if (!isDamaged && !this.#forgotten.has(slot)) return false;
    const last = this.#forgotten.get(slot);
    if (last && isSameLineage(last.lineage, view.lineage)) return false;
    this.#forgotten.set(slot, view);
    this.#isForgottenDirty = true;
    return true;
  }

  /** Whether all promises of this peer are known again from this view on; if so, notes that. */
  #remember(slot: number, view: View): boolean {
    const last = this.#forgotten.get(slot) ?? null;
    if (!isNewer(view, last)) return false;
    this.#forgotten.delete(slot);
    this.#remembered.set(slot, last);
    this.#stored.add(slot);
    return true;
  }

  /** The first view of a new network. */
  found(slot: number, view: View): void {
    this.#slots.set(slot, {
      slot,
      view,
      before: null,
      cells: new Map(replicasOf(view, this.#self).map(replica => [replica, 'holding'])),
      promised: null,
      accepted: null,
      retained: null,
      collected: 0,
      raised: 0,
      proposedMs: 0,
      phaseMs: 0,
    });
    this.#alike = null;
    this.touch(slot);
  }

  /** The data of these cells is damaged or incomplete, but their promises are known. */
  relearn(slot: number): void {
    const known = this.#slots.get(slot);
    if (!known) return;
    for (const [replica, state] of known.cells) {
      if (state === 'holding') known.cells.set(replica, 'relearning');
    }
    known.retained = null;
    known.collected = 0; // Missing items were not deleted.
    this.touch(slot);
  }

  /** The items of the slot are dropped, so a missing key does not mean a deleted one any more. */
  empty(slot: number): void {
    const known = this.#slots.get(slot);
    if (!known || known.raised === 0) return;
    known.collected = 0;
    known.raised = 0; // This peer takes no part in collections of the slot.
    this.#dirty.add(slot);
  }

  /** The state of the slot has changed, and must be stored. */
  touch(slot: number): void {
    this.#promising.add(blockOf(slot));
    this.#dirty.add(slot);
    this.#look(slot);
  }

  /** Releases the data retained for new owners. No promise depends on that. */
  release(slot: number): void {
    const known = this.#slots.get(slot);
    if (!known?.retained) return;
    known.retained = this.keepsCopy(known.view) ? LAST_COPY : null;
    this.#dirty.add(slot);
    this.#look(slot);
  }

  /** Slots that are being learned here, that are being changed, or whose data is retained for new owners. */
  *open(): Iterable<Slot> {
    for (const slot of this.#open) {
      const known = this.#slots.get(slot);
      if (known) yield known;
    }
  }

  #look(slot: number): void {
    const known = this.#slots.get(slot);
    if (known && isOpen(known)) this.#open.add(slot);
    else this.#open.delete(slot);
  }

  /** Writes the changes since the last call. Must be called before any message about them is sent. */
  flush(out: ReplicaOut): void {
    // Written before any record replaces a damaged one.
    if (this.#isForgottenDirty) this.#keepForgotten([...this.#forgotten, ...this.#remembered], out);
    this.#isForgottenDirty = false;
    this.#flushSlots(out);
    // Written after the record of the view since which all promises are known.
    if (this.#remembered.size > 0) this.#keepForgotten(this.#forgotten, out);
    this.#remembered.clear();
  }

  #flushSlots(out: ReplicaOut): void {
    if (this.#dirty.size === 0) return;
    const slots = [...this.#dirty];
    this.#dirty.clear();
    const blocks = new Set<number>();
    let last: { readonly of: Slot; readonly record: KeptRecord } | undefined;
    for (const slot of slots) {
      const known = this.#slots.get(slot);
      if (!known) continue;
      this.#look(slot);
      if (isPartOf(known)) this.#stored.add(slot);
      if (!this.#stored.has(slot)) continue;
      const coming = this.#coming.get(slot);
      const kept = coming ? this.#next(slot, coming.view, coming.before, true) : known;
      if (!last || !isSameRecord(last.of, kept)) {
        last = { of: kept, record: keptRecord(toRecord(kept)) };
      }
      this.#kept.set(slot, { ...last.record, slot });
      blocks.add(blockOf(slot));
    }
    const changes = [...blocks].map((block): Change => {
      const kept = slotsOfBlock(block).map(slot => this.#kept.get(slot));
      const records = kept.filter(record => record !== undefined);
      const isTidying = !this.#promising.has(block);
      return { table: 'cells', key: blockKey(block), value: packBlock(records), isTidying };
    });
    if (changes.length > 0) out.persist(changes, this.#promising.size > 0 ? 'strict' : 'relaxed');
    this.#promising.clear();
    out.emit({ type: 'replica.slotsChanged', slots });
  }

  #keepForgotten(slots: Iterable<[number, View | null]>, out: ReplicaOut): void {
    const kept = new Map(slots);
    const value = kept.size > 0 ? packForgotten(kept) : undefined;
    out.persist([{ table: 'meta', key: FORGOTTEN_KEY, value }], 'strict');
  }
}

function isAlike(a: View, b: View): boolean {
  if (a === b) return true;
  return a.isClosed === b.isClosed && isSameList(a.owners, b.owners) && seniorOf(a) === seniorOf(b);
}

/** Whether two slots certainly have equal records. One message gives the same objects to all of its slots. */
function isSameRecord(a: Slot, b: Slot): boolean {
  if (a.view !== b.view || a.before !== b.before || a.retained !== b.retained) return false;
  if (a.promised !== b.promised || a.accepted !== b.accepted) return false;
  if (a.collected !== b.collected || a.raised !== b.raised) return false;
  for (const replica of a.cells.keys()) {
    if (a.cells.get(replica) !== b.cells.get(replica)) return false;
  }
  return true;
}

function hasLostCell({ cells }: Slot): boolean {
  for (const state of cells.values()) if (state === 'lost') return true;
  return false;
}

/** Whether the items of the slot are kept although no new owner needs them. */
export function isLastCopy({ retained }: Slot): boolean {
  return retained?.replicas.length === 0;
}

function isOpen(known: Slot): boolean {
  const { accepted, retained } = known;
  return accepted !== null || (retained !== null && !isLastCopy(known)) || !holdsAll(known);
}

/** Whether each of this peer's cells has its data. */
export function holdsAll({ cells }: Slot): boolean {
  for (const state of cells.values()) if (state !== 'holding') return false;
  return true;
}

/**
 * Whether the peer has a part in the slot. If it ever had, its promises and the new owners of its cells must be stored;
 * views of other slots are only cached.
 */
function isPartOf({ cells, retained, promised }: Slot): boolean {
  return cells.size > 0 || retained !== null || promised !== null;
}

/** The replicas whose data for the slot's view is here. */
export function holdingReplicas({ cells }: Slot): number[] {
  const replicas: number[] = [];
  cells.forEach((state, replica) => {
    if (state === 'holding') replicas.push(replica);
  });
  return replicas;
}

export function learningReplicas({ cells }: Slot): number[] {
  const replicas: number[] = [];
  cells.forEach((state, replica) => {
    if (state === 'learning' || state === 'relearning') replicas.push(replica);
  });
  return replicas;
}

export function isOfLineage(slot: Slot, view: View): boolean {
  return isSameLineage(slot.view.lineage, view.lineage);
}

function toRecord(known: Slot): SlotRecord {
  const { slot, view, before, cells, promised, accepted, retained, collected, raised } = known;
  return {
    slot,
    view,
    before,
    cells: [...cells].map(([replica, state]) => ({ replica, state })),
    promised,
    accepted,
    retained: retained && { epoch: retained.epoch, replicas: [...retained.replicas] },
    collected,
    raised,
  };
}
