import type { WaitOptions } from '../../kit/waiting.ts';
import type { FileData, FileId } from '../../services/files/index.ts';
import type { Answer, RelayedRequest } from '../../services/files/worker/index.ts';

/** A file of a folder: its content, or the id of a file that has been added before. */
export type SiteFile = {
  /** Relative to the site's root, such as `css/main.css`. */
  readonly path: string;
} & ({ readonly data: FileData } | { readonly id: FileId });

/** What `publish` accepts: a sequence of files, or an object from paths to contents. */
export type SiteFolder =
  | Iterable<SiteFile>
  | AsyncIterable<SiteFile>
  | Readonly<Record<string, FileData>>;

/** One publication of a site. */
export interface SiteVersion {
  readonly id: string;
  /** In milliseconds since the epoch. */
  readonly publishedAt: number;
  readonly fileCount: number;
  /** The size of all files, in bytes. */
  readonly size: number;
  /** The page for navigations to unknown paths, if `publish` has named one. */
  readonly fallback?: string;
  /** Whether new visits get this version. */
  readonly isCurrent: boolean;
}

/** Options of `openSites`. */
export interface SitesOptions {
  /** Gets the errors of listeners, and of unpinning the files of old versions. */
  readonly onError?: (error: unknown) => void;
}

/** Options of `Sites.publish`. */
export interface PublishOptions extends WaitOptions {
  /**
   * The path of the page that a navigation to an unknown path gets, with status 200. By default that is `index.html`,
   * unless the site has a `404.html`.
   */
  readonly fallback?: string | undefined;
  /** Called with the number of files added so far. */
  readonly onProgress?: (fileCount: number) => void;
}

/** Read access to one version of one site. */
export interface Visit {
  readonly version: SiteVersion;
  /** Reads a path as a script of the site would, so it never gets the fallback page. It does not follow redirects. */
  fetch(path: string, options?: WaitOptions): Promise<Response>;
  /** The same for a request that a service worker has relayed. */
  answer(request: RelayedRequest, signal: AbortSignal): Promise<Answer>;
}

/** The sites of a network. */
export interface Sites {
  /** Adds the folder's files, and then makes them the site's current version in one step. */
  publish(name: string, folder: SiteFolder, options?: PublishOptions): Promise<SiteVersion>;
  /** The site's last five versions, the newest first. Empty if it is not published. */
  versions(name: string, options?: WaitOptions): Promise<SiteVersion[]>;
  /** Makes a version current; by default the one before the current one. Rejects with `not-found`. */
  rollback(name: string, versionId?: string, options?: WaitOptions): Promise<SiteVersion>;
  /** Removes a site with all its versions. */
  remove(name: string, options?: WaitOptions): Promise<void>;
  /** The names of all published sites, sorted. */
  list(options?: WaitOptions): Promise<string[]>;
  /** Opens the current version for reading. Rejects with `not-found`. */
  visit(name: string, options?: WaitOptions): Promise<Visit>;
  /**
   * Calls back with the id of the current version, or with null after a removal: first if the site was ever published,
   * and then after changes. Returns an unsubscribe function.
   */
  observe(name: string, listener: (versionId: string | null) => void): () => void;
}
