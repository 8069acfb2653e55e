import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { tryStorage } from '../web-storage.ts';
import { withinDeadline } from './deadline.ts';
import type { Deletions } from './deletions.ts';

/** A closed worker keeps its files locked for a moment. */
const REMOVE_ATTEMPTS = 70;
const REMOVE_PAUSE_MS = 100;

/** The databases of the package's own layers, for Firefox before 126, which cannot list databases. */
const LAYERS = ['files', 'grants', 'offline', 'vault', 'vault-copy'];

/** See `Tabring.storagePrefix`. A hash, because the network's name need not be a valid file name. */
export function storagePrefixOf(network: string): string {
  return `tabring-${bytesToHex(sha256(utf8ToBytes(network))).slice(0, 32)}-`;
}

/** Whether this site has seen the log of any vault, or has offline collections of any network. */
export function hasAnyMark(): boolean {
  const keys = tryStorage(() => Object.keys(localStorage)) ?? [];
  return keys.some(key => /^tabring-\w+-(?:vault|offline)$/.test(key));
}

/** Deletes the databases first: that tells their users to close their files. Never rejects. */
export async function deleteLayerStorage(network: string, deletions: Deletions): Promise<void> {
  const prefix = storagePrefixOf(network);
  await deletions.attempt(deleteDatabases(prefix, deletions));
  await deletions.attempt(removeFiles(prefix, deletions));
}

async function deleteDatabases(prefix: string, deletions: Deletions): Promise<void> {
  const listing = Promise.resolve(indexedDB.databases?.());
  const listed = await withinDeadline('listing the databases', listing);
  const databases = listed ?? LAYERS.map(name => ({ name: prefix + name }));

  const names = databases.map(({ name = '' }) => name).filter(name => name.startsWith(prefix));
  await Promise.all(names.map(name => deletions.deleteDatabase(name)));
}

async function removeFiles(prefix: string, deletions: Deletions): Promise<void> {
  // A browser that refuses the file system, as in a private window, has stored no files.
  const root = await navigator.storage?.getDirectory?.().catch(() => undefined);
  if (root === undefined) return;

  const names = (await namesIn(root)).filter(name => name.startsWith(prefix));
  for (const name of names) await deletions.attempt(removeEntry(root, name, deletions.blocked));
}

async function removeEntry(
  root: FileSystemDirectoryHandle,
  name: string,
  blocked: AbortSignal,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await root.removeEntry(name, { recursive: true });
    } catch (error) {
      if (error instanceof DOMException && error.name === 'NotFoundError') return;
      if (attempt === REMOVE_ATTEMPTS || blocked.aborted) {
        await removeClosedFiles(root, name);
        throw error;
      }
      await new Promise(resolve => setTimeout(resolve, REMOVE_PAUSE_MS));
    }
  }
}

/** One open file keeps its whole folder from being removed. The caller reports that, so this ignores its failures. */
async function removeClosedFiles(root: FileSystemDirectoryHandle, name: string): Promise<void> {
  const folder = await root.getDirectoryHandle(name).catch(() => undefined);
  if (folder === undefined) return;

  const names = await namesIn(folder);
  await Promise.allSettled(names.map(file => folder.removeEntry(file, { recursive: true })));
}

async function namesIn(folder: FileSystemDirectoryHandle): Promise<string[]> {
  const names: string[] = [];
  for await (const name of folder.keys()) names.push(name);
  return names;
}
