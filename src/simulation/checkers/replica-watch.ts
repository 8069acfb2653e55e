import { slotsOfBlock } from '../../core/replication/views/slot-records.ts';
import { isSameList, type PeerId } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { parseItem } from '../../core/replication/content/item-table.ts';
import { PART_PREFIX } from '../../core/replication/locks/part-prefix.ts';
import type { PartRecord } from '../../core/replication/locks/part-record.ts';
import type { Placement } from '../../core/replication/views/placement.ts';
import type { CellState } from '../../core/replication/replica-contract.ts';
import type { ReplicaKeeper } from '../../core/replication/replica-keeper.ts';
import { compareVersions, type Version } from '../../core/replication/content/version.ts';
import {
  compareBallots,
  isSameLineage,
  type Accepted,
  type Ballot,
  type View,
} from '../../core/replication/views/view.ts';
import type { Violation } from './ring-watch.ts';
import { SETTLED_PREFIX } from '../../core/transaction/ledger.ts';
import type { SimulatedPeer, Simulation } from '../world/simulation.ts';
import type { SimulatedImage } from '../world/simulated-store.ts';

/** A slot's record at one peer at one moment. */
export type KeptSlot = {
  readonly view: View;
  readonly cells: ReadonlyMap<number, CellState>;
  readonly promised: Ballot | null;
  readonly accepted: Accepted | null;
};

/** The observed state of one peer. */
type Seen = {
  /** The keeper of its current or last run. */
  keeper: ReplicaKeeper | null;
  /** Slots that this run has reported as changed, and that have not been checked yet. */
  readonly changed: Set<number>;
  /** The records that this run has in memory. */
  readonly current: Map<number, KeptSlot>;
  /** Records that are on its disk, or older ones: it must still know these after any crash. */
  readonly durable: Map<number, KeptSlot>;
  /** Dropped records whose deletion may not be durable yet, with the number of deletions. */
  readonly dropping: Map<number, number>;
  /** When it was last found damaged. */
  damagedMs: number;
};

/** A write that was acknowledged this long after a store was damaged was not in the store at that time. */
const HARM_MS = 20_000;

/** Number of newest views remembered for each slot: a write was acknowledged in one of these. */
const VIEW_COUNT_MAX = 4;

/**
 * Checks views, cells and promises after every step that changes any. The cost depends on the number of changed slot
 * records. Invariants:
 *
 * 1. `view`: for each lineage, slot and epoch at most one view ever exists at any peer.
 * 2. `cell`: a cell is only at the peer that its view names as its owner. With 1 it follows that no two peers have
 *    the same cell active in one epoch.
 * 3. `promise`: the epoch of a slot's record at a peer never decreases, nor does the promise within an epoch. After a
 *    restart neither is lower than its last durable value.
 * 4. `durable`: when a write is acknowledged, the stores of a majority of the cells of one of the slot's last views
 *    have it, possibly only with a lock, or a newer one. A store that was damaged since counts as having it:
 *    `LossGuard` decides which losses are allowed.
 *
 * A record that a store reports as damaged counts as never written.
 */
export class ReplicaWatch {
  readonly #sim: Simulation;
  readonly #report: (violation: Omit<Violation, 'atMs'>) => void;
  readonly #seen = new Map<SimulatedPeer, Seen>();
  /** The views of each slot in the order of their epochs, including those of other lineages. */
  readonly #views = new Map<number, View[]>();
  #placement: Placement | null = null;
  #viewCount = 0;
  #changeCount = 0;

  constructor(sim: Simulation, report: (violation: Omit<Violation, 'atMs'>) => void) {
    this.#sim = sim;
    this.#report = report;
    sim.onUp.push((host, damaged) => this.#onUp(host, damaged));
    sim.onEvent.push((host, event) => {
      // The peer drops all records of a network that is given up, before it restarts.
      if (event.type === 'lineage.over') this.#of(host).durable.clear();
      if (event.type !== 'replica.slotsChanged') return;
      const { changed } = this.#of(host);
      for (const slot of event.slots) changed.add(slot);
    });
    sim.onStep.push(host => this.#onStep(host));
  }

  /** Number of different views seen in all slots. */
  get viewCount(): number {
    return this.#viewCount;
  }

  /** Number of checked changes of slot records. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** Slots with at least one known view. */
  get slots(): Iterable<number> {
    return this.#views.keys();
  }

  /** The newest view of the slot that any peer ever had, in the latest lineage. */
  newestView(slot: number): View | null {
    return this.#views.get(slot)?.at(-1) ?? null;
  }

  /** The peer's record of the slot that is, or was recently, in its store; null when there is none. */
  durable(host: SimulatedPeer, slot: number): KeptSlot | null {
    return this.#seen.get(host)?.durable.get(slot) ?? null;
  }

  /** Checks a write that was acknowledged to its caller. */
  onAcknowledged(key: string, version: Version): void {
    const placement = this.#placement;
    if (!placement) return;
    const slot = placement.slotOf(key);
    const views = this.#views.get(slot) ?? [];
    if (views.length === 0) return;
    const counts = views.map(
      ({ owners }) => owners.filter(owner => this.#has(owner, { slot, key, version })).length,
    );
    if (Math.max(...counts) >= placement.majority) return;
    const { counter, writer } = version;
    const most = `${Math.max(...counts)} of ${placement.degree} stores have it`;
    const text = `the write ${counter} of ${writer} to "${key}" was acknowledged, and ${most}`;
    this.#report({ check: 'durable', text });
  }

  #has(owner: PeerId, { slot, key, version }: { slot: number; key: string; version: Version }) {
    const host = this.#sim.hosts.get(owner);
    if (!host) return false;
    const harmedMs = host.store.isHarmed ? this.#sim.nowMs : this.#of(host).damagedMs;
    if (this.#sim.nowMs - harmedMs < HARM_MS) return true;
    const item = parseItem(host.store.get('items', key));
    if (item && compareVersions(item.version, version) >= 0) return true;
    if (hasLocked(host, key, version)) return true;
    if (item) return false;
    // If the key was deleted since, and the deletion was removed, that counts as newer, too.
    return (host.peer?.keeper?.slot(slot)?.collected ?? 0) >= version.counter;
  }

  #of(host: SimulatedPeer): Seen {
    const known = this.#seen.get(host);
    if (known) return known;
    const seen: Seen = {
      keeper: null,
      changed: new Set(),
      current: new Map(),
      durable: new Map(),
      dropping: new Map(),
      damagedMs: -Infinity,
    };
    this.#seen.set(host, seen);
    return seen;
  }

  #onUp(host: SimulatedPeer, damaged: SimulatedImage['damaged']): void {
    const seen = this.#of(host);
    seen.keeper = null;
    seen.changed.clear();
    seen.current.clear();
    // It is unknown whether these deletions became durable before the crash.
    for (const slot of seen.dropping.keys()) seen.durable.delete(slot);
    seen.dropping.clear();
    if (damaged.length > 0) seen.damagedMs = this.#sim.nowMs;
    for (const { table, key } of damaged) {
      // No other record contains these locks, so all cells have to learn from the other owners.
      const isAny = table === 'transactions' && !key?.startsWith(SETTLED_PREFIX);
      if (key === null || isAny) seen.durable.clear();
      else if (table === 'cells') {
        for (const slot of slotsOfBlock(Number(key))) seen.durable.delete(slot);
      } else if (table === 'items' && this.#placement) {
        seen.durable.delete(this.#placement.slotOf(key));
      }
    }
  }

  #onStep(host: SimulatedPeer): void {
    const keeper = host.peer?.keeper;
    if (!keeper) return;
    const seen = this.#of(host);
    if (seen.keeper !== keeper) this.#begin(host, keeper, seen);
    if (seen.changed.size === 0) return;
    const changed = new Map<number, KeptSlot | null>();
    for (const slot of seen.changed) {
      const record = keeper.slot(slot);
      const kept = record && {
        view: record.view,
        cells: new Map(record.cells),
        promised: record.promised,
        accepted: record.accepted,
      };
      this.#check(host, slot, kept, seen.current.get(slot) ?? null);
      changed.set(slot, kept);
      if (kept) seen.current.set(slot, kept);
      else seen.current.delete(slot);
      if (!kept) seen.dropping.set(slot, (seen.dropping.get(slot) ?? 0) + 1);
    }
    seen.changed.clear();
    this.#sim.whenDurable(host, () => noteDurable(seen, changed));
  }

  /** Checks the first state of a new run: it must include everything that was durable. */
  #begin(host: SimulatedPeer, keeper: ReplicaKeeper, seen: Seen): void {
    seen.keeper = keeper;
    this.#placement ??= keeper.placement;
    for (const [slot, kept] of seen.durable) {
      seen.current.set(slot, kept);
      if (keeper.slot(slot)) continue;
      const text = `${host.id} came back and has forgotten slot ${slot}, epoch ${kept.view.epoch}`;
      this.#report({ check: 'promise', text });
    }
    for (const { slot } of keeper.slots()) seen.changed.add(slot);
  }

  #check(host: SimulatedPeer, slot: number, kept: KeptSlot | null, before: KeptSlot | null): void {
    this.#changeCount += 1;
    if (!kept) return;
    const { view, cells, promised } = kept;
    this.#checkView(host, slot, view);
    for (const [replica, state] of cells) {
      const owner = view.owners[replica];
      if (owner === host.id) continue;
      const whose = `epoch ${view.epoch} gives it to ${owner ?? 'nobody'}`;
      const text = `${host.id} has cell ${replica} of slot ${slot} ${state}, and ${whose}`;
      this.#report({ check: 'cell', text });
    }
    if (!before || !isSameLineage(before.view.lineage, view.lineage)) return;
    const went = `${host.id} went back in slot ${slot}`;
    if (view.epoch < before.view.epoch) {
      const text = `${went}: from epoch ${before.view.epoch} to ${view.epoch}`;
      this.#report({ check: 'promise', text });
    } else if (view.epoch === before.view.epoch && compareBallots(promised, before.promised) < 0) {
      const [then, now] = [before.promised, promised].map(nameOf);
      this.#report({ check: 'promise', text: `${went}: promised ${then}, now ${now}` });
    }
  }

  #checkView(host: SimulatedPeer, slot: number, view: View): void {
    const views = this.#views.get(slot) ?? [];
    this.#views.set(slot, views);
    const known = views.find(
      ({ lineage, epoch }) => epoch === view.epoch && isSameLineage(lineage, view.lineage),
    );
    if (known) {
      if (known === view || isSameGroup(known, view)) return;
      const [one, two] = [known, view].map(
        ({ owners, since }) => `${owners.join()} since ${since.join()}`,
      );
      const text = `slot ${slot} has two views of epoch ${view.epoch}: ${one}; ${two} at ${host.id}`;
      return this.#report({ check: 'view', text });
    }
    const newest = views.at(-1);
    const isOther = newest && !isSameLineage(newest.lineage, view.lineage);
    // A view that is older than all remembered ones cannot be compared any more.
    const first = views[0];
    if (!isOther && views.length >= VIEW_COUNT_MAX && first && view.epoch < first.epoch) return;
    this.#viewCount += 1;
    const index = isOther ? views.length : views.findIndex(({ epoch }) => epoch > view.epoch);
    views.splice(index === -1 ? views.length : index, 0, view);
    if (views.length > VIEW_COUNT_MAX) views.shift();
  }
}

/**
 * Casts the record without validation, which would be slow for every write: its peer wrote it, and the simulated
 * store changes nothing.
 */
function partOf(value: Value): PartRecord | null {
  const isPart = typeof value === 'object' && value !== null && 'plan' in value;
  return isPart ? (value as unknown as PartRecord) : null;
}

/** Whether the peer's store has the value of this version in the lock of its transaction. */
export function hasLocked({ store }: SimulatedPeer, key: string, version: Version): boolean {
  const run = ` ${version.incarnation} ${version.writer}`;
  for (const row of store.rows('transactions')) {
    // Skips the records of other transactions by their names, which is cheap.
    if (!row.key.startsWith(PART_PREFIX) || !row.key.endsWith(run)) continue;
    const part = partOf(row.value);
    if (!part) continue;
    const isLocked = part.locked.some(number => {
      const item = part.plan.items[number];
      if (item?.key !== key) return false;
      const counter = part.votes.find(vote => vote.item === number)?.counter;
      // An owner that received the lock from another one has not voted, and does not know the counter of a blind
      // write.
      const before = item.op === 'blind' ? (counter ?? version.counter - 1) : item.base;
      const hasValue = part.values.some(value => value.item === number);
      const last = before + 1 + (item.earlierCount ?? 0);
      const isBetween = version.counter > before && version.counter <= last;
      return hasValue && isBetween;
    });
    if (isLocked) return true;
  }
  return false;
}

function noteDurable(seen: Seen, changed: ReadonlyMap<number, KeptSlot | null>): void {
  for (const [slot, kept] of changed) {
    if (kept) {
      // Views of slots without own cells are kept only in memory.
      const isOwn = kept.cells.size > 0 || kept.promised !== null;
      if (isOwn || seen.durable.has(slot)) seen.durable.set(slot, kept);
      continue;
    }
    seen.durable.delete(slot);
    const droppingCount = (seen.dropping.get(slot) ?? 1) - 1;
    if (droppingCount > 0) seen.dropping.set(slot, droppingCount);
    else seen.dropping.delete(slot);
  }
}

function isSameGroup(a: View, b: View): boolean {
  return isSameList(a.owners, b.owners) && isSameList(a.since, b.since);
}

function nameOf(ballot: Ballot | null): string {
  return ballot ? `${ballot.counter} of ${ballot.peer}` : 'nothing';
}
