import { existsSync } from 'node:fs';
import { lchown, mkdir, readdir, readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { HEALTH, syncFolder, vaultsIn, withFile } from '../files.ts';
import { FolderLock } from '../lock.ts';

/** This empty file says that only `copy-vaults` has filled the folder. It no longer counts once a server has run there. */
const BACKUP = 'tabring-backup';

/** The next backup while it is written. */
const INCOMING = 'tabring-incoming';

/** The next backup once it is checked. Its vaults count in place of those outside, until they are moved there. */
export const COMPLETE = 'tabring-incoming-complete';

/** A vault that the source lacks may have expired, or the storage is lost. So its last copy stays for this long. */
export const KEPT_DAYS = 30;

/** Creates the folder, also behind a link whose target is gone, and resolves with its real path. */
export async function createTarget(path: string): Promise<string> {
  const link = await readlink(resolve(path)).catch(() => null); // Most paths are no link.
  await mkdir(link === null ? path : resolve(dirname(resolve(path)), link), {
    recursive: true,
    mode: 0o700,
  });
  return realpath(path);
}

/** Whether the folder is a backup, or may become one. */
export async function isBackup(folder: string): Promise<boolean> {
  if (existsSync(join(folder, HEALTH))) return false;
  return existsSync(join(folder, BACKUP)) || (await vaultsIn(folder)).length === 0;
}

export async function markBackup(folder: string): Promise<void> {
  await withFile(join(folder, BACKUP), 'a', file => file.sync());
  await syncFolder(folder);
}

/**
 * Lets `fill` write a new backup, and puts it in the place of the folder's. Other files in the folder stay. `kept` counts
 * the vaults that only the earlier backup has, and that stay.
 */
export async function replaceBackup<Result>(
  folder: string,
  fill: (draft: string) => Promise<Result>,
): Promise<Result & { kept?: number }> {
  const check = async (): Promise<void> => {
    if (await isBackup(folder)) return;
    throw new Error(
      `--replace needs an empty folder or a backup of copy-vaults, but ${folder} has a server's storage.`,
    );
  };
  await check(); // Taking the lock would take it from a server that is paused.
  const lock = await FolderLock.take(folder);
  const draft = join(folder, INCOMING);
  try {
    await check();
    await markBackup(folder);
    await moveIn(folder);
    await remove(draft);
    const result = await fill(draft).catch((cause: Error) => {
      throw new Error(`The earlier backup is unchanged. ${cause.message}`, { cause });
    });
    await rename(draft, join(folder, COMPLETE));
    await syncFolder(folder);
    const copied = new Set(await vaultsIn(join(folder, COMPLETE)));
    let kept = 0;
    for (const id of (await vaultsIn(folder)).filter(one => !copied.has(one))) {
      const ageMs = Date.now() - (await stat(join(folder, id))).mtimeMs;
      if (ageMs > KEPT_DAYS * 86_400_000) await discard(folder, id);
      else kept += 1;
    }
    await moveIn(folder);
    return { ...result, ...(kept > 0 && { kept }) };
  } finally {
    await remove(draft);
    await lock.release();
  }
}

/** Also completes a run that was killed. */
async function moveIn(folder: string): Promise<void> {
  for (const id of await vaultsIn(join(folder, COMPLETE))) {
    if (existsSync(join(folder, id))) await discard(folder, id);
    await rename(join(folder, COMPLETE, id), join(folder, id));
  }
  await syncFolder(folder);
  await remove(join(folder, COMPLETE));
}

/** Moves the vault away first, so that a kill leaves no half of it. */
async function discard(folder: string, id: string): Promise<void> {
  await remove(join(folder, INCOMING));
  await rename(join(folder, id), join(folder, INCOMING));
}

const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true });

/** Root restores into the folder of a service that has a user of its own, and that user must be able to write the vaults. */
export async function giveToOwner(folder: string): Promise<void> {
  const { uid, gid } = await stat(folder);
  if (process.getuid?.() !== 0 || uid === 0) return;
  const give = async (path: string, isFolder: boolean): Promise<void> => {
    for (const entry of isFolder ? await readdir(path, { withFileTypes: true }) : []) {
      await give(join(path, entry.name), entry.isDirectory());
    }
    await lchown(path, uid, gid);
  };
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (/^[\da-f]{64}$/.test(entry.name)) await give(join(folder, entry.name), entry.isDirectory());
  }
}
