import type { Value } from '../../../index.ts';
import { isSameValue } from '../../collections/remote/client-side.ts';

/** The pause before a source reads again after a failure. */
export const RETRY_MS = 1_000;

/** Keys that have changed, with their former entries. */
export type Replaced = ReadonlyMap<string, Value | undefined>;

/** Entries that change, for all subscriptions with the same topic and scope. It holds only what these may see. */
export abstract class Source {
  readonly entries = new Map<string, Value>();
  /** Called with the keys that have changed; with none if only `head` or `error` has. */
  readonly listeners = new Set<(replaced: Replaced) => void>();
  head: Value = null;
  /** Why the entries are not valid; null if they are. */
  error: unknown = null;

  /** Resolves when the entries, or `error`, come from a reading that began after this call. `keys` may narrow it. */
  abstract sync(keys: readonly string[] | null): Promise<void>;

  abstract stop(): void;

  /** Sets entries; undefined deletes one. Listeners hear only of real changes, so a hidden change causes no frame. */
  protected change(
    changes: Iterable<readonly [string, Value | undefined]>,
    head = this.head,
    error: unknown = null,
  ): void {
    const replaced = new Map<string, Value | undefined>();
    for (const [key, entry] of changes) {
      if (isSameValue(entry, this.entries.get(key))) continue;
      if (!replaced.has(key)) replaced.set(key, this.entries.get(key));
      if (entry === undefined) this.entries.delete(key);
      else this.entries.set(key, entry);
    }
    if (replaced.size === 0 && error === this.error && isSameValue(head, this.head)) return;
    this.head = head;
    this.error = error;
    for (const listener of this.listeners) listener(replaced);
  }

  protected fail(error: unknown): void {
    this.change([], this.head, error);
  }
}

/** Things that are opened by their first user, and stopped when the last one lets go. */
export class Shared<T extends { stop(): void }> {
  readonly #open = new Map<string, { readonly value: T; count: number }>();

  /** Call `release` once. */
  take(key: string, create: () => T): { readonly value: T; release(): void } {
    const entry = this.#open.get(key) ?? { value: create(), count: 0 };
    this.#open.set(key, entry);
    entry.count += 1;
    const release = (): void => {
      if (--entry.count > 0) return;
      this.#open.delete(key);
      entry.value.stop();
    };
    return { value: entry.value, release };
  }
}
