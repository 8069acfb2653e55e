import type { Backup, OpenBackupOptions } from '../apps/backup/index.ts';
import type { CachedFetch, WebCacheOptions } from '../apps/cache/index.ts';
import type { Drive, DriveOptions } from '../apps/drive/index.ts';
import type { Sites, SitesOptions } from '../apps/sites/index.ts';
import type { Tabring } from '../index.ts';
import { imported } from '../kit/errors.ts';
import type { Files, FilesOptions } from '../services/files/index.ts';
import { useOpened } from './use-opened.ts';
import type { ResourceState } from './use-resource.ts';

// Each hook imports its service when it opens it, so that `tabring/react` does not load them all. It names
// the one export that it needs, so that a bundler can drop the others.

/** Opens the files of a ring while the component is mounted. Pass null while there is no ring. */
export function useFiles(
  ring: Tabring | null,
  options: Omit<FilesOptions, 'disk' | 'signal'> = {},
): ResourceState<Files> {
  return useOpened(ring, ring, options, async (base, given, signal) => {
    const openFiles = await imported(
      import('../services/files/index.ts').then(({ openFiles }) => openFiles),
    );
    return openFiles(base, { ...given, signal });
  });
}

/** Opens a drive while the component is mounted. Pass null while there are no files. */
export function useDrive(
  files: Files | null,
  name: string,
  options: DriveOptions = {},
): ResourceState<Drive> {
  return useOpened(files?.ring, files, { ...options, name }, async (base, given) => {
    const drive = await imported(import('../apps/drive/index.ts').then(({ drive }) => drive));
    return drive(base, name, given);
  });
}

/** Opens an account of backups. Pass null as the files while there are none, or no passphrase. */
export function useBackup(
  files: Files | null,
  options: Omit<OpenBackupOptions, 'signal'>,
): ResourceState<Backup> {
  return useOpened(files?.ring, files, options, async (base, given, signal) => {
    const openBackup = await imported(
      import('../apps/backup/index.ts').then(({ openBackup }) => openBackup),
    );
    return openBackup(base, { ...given, signal });
  });
}

/** The sites of a network. Pass null while there are no files. */
export function useSites(files: Files | null, options: SitesOptions = {}): ResourceState<Sites> {
  return useOpened(files?.ring, files, options, async (base, given) => {
    const openSites = await imported(
      import('../apps/sites/index.ts').then(({ openSites }) => openSites),
    );
    return openSites(base, given);
  });
}

/** Runs a web cache while the component is mounted. Pass null while there are no files. */
export function useWebCache(
  files: Files | null,
  options: WebCacheOptions,
): ResourceState<CachedFetch> {
  return useOpened(files?.ring, files, options, async (base, given) => {
    const webCache = await imported(
      import('../apps/cache/index.ts').then(({ webCache }) => webCache),
    );
    return webCache(base, given);
  });
}
