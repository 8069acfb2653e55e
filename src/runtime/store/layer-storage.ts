import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { deleteDB } from 'idb';
import { withinDeadline } from './deadline.ts';

/** A closed worker keeps its files locked for a moment. */
const REMOVE_ATTEMPTS = 70;
const REMOVE_PAUSE_MS = 100;

/** The databases of the package's own layers, for Firefox before 126, which cannot list databases. */
const LAYERS = ['files', 'grants', 'offline', 'vault', 'vault-copy'];

/** See `Tabring.storagePrefix`. A hash, because the network's name need not be a valid file name. */
export function storagePrefixOf(network: string): string {
  return `tabring-${bytesToHex(sha256(utf8ToBytes(network))).slice(0, 32)}-`;
}

/** Deletes the databases first: that tells their users to close their files. */
export async function deleteLayerStorage(network: string): Promise<void> {
  const prefix = storagePrefixOf(network);
  const databases =
    (await indexedDB.databases?.()) ?? LAYERS.map(name => ({ name: prefix + name }));
  for (const { name = '' } of databases) {
    if (name.startsWith(prefix)) await withinDeadline('deleting a database', deleteDB(name));
  }
  // A browser that refuses the file system, as in a private window, has stored no files.
  const root = await navigator.storage?.getDirectory?.().catch(() => undefined);
  if (root === undefined) return;
  const names: string[] = [];
  for await (const name of root.keys()) if (name.startsWith(prefix)) names.push(name);
  for (const name of names) await removeEntry(root, name);
}

async function removeEntry(root: FileSystemDirectoryHandle, name: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await root.removeEntry(name, { recursive: true });
    } catch (error) {
      if (error instanceof DOMException && error.name === 'NotFoundError') return;
      if (attempt === REMOVE_ATTEMPTS) throw error;
      await new Promise(resolve => setTimeout(resolve, REMOVE_PAUSE_MS));
    }
  }
}
