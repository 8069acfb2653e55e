import type { PeerId, PeerRef } from '../../kernel/machine.ts';
import type { Copier, OnCopied } from '../content/copier.ts';
import type { OnResult, RegisterClient } from '../content/register-client.ts';
import type { Pending } from '../locks/plan.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { Item } from '../replica-message.ts';
import { viewKey, type ReplicaParts } from '../replica-parts.ts';
import type { FoundCopy } from '../standby/recovered-state.ts';
import type { Standby } from '../standby/standby.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import type { Absences } from './absences.ts';
import { originsKey } from './origins-key.ts';
import { AWAITED_KEY } from './reunions.ts';
import { all, type RollCall } from './roll-call.ts';
import type { MissingPeer } from './unknown-slots.ts';

/** Timeout of a request for a portion. A copy that is given up leaves keys unreadable, so it is generous. */
const COPY_MS = 10_000;

/** Slots whose views change during a copy are copied again. */
const ROUND_COUNT_MAX = 3;

/** The data of a slot, as complete as one of its cells had it. */
export type SlotCopy = {
  readonly items: readonly Item[];
  readonly collected: number;
  readonly raised: number;
};

/** All data of a network that can be reached. */
export type Gathered = {
  readonly type: 'gathered';
  readonly copies: ReadonlyMap<number, SlotCopy>;
  /** Open transactions at other peers. */
  readonly pending: readonly Pending[];
  /** The managers of open transactions that this peer can reach. */
  readonly managers?: ReadonlySet<PeerId>;
  /** The present runs of this peer and of its successors. */
  readonly running?: readonly PeerRef[];
  /** The youngest standby copy. */
  readonly standby?: FoundCopy | null;
  /** The age of the best of these copies; null if it is not known. */
  readonly ageMs?: number | null;
  /** The peers that block the network. */
  readonly missing: readonly MissingPeer[];
  /** For each slot without a copy, the peers that may have one. */
  readonly holders: ReadonlyMap<number, readonly MissingPeer[]>;
};

export type GatherResult = Gathered | { readonly type: 'notBlocked' };

type Tools = {
  readonly absences: Absences;
  readonly rollCall: RollCall;
  readonly copier: Copier;
  readonly register: RegisterClient;
  readonly standby: Standby | null;
};

type Job = {
  /** The latest copy of each slot; its items are added when their values are read. */
  readonly copies: Map<number, Omit<SlotCopy, 'items'> & { items: readonly Item[] }>;
  readonly pending: Pending[];
  /** The number of copies that wait for the disk, and what follows when none does. */
  readingCount: number;
  onRead(): void;
};

/**
 * Collects the data for a network that continues this one: the newest version of every item that any reachable owner
 * has, of blocked slots and of all others. It only reads from other peers.
 */
export class Gatherer {
  readonly #parts: ReplicaParts;
  readonly #tools: Tools;
  #jobCount = 0;

  constructor(parts: ReplicaParts, tools: Tools) {
    this.#parts = parts;
    this.#tools = tools;
  }

  /** Whether items of other peers' slots are needed here. */
  get isBusy(): boolean {
    return this.#jobCount > 0;
  }

  /** `isForGood`: a network that waits for a former one is gathered even if it is not blocked. */
  start(isForGood: boolean, onResult: (result: GatherResult) => void, out: ReplicaOut): void {
    // A failed read will count as proof that a slot is blocked, so it must ask the absent owners, too.
    this.#parts.backoff.resume(out);

    this.#isNeeded(isForGood, out, isNeeded => {
      if (!isNeeded) return onResult({ type: 'notBlocked' });
      const { missing } = this.#tools.absences.current;
      const job: Job = { copies: new Map(), pending: [], readingCount: 0, onRead: () => {} };
      this.#jobCount += 1;
      this.#round(job, this.#allSlots, 1, out, () => {
        this.#jobCount -= 1;
        const { copies, pending } = job;
        const holders = this.#holders(job, missing);
        const managers = this.#reachableManagers(pending);
        const running = [this.#parts.ring.self, ...this.#parts.ring.successors];
        const gathered = {
          type: 'gathered',
          copies,
          pending,
          managers,
          running,
          missing,
          holders,
        } as const;
        const { standby } = this.#tools;
        job.onRead = () => {
          if (!standby) return onResult(gathered);
          standby.find(holders.size === 0, out, found => {
            const { ageMs } = standby.best(holders.size / this.#allSlots.length);
            onResult({ ...gathered, standby: found, ageMs });
          });
        };
        if (job.readingCount === 0) job.onRead();
      });
    });
  }

  #reachableManagers(pending: readonly Pending[]): Set<PeerId> {
    const { locks, ring, post } = this.#parts;
    const managers = [...locks.all(), ...pending].map(({ id }) => id.manager);
    return new Set(managers.filter(peer => peer === ring.self.peer || !post.isGone(peer)));
  }

  get #allSlots(): number[] {
    return Array.from({ length: this.#parts.placement.slotCount }, (_, slot) => slot);
  }

  #isNeeded(isForGood: boolean, out: ReplicaOut, onDone: (isNeeded: boolean) => void): void {
    const { ring, config } = this.#parts;
    if (isForGood && ring.terms?.continues) return onDone(true);
    this.#confirm(out, isBlocked => {
      if (isBlocked || !isForGood) return onDone(isBlocked);
      const onResult: OnResult = found => onDone(found.type === 'value' && found.value !== null);
      this.#tools.register.get(AWAITED_KEY, config.requestTimeoutMs, onResult, out);
    });
  }

  /** Tries a read in each group that looks blocked: owners that said goodbye are replaced as soon as there is one. */
  #confirm(out: ReplicaOut, onDone: (isBlocked: boolean) => void): void {
    const { slots, config } = this.#parts;
    const { absences, register } = this.#tools;
    const samples = new Map<string, number>();
    for (const slot of absences.blocked().keys()) {
      const view = slots.view(slot);
      samples.set(view ? viewKey(view) : '', slot);
    }
    // A peer without a cell that has just started has not noticed yet who is missing.
    if (samples.size === 0 && ![...slots.all()].some(({ cells }) => cells.size > 0)) {
      samples.set('', 0);
    }
    let isBlocked = false;
    const reads = [...samples.values()].map(slot => (go: () => void) => {
      const onBase = (base: object | null): void => {
        isBlocked ||= base === null;
        go();
      };
      register.check(originsKey(slot, 0), config.requestTimeoutMs, onBase, out);
    });
    all(reads, () => onDone(isBlocked && absences.current.share > 0));
  }

  #round(job: Job, wanted: number[], round: number, out: ReplicaOut, onDone: () => void): void {
    const { slots } = this.#parts;
    this.#tools.rollCall.start(wanted, out, ({ answered }) => {
      const views = wanted.map(slot => slots.view(slot));
      for (const slot of wanted) {
        const known = slots.get(slot);
        if (known && (holdingReplicas(known).length > 0 || known.retained)) this.#keep(job, slot);
      }
      this.#copyFrom([...answered], { job, wanted }, out, () => {
        const moved = wanted.filter((slot, i) => slots.view(slot) !== views[i]);
        if (moved.length === 0 || round === ROUND_COUNT_MAX) return onDone();
        this.#round(job, moved, round + 1, out, onDone);
      });
    });
  }

  /** One source after the other: then equal slots cost only a digest. */
  #copyFrom(
    [source, ...others]: readonly PeerId[],
    work: { readonly job: Job; readonly wanted: readonly number[] },
    out: ReplicaOut,
    onDone: () => void,
  ): void {
    if (source === undefined) return onDone();
    const { copier, rollCall } = this.#tools;
    const { job, wanted } = work;
    const owned = wanted.filter(slot => rollCall.ownersOf(slot).includes(source));
    const onCopied: OnCopied = (copied, pending) => {
      for (const [slot, held] of copied) {
        if (held.some(({ replicas }) => replicas.length > 0)) this.#keep(job, slot);
      }
      for (const ofSlot of pending.values()) job.pending.push(...ofSlot);
      this.#copyFrom(others, work, out, onDone);
    };
    copier.copy(source, owned, out, onCopied, { requestTimeoutMs: COPY_MS });
  }

  /** The copy is kept apart from the table, which drops a slot as soon as this peer has no part in it. */
  #keep(job: Job, slot: number): void {
    const { slots, items, values } = this.#parts;
    const { collected = 0, raised = 0 } = slots.get(slot) ?? {};
    const copy = { items: [] as readonly Item[], collected, raised };
    job.copies.set(slot, copy);
    job.readingCount += 1;
    values.load([...items.in(slot)], filled => {
      copy.items = filled;
      if (--job.readingCount === 0) job.onRead();
    });
  }

  #holders({ copies }: Job, missing: readonly MissingPeer[]): Gathered['holders'] {
    const { slots, ring } = this.#parts;
    const holders = new Map<number, readonly MissingPeer[]>();
    for (const slot of this.#allSlots) {
      if (copies.has(slot)) continue;
      const owners = slots.view(slot)?.owners.filter(owner => owner !== ring.self.peer) ?? [];
      holders.set(slot, owners.length > 0 ? this.#tools.absences.describe(owners) : missing);
    }
    return holders;
  }
}
