import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { From } from '../routing/router.ts';
import type { Backoff } from './backoff.ts';
import type { ItemTable } from './content/item-table.ts';
import type { LargeValues, ValueDisk } from './content/large-values.ts';
import type { ElementRange } from './content/partition-key.ts';
import type { VaultRuns } from './content/vault-runs.ts';
import type { Version } from './content/version.ts';
import type { Confirmations } from './views/confirmations.ts';
import type { LastWords } from './views/last-words.ts';
import type { LockTable, Part } from './locks/lock-table.ts';
import type { Outcome } from './locks/plan.ts';
import type { SettledOf } from './locks/settled.ts';
import type { OwnerPost } from './views/owner-post.ts';
import type { Cell, Placement } from './views/placement.ts';
import type {
  ItemWriter,
  ReplicaConfig,
  ReplicaOut,
  ReplicaRouter,
  StandbyState,
} from './replica-contract.ts';
import type { Item, ReplicaAnswer, ReplicaRequest, ReplicaRouted } from './replica-message.ts';
import type { Fences } from './snapshot/fences.ts';
import { SlotGroups, slotsOf, type SlotRuns } from './views/slot-runs.ts';
import type { SlotTable } from './views/slot-table.ts';
import type { View } from './views/view.ts';

/** What the other modules need of standby copies. */
export interface StandbyPort {
  /** This peer's copy; null without a consistent one. Only for reads that may be outdated. */
  readonly table: { readonly items: ItemTable; floorOf(slot: number): number } | null;
  /** The same, if transactions may read it. */
  readonly committed: StandbyPort['table'];
  readonly state: StandbyState | null;
  /** Calls back once `table` has the items of a copy that is on disk, unless the read is over by then. */
  loadFor(read: { readonly slot: number; isOver(): boolean; go(): void }, out: ReplicaOut): void;
  /** The outcome is about to be applied to the part. */
  onDecided(part: Part, outcome: Outcome, out: ReplicaOut): void;
  /** Fills those of the slots that are empty here from the copy, before they are copied from their owners. */
  seed(slots: readonly number[], out: ReplicaOut): void;
}

/** What the parts of the replica keeper share. */
export type ReplicaParts = {
  readonly ring: RingState;
  readonly placement: Placement;
  readonly items: ItemTable;
  readonly values: LargeValues;
  readonly slots: SlotTable;
  readonly lastWords: LastWords;
  readonly confirmations: Confirmations;
  readonly router: ReplicaRouter;
  readonly post: OwnerPost<ReplicaRequest, ReplicaRouted>;
  readonly locks: LockTable;
  readonly fences: Fences;
  readonly backoff: Backoff;
  readonly vaultRuns: VaultRuns;
  readonly config: ReplicaConfig;
  /** The peer that holds the cells of this browser, if that is another one. */
  holder(): PeerId | null;
  /** Null until its code has loaded; missing where there are no standby copies, as in the explorers. */
  standby?(): StandbyPort | null;
  /** Whether this peer's page is hidden on a phone. Missing in the explorers, as is `hasCrowd`. */
  isHidden?(): boolean;
  /** Whether a crowd observes the key or partition at this peer. */
  hasCrowd?(key: string): boolean;
  readonly knownEnds: KeeperPorts['knownEnds'];
  /** Stores the items that are newer than those here. */
  apply(items: readonly Item[], durability: 'strict' | 'relaxed', out: ReplicaOut): void;
  /** This version was committed; a newer one may be here already. */
  confirm(item: Item, out: ReplicaOut): void;
  /** These items were committed together, and are about to be stored. */
  together(
    items: readonly { readonly key: string; readonly version: Version | null }[],
    out: ReplicaOut,
  ): void;
  /** Copies the slot's newer items from another owner. */
  copy(source: PeerId, slot: number, out: ReplicaOut, onEnd: () => void): void;
  /** This peer has asked the owner to accept views that give it further cells of these slots. */
  copyFrozen(owner: PeerId, slots: readonly number[], out: ReplicaOut): void;
  /** Forgets keys of a slot. */
  drop(keys: readonly string[], out: ReplicaOut): void;
  /** Drops all items of slots that other peers own. */
  empty(slots: readonly number[], out: ReplicaOut): void;
  /** Schedules the next check of work in progress. */
  wake(out: ReplicaOut): void;
  /** Calls `go` once all earlier writes are durable. */
  whenKept(go: () => void): void;
  /** There is a request for the slot: if goodbyes have cost it its majority, it is taken over at once. */
  need(slot: number, out: ReplicaOut): void;
  /** The owner may have vanished: if so, the senior's half may have to replace it. */
  doubt(owner: PeerId, out: ReplicaOut, sinceMs?: number): void;
};

/** What the keeper needs besides messages: from the transactions, which build on it, and from the links. */
export type KeeperPorts = {
  readonly write: ItemWriter;
  /** Asks a peer which transactions it knows to be settled: this is part of the data of its slots. */
  learnEnds(source: PeerId, near: Cell, timeoutMs: number, onDone: (isDone: boolean) => void): void;
  /** What this peer would answer; null if that takes several messages. */
  readonly knownEnds: () => SettledOf[] | null;
  noteEnds(runs: readonly SettledOf[]): void;
  /** Whether others may still need this peer for some transaction. */
  isNeeded(): boolean;
  /** Whether this peer has lately taken part in a commit that a user waits for. */
  readonly hasForeground?: () => boolean;
  /** One turn on ranges at a time, in which later writers wait. Missing where there are no transactions. */
  readonly turns?: {
    /** Calls back when the turn has begun, or cannot be had within `waitMs`. */
    take(
      ranges: readonly { readonly partition: string; readonly range: ElementRange }[],
      waitMs: number,
      onDone: () => void,
    ): void;
    end(): void;
  };
  /** Whether there is a link to any peer that seems alive. */
  isConnected(): boolean;
  /** The name that the peer's page has given it, if it is known. */
  readonly labelOf?: (peer: PeerId) => string | null;
  /** When the peer's browser first joined, by its own clock, if that is known. */
  readonly firstVisitMsOf?: (peer: PeerId) => number | null;
  /** Milliseconds since the epoch. */
  readonly wallMs?: () => number;
  /** The clock of the outbox, also between steps. */
  readonly nowMs?: () => number;
  /** Missing if all values stay in memory. */
  readonly disk?: ValueDisk;
};

export function answer(
  router: ReplicaRouter,
  { trail, request }: From,
  payload: ReplicaAnswer,
): void {
  router.answer({ trail, request, payload });
}

/** Adopts the views of an answer that fit this network. Returns the number of slots for which they were newer. */
export function adoptViews(
  { slots, placement }: Pick<ReplicaParts, 'slots' | 'placement'>,
  groups: readonly { readonly slots: SlotRuns; readonly view: View }[],
  out: ReplicaOut,
): number {
  let newerCount = 0;
  for (const { slots: runs, view } of groups) {
    if (view.owners.length !== placement.degree) continue;
    for (const slot of slotsOf(runs)) {
      if (slot < placement.slotCount && slots.adopt(slot, view, null)) newerCount += 1;
    }
  }
  slots.flush(out);
  return newerCount;
}

/** Whether the key was deleted with this version or a later one, and the deletion is forgotten here. */
export function isForgotten(
  { items, slots, placement }: Pick<ReplicaParts, 'items' | 'slots' | 'placement'>,
  { key, version }: Pick<Item, 'key' | 'version'>,
): boolean {
  const collected = slots.get(placement.slotOf(key))?.collected ?? 0;
  return version.counter <= collected && items.get(key) === null;
}

/** Equal if two peers have the same content of a slot; empty for an unknown slot. */
export function contentDigest({ items, slots }: ReplicaParts, slot: number): string {
  return digestWithFloors(items.digest(slot), slots.get(slot) ?? { collected: 0, raised: 0 });
}

export function digestWithFloors(
  digest: string,
  { collected, raised }: { readonly collected: number; readonly raised: number },
): string {
  return digest === '' && collected === 0 && raised === 0 ? '' : `${digest} ${collected} ${raised}`;
}

/** Slots grouped by their views, for messages. */
export class ViewGroups {
  readonly #groups = new SlotGroups<View>();

  add(slot: number, view: View): void {
    this.#groups.add(viewKey(view), slot, view);
  }

  get isEmpty(): boolean {
    return this.#groups.isEmpty;
  }

  toMessage(): { slots: SlotRuns; view: View }[] {
    return this.#groups.map((view, slots) => ({ slots, view }));
  }
}

/** Collects slots by their views and the views before those, for a `view.chosen` message. */
export class ChosenGroups {
  readonly #groups = new SlotGroups<{ view: View; before: View | null }>();

  add(slot: number, view: View, before: View | null): void {
    this.#groups.add(`${viewKey(view)} ${before ? viewKey(before) : ''}`, slot, { view, before });
  }

  get isEmpty(): boolean {
    return this.#groups.isEmpty;
  }

  toMessage(): Extract<ReplicaRequest, { type: 'view.chosen' }> {
    return { type: 'view.chosen', groups: this.#groups.map((of, slots) => ({ slots, ...of })) };
  }
}

const keys = new WeakMap<View, string>();

/** Equal for equal views, and different for others. */
export function viewKey(view: View): string {
  let key = keys.get(view);
  if (key === undefined) {
    const { lineage, epoch, owners, since, isClosed } = view;
    const name = `${lineage.foundedAtMs} ${lineage.id} ${epoch}${isClosed ? ' closed' : ''}`;
    key = `${name} ${owners.join(' ')} ${since.join(' ')}`;
    keys.set(view, key);
  }
  return key;
}

/** The counter that a key has here: a key without a value has at least the counter of forgotten deletions. */
export function counterOf({ items, slots, placement }: CounterParts, key: string): number {
  const item = items.get(key);
  const counter = item?.version.counter ?? 0;
  if (item && item.value !== null) return counter;
  const { collected = 0, raised = 0 } = slots.get(placement.slotOf(key)) ?? {};
  return Math.max(counter, collected, raised);
}

type CounterParts = Pick<ReplicaParts, 'items' | 'slots' | 'placement'>;
