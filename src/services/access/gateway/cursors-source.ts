import type { Value } from '../../../index.ts';
import type { PresenceEntry, PresenceSource } from './presence-source.ts';
import { isInScope, type Fixed } from './rules.ts';
import { Source } from './source.ts';

/**
 * The presence of a collection of Yjs documents, for users who may read only some of them. Its states list the open
 * documents with their cursors, each as an array that begins with the document's name. Users get and set only those in
 * their scope, and a member without such a document is absent.
 */
export class CursorsSource extends Source {
  readonly #all: PresenceSource;
  readonly #release: () => void;
  readonly #scope: Fixed;

  constructor(all: { readonly value: PresenceSource; release(): void }, scope: Fixed) {
    super();
    this.#all = all.value;
    this.#release = all.release;
    this.#scope = scope;
    this.#all.listeners.add(this.#onChange);
    this.#onChange(this.#all.entries);
  }

  async sync(): Promise<void> {}

  set(owner: object, member: string, entry: PresenceEntry | null): void {
    this.#all.set(owner, member, entry && this.#withinScope(entry));
  }

  stop(): void {
    this.#all.listeners.delete(this.#onChange);
    this.#release();
  }

  readonly #onChange = (changed: ReadonlyMap<string, unknown>): void => {
    this.change(
      Array.from(changed.keys(), member => {
        const entry = this.#all.entries.get(member) as PresenceEntry | undefined;
        return [member, (entry && this.#withinScope(entry)) ?? undefined];
      }),
    );
  };

  #withinScope(entry: PresenceEntry): PresenceEntry | null {
    const cursors: readonly Value[] = Array.isArray(entry.state) ? entry.state : [];
    const state = cursors.filter(
      cursor => Array.isArray(cursor) && isInScope({ document: cursor[0] }, this.#scope),
    );
    return state.length > 0 ? { ...entry, state } : null;
  }
}
