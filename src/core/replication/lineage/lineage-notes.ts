import * as v from 'valibot';
import { parserOf } from '../../kernel/schema.ts';
import { toRuns, slotRuns, slotsOf } from '../views/slot-runs.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { isSameLineage, lineage, type Lineage } from '../views/view.ts';

/** The key of the record in the store's table `meta`. */
export const NOTES_KEY = 'lineage';

const record = v.object({ of: lineage, settled: slotRuns });

export type NotesRecord = v.InferOutput<typeof record>;

export const parseNotes = parserOf(record);

/** The slots of a merging lineage that have been put back, as far as this peer was told. */
export class LineageNotes {
  readonly of: Lineage;
  readonly settled: Set<number>;
  #isDirty = false;

  constructor(of: Lineage, found: NotesRecord | null) {
    const known = found && isSameLineage(found.of, of) ? found : null;
    this.of = of;
    this.settled = new Set(known && slotsOf(known.settled));
  }

  /** Notes that the slot is settled, for good. */
  note(slot: number): void {
    if (this.settled.has(slot)) return;
    this.settled.add(slot);
    this.#isDirty = true;
  }

  flush(out: ReplicaOut): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const value = { of: this.of, settled: toRuns(this.settled) };
    out.persist([{ table: 'meta', key: NOTES_KEY, value }], 'strict');
  }
}
