import type { ReactiveControllerHost } from 'lit';
import type { Entry } from '../types.ts';

export type SortField = 'name' | 'size' | 'modifiedAt';

/** What the user has searched, sorted and selected in a folder. */
export class Arrangement {
  search = '';
  field: SortField = 'name';
  isDescending = false;
  readonly #selected = new Set<string>();
  readonly #host: ReactiveControllerHost;

  constructor(host: ReactiveControllerHost) {
    this.#host = host;
  }

  /** Whether an entry from any page of the folder could come first. */
  get needsAllEntries(): boolean {
    return this.search.trim() !== '' || this.field !== 'name' || this.isDescending;
  }

  /** `entries` must be sorted by name. Folders stay first. */
  apply(entries: readonly Entry[]): Entry[] {
    const { field } = this;
    const search = this.search.trim().toLowerCase();
    const found = entries.filter(({ name }) => name.toLowerCase().includes(search));
    const folders = found.filter(entry => entry.kind === 'folder');
    const files = found.filter(entry => entry.kind === 'file');
    if (field !== 'name') files.sort((a, b) => a[field] - b[field]);
    if (this.isDescending) files.reverse();
    if (this.isDescending && field === 'name') folders.reverse();
    return [...folders, ...files];
  }

  find(search: string): void {
    this.search = search;
    this.#host.requestUpdate();
  }

  sortBy(field: SortField): void {
    this.isDescending = field === this.field && !this.isDescending;
    this.field = field;
    this.#host.requestUpdate();
  }

  isSelected({ id }: Entry): boolean {
    return this.#selected.has(id);
  }

  /** The selected entries that the search does not hide. */
  selectedOf(entries: readonly Entry[]): Entry[] {
    return this.apply(entries).filter(entry => this.isSelected(entry));
  }

  toggle({ id }: Entry): void {
    if (!this.#selected.delete(id)) this.#selected.add(id);
    this.#host.requestUpdate();
  }

  /** Clears the search and the selection. */
  reset(): void {
    this.#selected.clear();
    this.find('');
  }
}
