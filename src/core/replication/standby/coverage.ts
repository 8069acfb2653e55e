import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { slotsOf } from '../views/slot-runs.ts';
import { isSameEpoch, type View } from '../views/view.ts';
import type { StandbyFollowOk } from './standby-message.ts';

/** A cell whose commits are in its owner's log from `fromMs` on. */
type Followed = { readonly view: View; readonly isFrozen: boolean; readonly fromMs: number };

/** What one owner's log has covered without a gap. */
type Report = {
  /** Equal while the owner reports the same cells. */
  text: string;
  cells: Map<number, Followed>;
  /** When the last request was sent that the owner has answered in full. */
  askedMs: number;
};

/**
 * Knows up to which time the logs of the owners have reported every commit. All times are those of this peer.
 *
 * A commit holds its locks at a majority of each key's cells from before it is decided, and a new cell inherits them. So
 * it is in the log of at least one of any `recoveryQuorum` cells that were followed all the time. A majority of active
 * cells shows that no newer view has replaced those, as it does for a read.
 */
export class Coverage {
  readonly #parts: Pick<ReplicaParts, 'slots' | 'placement'>;
  readonly #reports = new Map<PeerId, Report>();
  /** By slot, the latest time at which its known view, or an earlier one, was confirmed as the current one. */
  readonly #confirmedMs = new Map<number, number>();

  constructor(parts: Pick<ReplicaParts, 'slots' | 'placement'>) {
    this.#parts = parts;
  }

  /** Returns whether the owner's views or cells differ from its last answer. */
  onAnswer(
    owner: PeerId,
    { extent, groups }: Pick<StandbyFollowOk, 'extent' | 'groups'>,
    { askedMs, nowMs }: { readonly askedMs: number; readonly nowMs: number },
  ): boolean {
    if (extent === 'gap') this.forget(owner);
    const report = this.#reports.get(owner) ?? { text: '', cells: new Map(), askedMs: -Infinity };
    this.#reports.set(owner, report);
    if (extent === 'all') report.askedMs = askedMs;
    const text = JSON.stringify(groups);
    if (text === report.text) return false;
    const cells = new Map<number, Followed>();
    for (const { slots, view, holding, isFrozen } of groups) {
      for (const slot of slotsOf(slots)) {
        for (const replica of holding) {
          const cell = this.#parts.placement.cell(slot, replica);
          const known: Followed | undefined = report.cells.get(cell);
          const isSame = known !== undefined && known.view.since[replica] === view.since[replica];
          cells.set(cell, { view, isFrozen, fromMs: isSame ? known.fromMs : nowMs });
        }
      }
    }
    Object.assign(report, { text, cells });
    return true;
  }

  forget(owner: PeerId): void {
    this.#reports.delete(owner);
  }

  /**
   * The time before which all commits that were decided since `fromMs` have been reported. Null if too few cells of some
   * slot were followed since then: commits may have been missed for good.
   */
  completeMs(fromMs: number): number | null {
    const { placement, slots } = this.#parts;
    let completeMs = Infinity;
    for (let slot = 0; slot < placement.slotCount; slot++) {
      const view = slots.view(slot);
      const active: number[] = [];
      const followed: number[] = [];
      this.#eachCell(slot, (cell, { askedMs }) => {
        if (!cell.isFrozen && isSameEpoch(cell.view, view)) active.push(askedMs);
        if (cell.fromMs <= fromMs) followed.push(askedMs);
      });
      if (followed.length < placement.recoveryQuorum) return null;
      const confirmedMs = Math.max(this.confirmedMs(slot), latest(active, placement.majority));
      this.#confirmedMs.set(slot, confirmedMs);
      completeMs = Math.min(completeMs, confirmedMs, latest(followed, placement.recoveryQuorum));
    }
    return Math.max(fromMs, completeMs);
  }

  confirmedMs(slot: number): number {
    return this.#confirmedMs.get(slot) ?? -Infinity;
  }

  /** The cells of the slot that have applied every commit for which they held a lock at `atMs`. */
  sources(slot: number, atMs: number): { readonly owner: PeerId; readonly replica: number }[] {
    const sources: { owner: PeerId; replica: number }[] = [];
    this.#eachCell(slot, ({ fromMs }, { askedMs }, owner, replica) => {
      if (askedMs >= Math.max(atMs, fromMs)) sources.push({ owner, replica });
    });
    return sources;
  }

  /** Visits the followed cells of the slot's known view. */
  #eachCell(
    slot: number,
    visit: (cell: Followed, report: Report, owner: PeerId, replica: number) => void,
  ): void {
    const { placement, slots } = this.#parts;
    const view = slots.view(slot);
    view?.owners.forEach((owner, replica) => {
      const report = this.#reports.get(owner);
      const cell = report?.cells.get(placement.cell(slot, replica));
      if (report && cell && cell.view.since[replica] === view.since[replica]) {
        visit(cell, report, owner, replica);
      }
    });
  }
}

/** The latest time that this many of the times reach. */
function latest(times: number[], count: number): number {
  return times.sort((a, b) => (a < b ? 1 : -1))[count - 1] ?? -Infinity;
}
