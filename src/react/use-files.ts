import type { Backup, OpenBackupOptions } from '../apps/backup/index.ts';
import type { CachedFetch, WebCacheOptions } from '../apps/cache/index.ts';
import type { Drive, DriveOptions } from '../apps/drive/index.ts';
import type { Sites, SitesOptions } from '../apps/sites/index.ts';
import type { Tabring } from '../index.ts';
import type { Files, FilesOptions } from '../services/files/index.ts';
import { useOpened } from './use-opened.ts';
import type { ResourceState } from './use-resource.ts';

// Each hook imports its service when it opens it, so that `tabring/react` does not load them all.

/** Opens the files of a ring while the component is mounted. Pass null while there is no ring. */
export function useFiles(
  ring: Tabring | null,
  options: Omit<FilesOptions, 'disk' | 'signal'> = {},
): ResourceState<Files> {
  return useOpened(ring, options, async (base, given, signal) =>
    (await import('../services/files/index.ts')).openFiles(base, { ...given, signal }),
  );
}

/** Opens a drive while the component is mounted. Pass null while there are no files. */
export function useDrive(
  files: Files | null,
  name: string,
  options: DriveOptions = {},
): ResourceState<Drive> {
  return useOpened(files, { ...options, name }, async (base, given) =>
    (await import('../apps/drive/index.ts')).drive(base, name, given),
  );
}

/** Opens an account of backups. Pass null as the files while there are none, or no passphrase. */
export function useBackup(
  files: Files | null,
  options: Omit<OpenBackupOptions, 'signal'>,
): ResourceState<Backup> {
  return useOpened(files, options, async (base, given, signal) =>
    (await import('../apps/backup/index.ts')).openBackup(base, { ...given, signal }),
  );
}

/** The sites of a network. Pass null while there are no files. */
export function useSites(files: Files | null, options: SitesOptions = {}): ResourceState<Sites> {
  return useOpened(files, options, async (base, given) =>
    (await import('../apps/sites/index.ts')).openSites(base, given),
  );
}

/** Runs a web cache while the component is mounted. Pass null while there are no files. */
export function useWebCache(
  files: Files | null,
  options: WebCacheOptions,
): ResourceState<CachedFetch> {
  return useOpened(files, options, async (base, given) =>
    (await import('../apps/cache/index.ts')).webCache(base, given),
  );
}
