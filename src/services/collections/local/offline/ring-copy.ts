import type { StoredRow } from '../../model/index-entry.ts';
import { LocalCopy } from '../local-copy.ts';
import type { OperationContext } from '../../ring/operation-context.ts';
import { remotes, type CopySource } from '../contract.ts';
import { isSameValue } from '../../model/values/same-value.ts';

/** With more changed rows, all runs are read again. */
const SUSPECT_COUNT_MAX = 200;

/** Follows the stored rows of a collection in the ring, and finds where the local copy differs. */
export class RingCopy {
  readonly #copy: CopySource;
  /** The keys to compare; null for all. */
  #dirty: Set<string> | null = null;
  readonly #keys = new Set<string>();
  #isRead = false;

  constructor(context: OperationContext, onStale: () => void) {
    const { layout, open } = context;
    this.#copy =
      remotes.get(layout.store)?.copy(context, onStale) ??
      new LocalCopy({ layout, open, validator: { read: async row => row } }, onStale);
    this.#copy.listen(({ removed, added }) => {
      for (const key of removed) this.#keys.delete(key);
      for (const { key } of added) this.#keys.add(key);
      for (const key of [...removed, ...added.map(row => row.key)]) this.#dirty?.add(key);
    });
  }

  /** Whether the ring may have rows that were not read yet. */
  get isStale(): boolean {
    return !this.#copy.isComplete || this.#copy.hasOwnWrites;
  }

  /** Whether the last `read` was complete, so that a missing row is a deleted one. */
  get isRead(): boolean {
    return this.#isRead;
  }

  onWrite(key: string): void {
    this.#copy.onWrite(key);
  }

  /** The next `read` reads these rows, or all rows, without waiting for an observer to report them. */
  suspect(keys?: readonly string[]): void {
    const few = keys && keys.length <= SUSPECT_COUNT_MAX ? keys : undefined;
    this.#copy.suspect(few);
    if (!few) this.#dirty = null;
    for (const key of few ?? []) this.#dirty?.add(key);
  }

  async read(): Promise<void> {
    this.#isRead = false;
    await this.#copy.refresh();
    this.#isRead = true;
  }

  /** While `isRead`: the rows that differ from these. The caller applies them. */
  takeChanges(known: ReadonlyMap<string, StoredRow>): Map<string, StoredRow | undefined> {
    const changes = new Map<string, StoredRow | undefined>();
    for (const key of this.#dirty ?? new Set([...known.keys(), ...this.#keys])) {
      const row = this.#copy.get(key);
      if (!isSameValue(row, known.get(key))) changes.set(key, row);
    }
    this.#dirty = new Set();
    return changes;
  }

  stop(): void {
    this.#isRead = false;
    this.#copy.stop();
  }
}
