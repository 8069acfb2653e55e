import { addTo, pushTo, type PeerId } from '../../kernel/machine.ts';
import { Copier } from '../content/copier.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { SlotTable } from '../views/slot-table.ts';
import type { CopyTable } from './copy-table.ts';
import type { Coverage } from './coverage.ts';

/** Timeout of a request for a portion. No call waits for it, and the link may be slow. */
const COPY_MS = 10_000;

/** The views and floors of a draft. It has no cells, and nothing of it is stored. */
class DraftSlots extends SlotTable {
  constructor() {
    super('' as PeerId, [], { slots: new Set(), isAll: false });
  }

  override flush(): void {}
}

/**
 * Brings a draft up to the commits that were decided before `fromMs`. It copies the difference of each slot from enough
 * cells to overlap with every majority, as a new owner does, and drops the items whose deletions they have forgotten.
 * The draft also gets parts of later commits, so it is consistent only after the logs have completed these.
 */
export class CatchUp {
  readonly #parts: ReplicaParts;
  readonly #coverage: Coverage;
  readonly #draft: CopyTable;
  readonly #fromMs: number;
  readonly #slots = new DraftSlots();
  readonly #copier: Copier;
  /** By slot, the replicas that have been copied. */
  readonly #copied = new Map<number, Set<number>>();
  /** The number of copies from each owner, so that one that fails does not keep the others from being asked. */
  readonly #attemptCounts = new Map<PeerId, number>();
  #isCopying = false;
  #isStopped = false;
  /** When the last slot was copied; null until then. */
  endMs: number | null = null;

  constructor(parts: ReplicaParts, coverage: Coverage, draft: CopyTable, fromMs: number) {
    this.#parts = parts;
    this.#coverage = coverage;
    this.#draft = draft;
    this.#fromMs = fromMs;
    this.#copier = new Copier({
      ...parts,
      items: draft.items,
      slots: this.#slots,
      apply: items => draft.put(this.#isStopped ? [] : items),
      drop: keys => draft.remove(this.#isStopped ? [] : keys),
      wake: () => {},
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#copier.onEmptied(this.#openSlots());
  }

  /** Must not be called before the coverage has passed `fromMs`: only then are the known views recent enough. */
  advance(out: ReplicaOut): void {
    if (this.#isCopying || this.#isStopped || this.endMs !== null) return;
    const open = this.#openSlots();
    if (open.length === 0) return void (this.endMs = out.now);
    const [source, slots] = this.#nextSource(open, out) ?? [];
    if (source === undefined || !slots) return;
    for (const slot of slots) this.#prepare(slot);
    this.#attemptCounts.set(source, (this.#attemptCounts.get(source) ?? 0) + 1);
    this.#isCopying = true;
    const asked = new Map(slots.map(slot => [slot, this.#coverage.sources(slot, this.#fromMs)]));
    this.#copier.copy(
      source,
      slots,
      out,
      copied => {
        this.#isCopying = false;
        if (this.#isStopped) return;
        let didGain = false;
        for (const [slot, held] of copied) {
          const collected = this.#slots.get(slot)?.collected ?? 0;
          if (collected > 0) this.#draft.floors.set(slot, collected);
          for (const { owner, replica } of asked.get(slot) ?? []) {
            if (owner !== source || !held.some(one => one.replicas.includes(replica))) continue;
            addTo(this.#copied, slot, replica);
            didGain = true;
          }
        }
        if (didGain) this.advance(out);
      },
      COPY_MS,
    );
  }

  #openSlots(): number[] {
    const { slotCount, recoveryQuorum } = this.#parts.placement;
    const all = Array.from({ length: slotCount }, (_, slot) => slot);
    return all.filter(slot => (this.#copied.get(slot)?.size ?? 0) < recoveryQuorum);
  }

  /** The owner that was asked least often, chosen at random so that standby copies share the load among the owners. */
  #nextSource(open: readonly number[], out: ReplicaOut): readonly [PeerId, number[]] | undefined {
    const bySource = new Map<PeerId, number[]>();
    for (const slot of open) {
      const cells = this.#coverage.sources(slot, this.#fromMs);
      const unread = cells.filter(({ replica }) => !this.#copied.get(slot)?.has(replica));
      for (const owner of new Set(unread.map(cell => cell.owner))) pushTo(bySource, owner, slot);
    }
    const ranked = [...bySource]
      .filter(([owner]) => !this.#parts.post.isSuspected(owner))
      .map(entry => ({ entry, rank: (this.#attemptCounts.get(entry[0]) ?? 0) + out.random() }));
    return ranked.sort((a, b) => a.rank - b.rank)[0]?.entry;
  }

  #prepare(slot: number): void {
    const view = this.#parts.slots.view(slot);
    if (view) this.#slots.adopt(slot, view, null);
    const known = this.#slots.get(slot);
    if (!known) return;
    known.collected = Math.max(known.collected, this.#draft.floorOf(slot));
    known.raised = Math.max(known.raised, known.collected);
  }
}
