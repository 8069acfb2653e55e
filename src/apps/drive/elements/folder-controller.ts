import type { ReactiveController, ReactiveElement } from 'lit';
import type { Drive } from '../drive.ts';
import type { Entry } from '../types.ts';

const NAMES = new Intl.Collator(undefined, { numeric: true });

export interface Listing {
  /** Folders first. Undefined while loading, and null if the path is not a folder. */
  readonly entries?: readonly Entry[] | null;
  /** The `after` of the next page, if there is one. */
  readonly next?: string | undefined;
  readonly error?: unknown;
}

type Source = readonly [drive: Drive | undefined, path: string, after?: string | undefined];

/** Observes the folder that its host shows. */
export class FolderController implements ReactiveController {
  listing: Listing = {};
  readonly #host: ReactiveElement;
  readonly #source: () => Source;
  #followed: Source | undefined;
  #stop: (() => void) | undefined;

  constructor(host: ReactiveElement, source: () => Source) {
    this.#host = host;
    this.#source = source;
    host.addController(this);
  }

  hostConnected(): void {
    this.#host.requestUpdate();
  }

  hostUpdate(): void {
    const source = this.#source();
    if (!this.#host.isConnected || this.#followed?.every((part, i) => part === source[i])) return;
    this.hostDisconnected();
    this.#followed = source;
    this.listing = {};
    const [drive, path, after] = source;
    const onError = (error: unknown): void => this.#show({ ...this.listing, error });
    try {
      this.#stop = drive?.observe(
        path,
        (entries, { hasMore }) => {
          const next = hasMore ? entries?.at(-1)?.name : undefined;
          this.#show({ entries: entries && entries.toSorted(compare), next });
        },
        { after, onError },
      );
    } catch (error) {
      this.listing = { entries: null, error };
    }
  }

  hostDisconnected(): void {
    this.#stop?.();
    this.#stop = this.#followed = undefined;
  }

  #show(listing: Listing): void {
    this.listing = listing;
    this.#host.requestUpdate();
  }
}

function compare(a: Entry, b: Entry): number {
  return Number(a.kind === 'file') - Number(b.kind === 'file') || NAMES.compare(a.name, b.name);
}
