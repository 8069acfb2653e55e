import type { Value } from '../../../index.ts';
import { isSameValue } from '../../collections/remote/client-side.ts';
import type { Replaced } from './source.ts';

type Entries = ReadonlyMap<string, Value>;

/**
 * How the entries of a client differ from those of its source. An update is drafted, and sent only after the user is
 * confirmed. So a draft may be dropped, and counts only when it is sent.
 */
export class ClientRows {
  /** What the client has under the keys that have changed since the last draft; null before the first one. */
  #replaced: Map<string, Value | undefined> | null = null;
  /** The same for the keys of a draft that is not sent yet. */
  #drafted: Replaced | 'first' = new Map();
  /** All that the client has of an earlier source; null if that is not known. */
  #former: Entries | null = null;

  /** Whether the first update of this source is still to be drafted. */
  get isNew(): boolean {
    return this.#replaced === null;
  }

  onChange(replaced: Replaced): void {
    const own = this.#replaced;
    for (const [key, entry] of replaced) if (own && !own.has(key)) own.set(key, entry);
  }

  /** The keys that the client lacks; null if that is not known. */
  draft(entries: Entries): readonly string[] | null {
    const replaced = this.#replaced;
    const former = this.#former;
    this.#replaced = new Map();
    this.#drafted = replaced ?? 'first';
    if (replaced || !former) return replaced && [...replaced.keys()];
    return [
      ...[...former.keys()].filter(key => !entries.has(key)),
      ...[...entries.keys()].filter(key => !isSameValue(entries.get(key), former.get(key))),
    ];
  }

  onSent(): void {
    this.#drafted = new Map();
    this.#former = null;
  }

  /** The subscription leaves the source with these entries. No key that was not sent stays known. */
  leave(entries: Entries): void {
    if (this.#replaced && this.#drafted !== 'first') {
      const former = new Map(entries);
      this.#former = former;
      for (const [key, entry] of [...this.#replaced, ...this.#drafted]) {
        if (entry === undefined) former.delete(key);
        else former.set(key, entry);
      }
    }
    this.#replaced = null;
  }

  /** The client needs all entries again. */
  forget(): void {
    this.#replaced = null;
    this.#former = null;
  }
}
