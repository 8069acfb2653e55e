import * as v from 'valibot';
import { ringContextOf } from '../../../../src/services/collections/ring/ring-backend.ts';
import {
  collection,
  encodeKey,
  type KeyPart,
  type PartitionStore,
  type ReadOptions,
  type RowConflict,
  type StoreTransaction,
} from '../../../../src/services/collections/index.ts';
import { findIndex } from '../../../../src/services/collections/ring/layout.ts';
import { BOUNDS } from '../../../../src/services/collections/support/run-bounds.ts';
import { behind } from '../../../../src/services/collections/model/sort-key.ts';
import { WHOLE } from '../../../../src/services/collections/ring/runs/sorted-map.ts';

export const BOOKING = v.object({
  id: v.string(),
  room: v.nullable(v.string()),
  from: v.number(),
  to: v.nullable(v.number()),
  note: v.optional(v.string()),
});
export type Booking = v.InferOutput<typeof BOOKING>;

export const BY_ROOM = ['room', 'from'] as const;
export const INDEXED = { row: BOOKING, indexes: { byRoom: BY_ROOM } } as const;
export const SLOT = { slot: { equal: ['room'], from: 'from', to: 'to' } } as const;

/** Makes a row too large for its index entries to hold it. */
export const LARGE = { note: 'x'.repeat(2_100) };

export const bookingsOf = (store: PartitionStore) => collection(store, 'bookings', INDEXED);

export function booking(id: string, from: number, to: number | null = from + 1): Booking {
  return { id, room: 'hall', from, to };
}

export const idsOf = (rows: readonly { readonly id: string }[]): string =>
  rows.map(({ id }) => id).join();

/** The map of an index, or of the rows if `fields` is null. */
async function mapOf(rows: object, fields: readonly string[] | null) {
  const { layout } = ringContextOf(rows)!;
  const schema = await layout.readSchema();
  const index = fields && findIndex(schema, { fields, isUnique: false });
  return index === null ? layout.rows : index && layout.entries(index);
}

/** Splits a run behind these values, by announcing a write that would fill it. Returns whether it has. */
export async function splitAt(
  rows: object,
  fields: readonly string[] | null,
  parts: readonly KeyPart[],
): Promise<boolean> {
  const key = encodeKey(parts);
  const writes = [
    { key, byteCount: 2 ** 20 + 1 },
    { key: behind(key), byteCount: 0 },
  ];
  const map = await mapOf(rows, fields);
  await map?.makeRoom(writes);
  return (await map?.knownRunOf(key))?.high === behind(key);
}

export async function runCount(rows: object, fields: readonly string[] | null): Promise<number> {
  return (await (await mapOf(rows, fields))?.runs(WHOLE.from, WHOLE.to, {}))?.length ?? 0;
}

/**
 * Runs a transaction, and `meanwhile` between the reads of its first attempt and the commit. Returns what each attempt
 * has read.
 */
export async function interrupted<T>(
  store: PartitionStore,
  read: (tx: StoreTransaction) => Promise<T>,
  meanwhile: () => Promise<unknown>,
): Promise<T[]> {
  const results: T[] = [];
  let start = (): void => {};
  // Started from here, it is not part of the transaction's function.
  const other = new Promise<void>(resolve => (start = resolve)).then(meanwhile);
  const running = store.transaction(async tx => {
    results.push(await read(tx));
    start();
    await other;
    tx.partition('results').put('count', results.length);
  });
  await Promise.all([other, running]);
  return results;
}

/** The same data for a tab whose observers hear nothing, so that it keeps its cached schema. */
export function deaf(store: PartitionStore): PartitionStore {
  return {
    environment: store.environment!,
    transaction: (work, options) => store.transaction(work, options),
    partition(name) {
      const partition = store.partition(name);
      return {
        get: (key, options) => partition.get(key, options),
        range: range => partition.range(range),
        observe: () => () => {},
      };
    },
  };
}

export const CONTROLS = ['outside', 'returned-rows', 'no-bounds'] as const;
export type Control = (typeof CONTROLS)[number];

/** A transaction that validates too little of a query: nothing, only the rows that it has found, or all but the bounds. */
export function weakened(
  store: PartitionStore,
  tx: StoreTransaction,
  control: Control | undefined,
): StoreTransaction {
  if (!control) return tx;
  return {
    abort: reason => tx.abort(reason),
    partition(name) {
      const [inside, outside] = [tx.partition(name), store.partition(name)];
      return {
        ...inside,
        get(key) {
          const isLeftOut = control === 'outside' || (control === 'no-bounds' && key === BOUNDS);
          return (isLeftOut ? outside : inside).get(key);
        },
        async range(range) {
          if (control === 'no-bounds') return inside.range(range);
          const page = await outside.range(range);
          if (control === 'outside') return page;
          await Promise.all(page.entries.map(([key]) => inside.get(key)));
          return page;
        },
      };
    },
  };
}

export const OK = 'no error';

type Bound = number | string;

/** A row for a collection without a validator. */
export function slot(id: string, from: Bound, to: Bound | null, room = 'hall') {
  return { id, room, from, to };
}

type Listed = {
  where(all: Record<string, never>): {
    all(options: ReadOptions): Promise<{ readonly id?: unknown }[]>;
  };
};

/** The keys of all rows of these collections, with pending writes. */
export async function keysOf(...collections: readonly Listed[]): Promise<string> {
  const rows = await Promise.all(collections.map(one => one.where({}).all({ optimistic: true })));
  return rows
    .flat()
    .map(({ id }) => id)
    .join(' ');
}

export async function breachesOf(rows: {
  conflicts(): Promise<readonly RowConflict<unknown>[]>;
}): Promise<string[]> {
  const all = await rows.conflicts();
  return all
    .map(({ id, field, code, other }) => [id, field, code, other ?? []].flat().join(' '))
    .sort();
}
