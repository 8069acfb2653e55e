import type { ReactiveController, ReactiveElement } from 'lit';
import type { Drive } from '../drive.ts';
import type { Entry } from '../types.ts';

const NAMES = new Intl.Collator(undefined, { numeric: true });

/** The most entries that one observer of a drive reports. */
export const PAGE_ENTRIES = 1_000;

export interface Listing {
  /** Folders first. Undefined while loading, and null if the path is not a folder. */
  readonly entries?: readonly Entry[] | null | undefined;
  /** Whether the folder may have entries that are not listed. */
  readonly hasMore?: boolean;
  readonly error?: unknown;
}

interface Source {
  readonly drive: Drive | undefined;
  readonly path: string;
  /** How many pages to observe, from the first one on. */
  readonly pageCount: number;
}

interface Page {
  readonly after: string | undefined;
  /** Until the observer reports, these are the entries of the page that this one replaces. */
  entries: Listing['entries'];
  hasReported: boolean;
  /** The `after` of the next page, if there is one. */
  next?: string | undefined;
  error?: unknown;
  stop?: () => void;
}

/** Observes the folder that its host shows. Each page starts behind the last entry of the page before it. */
export class FolderController implements ReactiveController {
  listing: Listing = {};
  readonly #host: ReactiveElement;
  readonly #source: () => Source;
  readonly #pages: Page[] = [];
  #followed: Source | undefined;
  #hasChanged = false;

  constructor(host: ReactiveElement, source: () => Source) {
    this.#host = host;
    this.#source = source;
    host.addController(this);
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    if (!this.#host.isConnected) return;
    const source = this.#source();
    const { drive, path, pageCount } = source;
    if (drive !== this.#followed?.drive || path !== this.#followed?.path) this.#stopFrom(0);
    this.#followed = source;
    if (drive) this.#follow(drive, path, pageCount);
    if (this.#hasChanged) this.listing = listingOf(this.#pages);
    this.#hasChanged = false;
  }

  hostDisconnected(): void {
    this.#stopFrom(0);
  }

  #follow(drive: Drive, path: string, pageCount: number): void {
    let after: string | undefined;
    for (let index = 0; index < pageCount; index++) {
      let page = this.#pages[index];
      if (!page || page.after !== after) {
        page?.stop?.();
        page = { after, entries: page?.entries, hasReported: false };
        this.#pages[index] = page;
        this.#observe(drive, path, page);
      }
      if (!page.hasReported) break;
      after = page.next;
      if (after === undefined) return this.#stopFrom(index + 1);
    }
    this.#stopFrom(pageCount);
  }

  #observe(drive: Drive, path: string, page: Page): void {
    const update = (changes: Partial<Page>): void => {
      Object.assign(page, changes);
      this.#hasChanged = true;
      this.#host.requestUpdate();
    };
    try {
      page.stop = drive.observe(
        path,
        (entries, { hasMore }) => {
          const next = hasMore ? entries?.at(-1)?.name : undefined;
          update({ entries, next, hasReported: true, error: undefined });
        },
        { size: PAGE_ENTRIES, after: page.after, onError: error => update({ error }) },
      );
    } catch (error) {
      update({ entries: null, hasReported: true, error });
    }
  }

  #stopFrom(index: number): void {
    for (const page of this.#pages.splice(index)) {
      page.stop?.();
      this.#hasChanged = true;
    }
  }
}

function listingOf(pages: readonly Page[]): Listing {
  const [first] = pages;
  const error = pages.find(page => page.error)?.error;
  if (!first?.entries) return { entries: first?.entries, error };
  // While a boundary moves, two pages can have the same entry.
  const byId = new Map(pages.flatMap(page => page.entries ?? []).map(entry => [entry.id, entry]));
  const hasMore = pages.some(page => !page.hasReported) || pages.at(-1)?.next !== undefined;
  return { entries: [...byId.values()].sort(compare), hasMore, error };
}

function compare(a: Entry, b: Entry): number {
  return Number(a.kind === 'file') - Number(b.kind === 'file') || NAMES.compare(a.name, b.name);
}
