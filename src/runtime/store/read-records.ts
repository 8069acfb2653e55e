import { unwrap } from 'idb';
import { TabringError } from '../../core/kernel/errors.ts';
import { Slices } from '../slices.ts';
import { BLOCKS } from './blocks.ts';
import { STORE_TABLES } from './changes.ts';
import { withinDeadline } from './deadline.ts';
import { commitEarly } from './early-commit.ts';
import { JOURNAL } from './journal.ts';
import {
  loadRecords,
  type Found,
  type Loaded,
  type LoadOptions,
  type Pair,
  type TableName,
} from './load-records.ts';
import type { PeerDatabase } from './peer-database.ts';

const TABLES: readonly TableName[] = [JOURNAL, BLOCKS, ...STORE_TABLES];

/** The number of records that one request reads, a few megabytes of blocks; and of keys without their values. */
const PAGE_COUNT = 128;
const KEYS_PAGE_COUNT = 4_096;

/** Runs `loadRecords` without blocking the page. `readItems` reads records of the table `items`. */
export async function loadInSlices(
  found: Found,
  options: LoadOptions,
  readItems: (keys: readonly string[]) => Promise<readonly Pair<string>[]>,
): Promise<Loaded> {
  const steps = loadRecords(found, options);
  const slices = new Slices();
  let step = steps.next();
  while (!step.done) {
    const read = step.value.length > 0 ? await readItems(step.value) : [];
    if (slices.isOver) await slices.next();
    step = steps.next(read);
  }
  return step.value;
}

/**
 * Reads all records but the values of the table `items`. This takes many transactions, so the result is a snapshot
 * only if no page writes meanwhile.
 */
export function readPages(database: PeerDatabase): Promise<Found> {
  return collect(async name => {
    const pairs: Pair[] = [];
    const count = name === 'items' ? KEYS_PAGE_COUNT : PAGE_COUNT;
    for (let range: IDBKeyRange | null = null; ;) {
      const open = (): IDBObjectStore => unwrap(database).transaction(name).objectStore(name);
      const page: Promise<[IDBValidKey[], unknown[] | null]> = Promise.all([
        resultOf(open().getAllKeys(range, count)),
        // A single record in a damaged file makes the whole request fail.
        name === 'items' ? [] : resultOf<unknown[]>(open().getAll(range, count)).catch(() => null),
      ]);
      const [keys, values] = await withinDeadline('reading', page);
      pairs.push(...(values ? zip(keys, values) : await readEach(database, name, keys)));
      if (keys.length < count) return pairs;
      range = IDBKeyRange.lowerBound(keys.at(-1), true);
    }
  });
}

/** Reads all records as of one moment. A record whose file is lost has undefined as its value. Other failures reject. */
export function readAtOnce(database: PeerDatabase): Promise<Found> {
  const transaction = unwrap(database).transaction(TABLES);
  return collect(async name => {
    const records = transaction.objectStore(name);
    return withinDeadline('reading', readTable(records));
  });
}

async function readTable(records: IDBObjectStore): Promise<Pair[]> {
  const [keys, values] = await Promise.all([
    resultOf(records.getAllKeys()),
    unlessFileLost<unknown[]>(records.getAll()),
  ]);
  if (values) return zip(keys, values);

  // One lost file has failed the whole request.
  return zip(keys, await Promise.all(keys.map(key => unlessFileLost<unknown>(records.get(key)))));
}

/**
 * Chromium keeps a large record in a file, and reports its loss as `NotReadableError`. That never passes, so the result
 * is undefined, and the transaction goes on.
 */
function unlessFileLost<T>(request: IDBRequest<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = event => {
      if (request.error?.name !== 'NotReadableError') return reject(request.error);

      event.preventDefault();
      resolve(undefined);
    };
  });
}

/** Reads these records, in a transaction that begins at once. Rejects if one cannot be read. */
export async function readNow<Key extends IDBValidKey>(
  database: PeerDatabase,
  name: TableName | 'self',
  keys: readonly Key[],
): Promise<Pair<Key>[]> {
  const records = unwrap(database).transaction(name).objectStore(name);
  const requests = keys.map(key => records.get(key));
  commitEarly(records.transaction, keys.length);
  return zip(keys, await withinDeadline('reading', Promise.all(requests.map(resultOf<unknown>))));
}

/** Like `readNow`, but an unreadable record has undefined as its value, and does not fail the others. */
export async function readEach<Key extends IDBValidKey>(
  database: PeerDatabase,
  name: TableName,
  keys: readonly Key[],
): Promise<Pair<Key>[]> {
  try {
    return await readNow(database, name, keys);
  } catch (error) {
    if (error instanceof TabringError) throw error; // A timeout says nothing about the records.
    if (keys.length <= 1) return zip(keys, []);
    return (await Promise.all(keys.map(key => readEach(database, name, [key])))).flat();
  }
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

async function collect(read: (name: TableName) => Promise<readonly Pair[]>): Promise<Found> {
  return new Map(await Promise.all(TABLES.map(async name => [name, await read(name)] as const)));
}

function zip<Key>(keys: readonly Key[], values: readonly unknown[]): Pair<Key>[] {
  return keys.map((key, i) => [key, values[i]]);
}
