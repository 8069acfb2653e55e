import type { Known } from '../../../kit/claims/index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { Recent } from '../../../kit/recent.ts';
import { keyOf } from '../refs.ts';
import type { Head, StateRow } from '../rows.ts';
import type { Ref } from '../types.ts';

const HEAD_COUNT_MAX = 10_000;
const STATE_BYTES_MAX = 32 * 2 ** 20;
const ENTRY_BYTES = 1_024;

/** The heads and states that this tab has last read or committed. Any of them may be stale. */
export class Copies {
  readonly #heads = new Recent<string, Known<Head>>(HEAD_COUNT_MAX);
  readonly #states = new Recent<string, StateRow>(STATE_BYTES_MAX);

  head(ref: Ref): Known<Head> | undefined {
    return this.#heads.use(keyOf(ref));
  }

  /** Keeps the head, unless a later one is known. */
  setHead(ref: Ref, known: Known<Head>): void {
    const kept = this.head(ref);
    if (kept?.head.origin === known.head.origin) {
      if (kept.head.revision > known.head.revision) return;
      if (kept.head.stamp === known.head.stamp && !known.version) return;
    }
    this.#heads.set(keyOf(ref), known);
  }

  /** Makes the next turn read the head, instead of assuming it. */
  doubt(ref: Ref): void {
    const kept = this.head(ref);
    if (kept) this.#heads.set(keyOf(ref), { head: kept.head, version: undefined });
  }

  forget(ref: Ref): void {
    this.#heads.delete(keyOf(ref));
  }

  /** The state that belongs to this head, if it is known. */
  state(head: Head): StateRow | undefined {
    const row = this.#states.use(head.birth);
    return row?.revision === head.stateAt ? row : undefined;
  }

  setState(birth: string, row: StateRow, bytes: number = sizeOf(row.value)): void {
    if ((this.#states.use(birth)?.revision ?? 0) > row.revision) return;
    this.#states.set(birth, row, ENTRY_BYTES + bytes);
  }

  clear(): void {
    this.#heads.clear();
    this.#states.clear();
  }
}
