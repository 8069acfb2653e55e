import * as v from 'valibot';
import {
  conflictRecord,
  CONFLICTS,
  conflictsPrefix,
  listConflict,
  LISTED,
} from '../../../../kit/conflicts.ts';
import { guarded } from '../../../../kit/listeners.ts';
import { asService } from '../../../../kit/transactions.ts';
import { reportLasting } from '../../support/environment.ts';
import { hashOf } from '../../model/values/hash-value.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';
import { behindAll, decodeKey, encodeKey } from '../../model/sort-key.ts';
import { followPartitions } from '../runs/follow-partitions.ts';
import {
  entriesOf,
  untilLeft,
  type StoreCallOptions,
  type StoreTransaction,
} from '../../support/store.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import { sourceOf } from '../../model/folded.ts';
import type { Layout } from '../layout.ts';
import { unlessWithoutCopy } from './without-copy.ts';
import { duplicates } from '../writes/entry-writer.ts';

/** A row that has lost a value when two networks merged, or with `code` one that breaks a constraint. */
export interface RowConflict<Row> {
  /** The name of the collection. */
  readonly collection: string;
  /** The key of the row. */
  readonly id: RowId;
  /**
   * The field that the stored row has lost. If it is the key field, the other row was kept instead of this one. With
   * `code`, it is the field that breaks the constraint; for an interval, its start. It is empty if a change has
   * lost as a whole.
   */
  readonly field: string;
  /** The row as it was before the merge, or when it was found to break the constraint. */
  readonly row: Row;
  /** Set if both sides have changed the row. `row` is then the version that lost, and this is the one that stayed. */
  readonly kept?: Row;
  /** Set if one side has deleted the row, and the other has changed it: whether the row is deleted now. */
  readonly isDeleted?: boolean;
  /** Set if the row was kept whole, but breaks a constraint: the code with which a write of it would be refused. */
  readonly code?: 'overlap' | 'not-found' | 'duplicate' | 'invalid-row';
  /** For `overlap` and `duplicate`: the key of the other row. */
  readonly other?: RowId;
}

/** A stored row that breaks a constraint. */
type Breach = Omit<RowConflict<StoredRow>, 'collection'>;

/** A conflict, and what tells it from the others. */
type Found = { readonly key: string; readonly conflict: RowConflict<StoredRow> };

/** A row as it was, and the fields that it loses. */
interface Loss {
  readonly id: RowId;
  readonly row: StoredRow;
  readonly fields: readonly string[];
  /** The row that has its key afterwards. */
  readonly kept: StoredRow | undefined;
}

/** A partition holds 10,000 records or 16 MiB. The stored layout depends on this number. */
const PARTITION_COUNT = 8;

/** A transaction cannot write a larger row twice. */
export const TWICE_BYTES_MAX = 2 ** 18;

/**
 * Records a row that breaks a constraint, and returns the bytes that this has written. The key names no lost field, so
 * earlier releases do not list the record: their listeners would try to restore that field.
 */
export async function recordBreach(
  layout: Layout,
  tx: StoreTransaction,
  { id, row, field, code, other }: Breach,
): Promise<number> {
  const partition = tx.partition(partitionOf(layout, hashOf(id)));
  const key = encodeKey([hashOf(id), JSON.stringify({ field, code, other })]);
  if ((await partition.get(key)) !== undefined) return 0;
  partition.put(key, row);
  return sizeOf(row);
}

/** Records the rows of an error `duplicate` that upkeep has met. Does nothing for other errors. */
export async function recordDuplicate(
  layout: Layout,
  tx: StoreTransaction,
  error: unknown,
): Promise<void> {
  const found = duplicates.get(error as object);
  if (!found) return;
  const { index, ...rows } = found;
  const field = sourceOf(index.fields.at(-1) ?? '');
  await recordBreach(layout, tx, { ...rows, field, code: 'duplicate' });
}

function partitionOf({ name }: Layout, hash: number): string {
  return `${name}/conflicts/${hash % PARTITION_COUNT}`;
}

/**
 * Keeps the original of each row that has lost a unique value, until the application resolves the conflict. The key of a
 * record is derived from its content, so recording it again, or merging it into another network, adds no second one.
 */
export class RowConflicts {
  readonly #context: OperationContext;
  #listenerCount = 0;
  #hasWarned = false;

  constructor(context: OperationContext) {
    this.#context = context;
  }

  /**
   * Records a loss, if there is one. Returns false if the transaction has no room left for the row itself: the caller
   * must then commit without changing the row, and repeat its work.
   */
  async record(tx: StoreTransaction, { id, row, fields, kept }: Loss): Promise<boolean> {
    if (fields.length === 0) return true;
    const { layout, name: collection, key: keyField } = this.#context;
    const [name, key] = [
      partitionOf(layout, hashOf(id)),
      encodeKey([hashOf(id), hashOf(row), ...fields]),
    ];
    if ((await tx.partition(name).get(key)) !== undefined) return true;
    tx.partition(name).put(key, row);
    const lost = fields.filter(field => field !== keyField);
    listConflict(
      tx,
      { kind: 'row', key: rowKey(id), collection, id, fields: lost, twin: [name, key] },
      { kept, other: row },
    );
    await this.#warnIfInvalid(fields);
    return sizeOf(row) <= TWICE_BYTES_MAX;
  }

  async list(options: StoreCallOptions): Promise<RowConflict<StoredRow>[]> {
    return (await this.#read(options)).map(({ conflict }) => conflict);
  }

  /** Deletes the records of a row. Returns whether there were any. */
  resolve(id: RowId, options: StoreCallOptions): Promise<boolean> {
    const from = encodeKey([hashOf(id)]);
    return asService(this.#context.layout.store).transaction(async tx => {
      const partition = tx.partition(partitionOf(this.#context.layout, hashOf(id)));
      const entries = await entriesOf(partition, { from, to: behindAll(from) });
      const own = entries.filter(([, row]) => (row as StoredRow)[this.#context.key] === id);
      for (const [key] of own) partition.delete(key);
      const prefix = LISTED + conflictsPrefix(this.#context.name, rowKey(id));
      const counts = CONFLICTS.map(async name => {
        const listed = await entriesOf(tx.partition(name), { from: prefix, to: `${prefix}g` });
        for (const [key] of listed) {
          for (const part of [LISTED, 'kept/', 'other/']) {
            tx.partition(name).delete(part + key.slice(LISTED.length));
          }
        }
        return listed.length;
      });
      return (await Promise.all(counts)).some(Boolean) || own.length > 0;
    }, options);
  }

  /** Calls the listener once for each conflict that is unresolved now or later. Returns an unsubscribe function. */
  listen(listener: (conflict: RowConflict<StoredRow>) => void): () => void {
    const { store, name, environment } = this.#context.layout;
    let told = new Set<string>();
    let isListening = true;
    const tell = guarded(environment, listener);
    const stop = followPartitions(store, {
      read: async () => {
        await this.#context.open();
        const found = await this.#read({});
        const news = found.filter(({ key }) => !told.has(key));
        told = new Set(found.map(({ key }) => key));
        for (const { conflict } of news) if (isListening) tell(structuredClone(conflict));
        return [name, ...this.#partitions, ...CONFLICTS];
      },
      onError: error => reportLasting(environment, error),
    });
    this.#listenerCount += 1;
    return untilLeft(store, () => {
      if (isListening) this.#listenerCount -= 1;
      isListening = false;
      stop();
    });
  }

  async #read(options: StoreCallOptions): Promise<Found[]> {
    const { name: collection, layout, validator, key: keyField } = this.#context;
    const readPartition = async (name: string) => {
      const found = [];
      const range = { ...options, limit: 1_000 };
      for (const [key, stored] of await entriesOf(layout.store.partition(name), range)) {
        const row = await validator.read(stored as StoredRow);
        const id = row[keyField] as RowId;
        const [, detail, ...fields] = decodeKey(key);
        if (typeof detail === 'string') {
          const breach = JSON.parse(detail) as Omit<Breach, 'id' | 'row'>;
          found.push({ key, conflict: { collection, id, row, ...breach } });
        }
        for (const field of fields as string[]) {
          found.push({ key: key + field, conflict: { collection, id, field, row } });
        }
      }
      return found;
    };
    const listed = CONFLICTS.map(name =>
      unlessWithoutCopy(layout.store, this.#readListed(name, options), []),
    );
    return (await Promise.all([...this.#partitions.map(readPartition), ...listed])).flat();
  }

  /** The rows that both sides have changed. Only the ring's list has them, because earlier releases would misread them. */
  async #readListed(name: string, options: StoreCallOptions): Promise<Found[]> {
    const { name: collection, store, validator } = this.#context;
    const [partition, prefix] = [store.partition(name), LISTED + conflictsPrefix(collection)];
    const entries = await entriesOf(partition, { ...options, from: prefix, to: `${prefix}g` });
    const found = entries.map(async ([key, record]): Promise<Found[]> => {
      if (!v.is(conflictRecord, record) || record.twin || record.id === undefined) return [];
      const read = async (part: string): Promise<StoredRow | undefined> => {
        const stored = await partition.get(part + key.slice(LISTED.length), options);
        return stored === undefined ? undefined : validator.read(stored as StoredRow);
      };
      const [kept, other] = await Promise.all([read('kept/'), read('other/')]);
      const { id, fields = [] } = record;
      const row = other ?? kept;
      const sides = kept && other ? { kept } : { isDeleted: !kept };
      return (row ? (fields[0] === undefined ? [''] : fields) : []).map(field => ({
        key: key + field,
        conflict: { collection, id, field, row: row as StoredRow, ...sides },
      }));
    });
    return (await Promise.all(found)).flat();
  }

  get #partitions(): string[] {
    return Array.from({ length: PARTITION_COUNT }, (_, at) =>
      partitionOf(this.#context.layout, at),
    );
  }

  async #warnIfInvalid(lost: readonly string[]): Promise<void> {
    const { name, validator } = this.#context;
    const optional = await Promise.all(lost.map(field => validator.isOptional(field)));
    if (!optional.includes(false) || this.#listenerCount > 0 || this.#hasWarned) return;
    this.#hasWarned = true;
    // oxlint-disable-next-line no-console -- The application has no listener, and no call is there to reject.
    console.warn(
      `tabring: rows of ${name} have lost unique values in a merge: see ${name}.conflicts()`,
    );
  }
}
