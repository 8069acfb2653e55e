import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import type { BrowserContext } from 'playwright-core';
import type { TabBrowser } from '../tabs/harness.ts';

/*
 * Saves a server's folder and a browser's stores in one file of JSON, and restores them. Both contain the vault's sealed
 * log. With bytes in hexadecimal, Brotli stores it only once.
 */

/** A page of the lab's origin that does not load the library. */
const PLAIN = '/test/system/tabs/pages/plain.html';

/** In `records`, bytes are `{ $bytes: HEX }`. */
interface StoredDatabase {
  readonly name: string;
  readonly version: number;
  readonly tables: { name: string; records: [key: IDBValidKey, value: unknown][] }[];
}

interface StoredBrowser {
  readonly localStorage: [key: string, value: string][];
  readonly databases: StoredDatabase[];
}

interface Stored {
  /** The contents of the files, by their relative paths. */
  readonly folder: Record<string, string>;
  readonly browser: StoredBrowser;
}

const load = (file: URL) =>
  JSON.parse(brotliDecompressSync(readFileSync(file)).toString()) as Stored;

/** Saves a folder, and a context's IndexedDB and local storage. No server or tab may be using them. */
export async function saveStores(
  file: URL,
  { folder, browser, context }: { folder: string; browser: TabBrowser; context: BrowserContext },
): Promise<void> {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => statSync(join(folder, name)).isFile())
    .map(name => [name.replaceAll(sep, '/'), readFileSync(join(folder, name), 'hex')] as const);
  const tab = await browser.openTab(PLAIN, context);
  const stored: Stored = {
    folder: Object.fromEntries(files),
    browser: JSON.parse(await tab.evaluate(readStores)) as StoredBrowser,
  };
  await tab.close();
  writeFileSync(file, brotliCompressSync(JSON.stringify(stored)));
}

/** Writes the saved files below `folder`, and creates it if necessary. */
export function restoreFolder(file: URL, folder: string): void {
  for (const [name, bytes] of Object.entries(load(file).folder)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), bytes, 'hex');
  }
}

/** Puts the saved stores into a context that has none. Default: a new context. */
export async function restoreBrowser(
  file: URL,
  browser: TabBrowser,
  context?: BrowserContext,
): Promise<BrowserContext> {
  const device = context ?? (await browser.newContext());
  const tab = await browser.openTab(PLAIN, device);
  await tab.evaluate(writeStores, JSON.stringify(load(file).browser));
  await tab.close();
  return device;
}

/** Runs in a page. Throws for a table or a value that `writeStores` cannot restore. */
async function readStores(): Promise<string> {
  const result = <T>(request: IDBRequest<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  const databases: StoredDatabase[] = [];
  for (const { name = '' } of await indexedDB.databases()) {
    const database = await result(indexedDB.open(name));
    const tables: StoredDatabase['tables'] = [];
    for (const table of Array.from(database.objectStoreNames)) {
      const store = database.transaction(table).objectStore(table);
      if (store.keyPath !== null || store.autoIncrement || store.indexNames.length > 0) {
        throw new Error(`the table ${table} has a key path, a key generator or an index`);
      }
      const [keys, values] = await Promise.all([
        result(store.getAllKeys()),
        result<unknown[]>(store.getAll()),
      ]);
      // A store's reserve is 256 KiB of random filler. Zeros of the same length compress.
      if (table === 'self') (values[keys.indexOf('reserve')] as Uint8Array | undefined)?.fill(0);
      tables.push({ name: table, records: keys.map((key, at) => [key, values[at]]) });
    }
    databases.push({ name, version: database.version, tables });
    database.close();
  }
  const stored: StoredBrowser = { localStorage: Object.entries(localStorage), databases };
  return JSON.stringify(stored, function (this: Record<string, unknown>, key) {
    const value = this[key]; // The second argument is already the result of `toJSON`.
    if (value instanceof Uint8Array) {
      return { $bytes: Array.from(value, byte => byte.toString(16).padStart(2, '0')).join('') };
    }
    const isJson =
      value === null ||
      Number.isFinite(value) ||
      (value !== undefined &&
        [String, Boolean, Array, Object].some(is => value.constructor === is));
    if (!isJson) {
      throw new Error(`${key} cannot be saved: ${Object.prototype.toString.call(value)}`);
    }
    return value;
  });
}

/** Runs in a page. */
async function writeStores(json: string): Promise<void> {
  const stored = JSON.parse(json, (_, value: { $bytes?: string } | null) =>
    value?.$bytes === undefined
      ? value
      : Uint8Array.from(value.$bytes.match(/../g) ?? [], digits => parseInt(digits, 16)),
  ) as StoredBrowser;
  for (const [key, value] of stored.localStorage) localStorage.setItem(key, value);
  for (const { name, version, tables } of stored.databases) {
    await new Promise((resolve, reject) => {
      const request = indexedDB.open(name, version);
      request.onupgradeneeded = () => {
        for (const table of tables) {
          const store = request.result.createObjectStore(table.name);
          for (const [key, value] of table.records) store.put(value, key);
        }
      };
      request.onsuccess = () => resolve(request.result.close());
      request.onerror = () => reject(request.error);
    });
  }
}
