import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import type { BrowserContext } from 'playwright-core';
import { sql } from '../../../scripts/lab/postgres.ts';
import type { TabBrowser } from '../tabs/harness.ts';
import { FIRST_SECRET } from './home.ts';
import type { ReleasedServer } from './signaling.ts';

/*
 * Saves a server's folder, its database and a browser's stores in one file of JSON, and restores them. All contain the
 * vault's sealed log. With bytes in hexadecimal, Brotli stores it only once.
 */

/** A page of the lab's origin that does not load the library. */
const PLAIN = '/test/system/tabs/pages/plain.html';

/** In `records`, bytes are `{ $bytes: HEX }`. */
interface StoredDatabase {
  readonly name: string;
  readonly version: number;
  readonly tables: {
    name: string;
    indexes?: [name: string, keyPath: string | string[]][];
    records: [key: IDBValidKey, value: unknown][];
  }[];
}

interface StoredBrowser {
  readonly localStorage: [key: string, value: string][];
  readonly databases: StoredDatabase[];
  /** The origin's private file system. A folder has no bytes, and comes before its content. */
  readonly files?: [path: string[], bytes: Uint8Array<ArrayBuffer> | null][];
}

interface Stored {
  /** The contents of the files, by their relative paths. */
  readonly folder: Record<string, string>;
  readonly browser: StoredBrowser;
  /** The output of `pg_dump`. */
  readonly dump?: string;
  /** The network's secret, if it has been changed. */
  readonly secret?: string;
}

interface Sources {
  readonly folder: string;
  readonly browser: TabBrowser;
  readonly context: BrowserContext;
  /** The address of a database. */
  readonly database: string | undefined;
  readonly secret: string;
}

const fileOf = (release: ReleasedServer) => new URL(`${release}/stores.json.br`, import.meta.url);

const load = (release: ReleasedServer) =>
  JSON.parse(brotliDecompressSync(readFileSync(fileOf(release))).toString()) as Stored;

/** The secret that opens the stores of a release. */
export const secretOf = (release: ReleasedServer): string => load(release).secret ?? FIRST_SECRET;

/** Saves a folder, a database, and all that a context has stored. No server or tab may be using them. */
export async function saveStores(
  release: ReleasedServer,
  { folder, browser, context, database, secret }: Sources,
): Promise<void> {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => statSync(join(folder, name)).isFile())
    .map(name => [name.replaceAll(sep, '/'), readFileSync(join(folder, name), 'hex')] as const);
  const tab = await browser.openTab(PLAIN, context);
  const stored: Stored = {
    folder: Object.fromEntries(files),
    browser: JSON.parse(await tab.evaluate(readStores)) as StoredBrowser,
    ...(database !== undefined && { dump: dumpOf(database) }),
    ...(secret !== FIRST_SECRET && { secret }),
  };
  await tab.close();
  writeFileSync(fileOf(release), brotliCompressSync(JSON.stringify(stored)));
}

/** Plain SQL, without the commands that only `psql` knows. */
function dumpOf(url: string): string {
  const options = { encoding: 'utf8', maxBuffer: Infinity } as const;
  return execFileSync('pg_dump', ['--inserts', '--no-owner', url], options).replace(/^\\.*/gm, '');
}

/** Loads the saved dump into an empty database. */
export async function restoreDatabase(release: ReleasedServer, url: string): Promise<void> {
  const { dump } = load(release);
  if (dump === undefined) throw new Error(`the stores of ${release} have no database`);
  await sql(url, dump);
}

/** Writes the saved files below `folder`, and creates it if necessary. */
export function restoreFolder(release: ReleasedServer, folder: string): void {
  for (const [name, bytes] of Object.entries(load(release).folder)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), bytes, 'hex');
  }
}

/** Puts the saved stores into a context that has none. Default: a new context. */
export async function restoreBrowser(
  release: ReleasedServer,
  browser: TabBrowser,
  context?: BrowserContext,
): Promise<BrowserContext> {
  const device = context ?? (await browser.newContext());
  const tab = await browser.openTab(PLAIN, device);
  await tab.evaluate(writeStores, JSON.stringify(load(release).browser));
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
      const indexes = Array.from(store.indexNames, index => store.index(index));
      const isSpecial = indexes.some(index => index.unique || index.multiEntry);
      if (store.keyPath !== null || store.autoIncrement || isSpecial) {
        throw new Error(
          `the table ${table} has a key path, a key generator or an index with options`,
        );
      }
      const [keys, values] = await Promise.all([
        result(store.getAllKeys()),
        result<unknown[]>(store.getAll()),
      ]);
      // A store's reserve is 256 KiB of random filler. Zeros of the same length compress.
      if (table === 'self') (values[keys.indexOf('reserve')] as Uint8Array | undefined)?.fill(0);
      tables.push({
        name: table,
        indexes: indexes.map(index => [index.name, index.keyPath]),
        records: keys.map((key, at) => [key, values[at]]),
      });
    }
    databases.push({ name, version: database.version, tables });
    database.close();
  }
  const files: StoredBrowser['files'] = [];
  const walk = async (folder: FileSystemDirectoryHandle, above: string[]): Promise<void> => {
    for await (const entry of folder.values()) {
      const path = [...above, entry.name];
      const file = entry instanceof FileSystemFileHandle ? await entry.getFile() : null;
      files.push([path, file && new Uint8Array(await file.arrayBuffer())]);
      if (entry instanceof FileSystemDirectoryHandle) await walk(entry, path);
    }
  };
  await walk(await navigator.storage.getDirectory(), []);
  const stored: StoredBrowser = { localStorage: Object.entries(localStorage), databases, files };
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
          for (const [index, keyPath] of table.indexes ?? []) store.createIndex(index, keyPath);
          for (const [key, value] of table.records) store.put(value, key);
        }
      };
      request.onsuccess = () => resolve(request.result.close());
      request.onerror = () => reject(request.error);
    });
  }
  for (const [path, bytes] of stored.files ?? []) {
    let folder = await navigator.storage.getDirectory();
    for (const name of bytes ? path.slice(0, -1) : path) {
      folder = await folder.getDirectoryHandle(name, { create: true });
    }
    if (!bytes) continue;
    const file = await folder.getFileHandle(path.at(-1)!, { create: true });
    await new Blob([bytes]).stream().pipeTo(await file.createWritable());
  }
}
