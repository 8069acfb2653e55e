import { addTo, pushTo, type PeerId } from '../../kernel/machine.ts';
import { Copier, type OnCopied } from '../content/copier.ts';
import { all } from '../lineage/roll-call.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { SlotTable } from '../views/slot-table.ts';
import type { CopyTable } from './copy-table.ts';
import type { Coverage } from './coverage.ts';

/** Timeout of a request for a portion. No call waits for it, and the link may be slow. */
const COPY_MS = 10_000;

/** A draft that has items needs mostly lists of versions, which round trips limit. So it asks for several at once. */
const LANE_COUNT = 8;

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
  #running: { readonly source: PeerId; readonly slots: readonly number[] } | null = null;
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
    if (this.#isStopped || this.endMs !== null) return;
    const open = this.#openSlots();
    const { post } = this.#parts;
    if (this.#running && !post.isSuspected(this.#running.source)) return;
    // The requests to a source that has vanished would take seconds to fail.
    this.#copier.onEmptied(this.#running?.slots ?? []);
    this.#running = null;
    if (open.length === 0) return void (this.endMs = out.now);
    const [source, slots] = this.#nextSource(open, out) ?? [];
    if (source === undefined || !slots) return;
    for (const slot of slots) this.#prepare(slot);
    this.#attemptCounts.set(source, (this.#attemptCounts.get(source) ?? 0) + 1);
    const running = { source, slots };
    this.#running = running;
    const laneCount = this.#draft.items.size > 0 ? LANE_COUNT : 1;
    let didGain = false;
    const lanes = Array.from({ length: laneCount }, (_, lane) => (go: () => void) => {
      const own = slots.filter(slot => slot % laneCount === lane);
      this.#copy(source, own, out, gainedCount => {
        didGain ||= gainedCount > 0;
        go();
      });
    });
    all(lanes, () => {
      if (this.#running !== running) return;
      this.#running = null;
      if (didGain) this.advance(out);
    });
  }

  /** Calls back with the number of cells that it has copied. */
  #copy(source: PeerId, slots: number[], out: ReplicaOut, onEnd: (count: number) => void): void {
    const asked = new Map(slots.map(slot => [slot, this.#coverage.sources(slot, this.#fromMs)]));
    const onCopied: OnCopied = copied => {
      if (this.#isStopped) return;
      let count = 0;
      for (const [slot, held] of copied) {
        const collected = this.#slots.get(slot)?.collected ?? 0;
        if (collected > 0) this.#draft.floors.set(slot, collected);
        for (const { owner, replica } of asked.get(slot) ?? []) {
          if (owner !== source || !held.some(one => one.replicas.includes(replica))) continue;
          addTo(this.#copied, slot, replica);
          count += 1;
        }
      }
      onEnd(count);
    };
    this.#copier.copy(source, slots, out, onCopied, { requestTimeoutMs: COPY_MS });
  }

  #openSlots(): number[] {
    const { slotCount, recoveryQuorum } = this.#parts.placement;
    const slots = Array.from({ length: slotCount }, (_, slot) => slot);
    return slots.filter(slot => (this.#copied.get(slot)?.size ?? 0) < recoveryQuorum);
  }

  /** Of the owners that were asked least often, one with the most cells: it may be the only source that is needed. */
  #nextSource(open: readonly number[], out: ReplicaOut): readonly [PeerId, number[]] | undefined {
    const cellSlots = new Map<PeerId, number[]>();
    for (const slot of open) {
      for (const { owner, replica } of this.#coverage.sources(slot, this.#fromMs)) {
        if (!this.#copied.get(slot)?.has(replica)) pushTo(cellSlots, owner, slot);
      }
    }
    const [best] = [...cellSlots]
      .filter(([owner]) => !this.#parts.post.isSuspected(owner))
      .map(([owner, slots]) => {
        const attemptCount = this.#attemptCounts.get(owner) ?? 0;
        return { owner, slots, attemptCount, gain: slots.length + out.random() };
      })
      .sort((a, b) => a.attemptCount - b.attemptCount || b.gain - a.gain);
    return best && [best.owner, [...new Set(best.slots)]];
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
