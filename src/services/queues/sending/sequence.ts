/*
 * Segments that have a key are numbered by their lane instead of their sender. The commit that stores one advances
 * the lane's counter, so the numbers are the order of the commits, and no clock is involved. To a consumer of any
 * release they look like the segments of one sender.
 */

import { randomName } from '../../../kit/claims/index.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import type { Tabring, TransactionPartition, Value } from '../../../index.ts';
import type { Segment } from '../protocol.ts';
import {
  parseRow,
  segmentKey,
  sequenceKey,
  sequenceSchema,
  type SequenceRow,
  type StoredMessage,
} from '../rows.ts';

/** A lane's counter within one run of a transaction. */
export class Sequence {
  readonly lineage: string;
  readonly #ring: Tabring;
  readonly #rows: TransactionPartition;
  #row: SequenceRow;

  /** `stored` is the value of the counter's row. */
  constructor(
    ring: Tabring,
    rows: TransactionPartition,
    lineage: string,
    stored: Value | undefined,
  ) {
    this.lineage = lineage;
    this.#ring = ring;
    this.#rows = rows;
    // With a new name, the numbers of a deleted counter are not used again.
    this.#row =
      stored === undefined
        ? { session: `l${randomName(ring.environment)}`, last: 0 }
        : parseRow(sequenceSchema, sequenceKey(lineage), stored);
  }

  /** Reads the counter of the tab's lineage. Advancing the copy of another one would give two segments one name. */
  static async read(ring: Tabring, rows: TransactionPartition): Promise<Sequence> {
    for (;;) {
      const lineage = ring.lineage.id;
      const stored = await rows.get(sequenceKey(lineage));
      if (lineage === ring.lineage.id) return new Sequence(ring, rows, lineage, stored);
    }
  }

  get row(): SequenceRow {
    return this.#row;
  }

  /** Writes the messages as the lane's next segment. */
  append(sender: string, messages: readonly StoredMessage[]): Segment {
    this.#row = { ...this.#row, last: this.#row.last + 1 };
    const { session, last } = this.#row;
    const atMs = Math.round(sharedTime(this.#ring).now());
    const row = { lineage: this.lineage, messages, sender, atMs };
    this.#rows.put(sequenceKey(this.lineage), this.#row);
    this.#rows.put(segmentKey({ session, number: last }), row);
    return { ...row, session, number: last };
  }
}
