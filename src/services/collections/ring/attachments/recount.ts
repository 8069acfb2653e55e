import { isSameValue } from '../../../../kit/same-value.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { attachmentsOf } from '../../model/attachment.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import {
  BACKGROUND,
  entriesOf,
  type PartitionStore,
  type StoreTransaction,
} from '../../support/store.ts';
import type { RowConflict, RowConflicts } from '../merges/row-conflicts.ts';
import type { OperationContext } from '../operation-context.ts';
import { WHOLE } from '../runs/sorted-map.ts';
import { hasRowsLeft } from '../schema/foundings.ts';
import * as ledger from './ledger.ts';

/** What each collection was last recounted for. */
const RECOUNTS = 'tabring/attachments/recounts';
const DIGITS = '0123456789abcdef'.split('');
const ROUND_COUNT_MAX = 8;

/** A row and a file that it may or may not have. */
type Pair = readonly [row: RowId, fileId: string];

/**
 * Makes the pins equal to the rows, and the counters equal to the pins. That is due after a merge, which combines all
 * three key by key, and when a field becomes one of `files`.
 */
// Stored: releases before 0.5.0 have written rows without pins.
export async function recount(
  context: OperationContext,
  conflicts: RowConflicts,
  isForced: boolean,
): Promise<void> {
  const { layout, store, name } = context;
  const { files: fields = [], number, rows } = await layout.readSchema();
  const task = JSON.stringify([fields, rows, context.history()]);
  if (!isForced && (await store.partition(RECOUNTS).get(name)) === task) return;
  if (await hasRowsLeft(layout)) return; // The work that takes them over calls again.
  await layout.require(number);
  const wanted = new Map<string, Pair>();
  // The first recount of a new collection often runs beside its first import.
  for await (const entries of layout.rows.pages({ ...WHOLE, keepsEmptyRuns: true }, BACKGROUND)) {
    for (const [, value] of entries) {
      const row = (value as StoredRow)[context.key] as RowId;
      for (const { id } of attachmentsOf(value as StoredRow, fields)) {
        wanted.set(ledger.holdingKey(id, { collection: name, row }), [row, id]);
      }
    }
  }
  const holdings = await allHoldings(store);
  await holdListed(context, await conflicts.list(BACKGROUND), holdings);
  const surplus = holdings.flatMap(([key, { collection, row }]): Pair[] =>
    collection !== name || wanted.delete(key) ? [] : [[row, key.slice(0, key.indexOf('/'))]],
  );
  // A continuation may lack rows that a merge brings back.
  const pairs = [...wanted.values(), ...(store.lineage?.isContinuation ? [] : surplus)];
  await repair(context, pairs);
  await recountUsage(store);
  await asUpkeep(store).transaction(async tx => tx.partition(RECOUNTS).put(name, task), BACKGROUND);
}

/**
 * A row that has lost in a merge keeps its files until its conflict is resolved. It holds them under another name than
 * the stored row, whose later changes release only its own.
 */
async function holdListed(
  { layout, store, name }: OperationContext,
  conflicts: readonly RowConflict<StoredRow>[],
  holdings: readonly (readonly [string, ledger.Holding])[],
): Promise<void> {
  const { files = [] } = await layout.schema(1);
  const collection = `${name}\0listed`;
  const held = new Map(holdings.filter(([, one]) => one.collection === collection));
  const wanted = new Map(
    conflicts.flatMap(({ id: row, row: lost }) =>
      attachmentsOf(lost, files).map(
        file => [ledger.holdingKey(file.id, { collection, row }), { row, file }] as const,
      ),
    ),
  );
  const write = (plan: (tx: StoreTransaction) => Promise<() => void>): Promise<void> =>
    asUpkeep(store).transaction(async tx => (await plan(tx))(), BACKGROUND);
  for (const [key, { row, file }] of wanted) {
    if (!held.delete(key)) await write(tx => ledger.planHold(tx, { collection, row }, file, null));
  }
  for (const [key, holder] of held) {
    await write(tx => ledger.planRelease(tx, holder, key.slice(0, key.indexOf('/'))));
  }
}

/** The scan only selects the pairs. Each is decided in its transaction. */
async function repair(context: OperationContext, pairs: readonly Pair[]): Promise<void> {
  const { layout, store, name } = context;
  for (const [row, fileId] of pairs) {
    await asUpkeep(store).transaction(async tx => {
      await context.guard(tx, layout.rows.locate(tx, rowKey(row)), BACKGROUND);
      const { value, bounds } = await layout.rows.locate(tx, rowKey(row));
      const { files = [] } = await layout.schema(bounds.schema);
      const file = attachmentsOf(value as StoredRow | undefined, files).find(
        ({ id }) => id === fileId,
      );
      const holder = { collection: name, row };
      const write = await (file
        ? ledger.planHold(tx, holder, file, null)
        : ledger.planRelease(tx, holder, fileId));
      write();
    }, BACKGROUND);
  }
}

/** A sum is exact if its counter has not changed during the scan. The other people are counted again. */
async function recountUsage(store: PartitionStore): Promise<void> {
  let open: Set<string> | null = null;
  for (let count = 0; count < ROUND_COUNT_MAX; count++) {
    const before = new Map(await entriesOf(store.partition(ledger.USED), BACKGROUND as object));
    const sums = new Map([...before.keys()].map(payer => [payer, 0]));
    for (const [, { payer, size }] of await allHoldings(store)) {
      if (payer !== null) sums.set(payer, (sums.get(payer) ?? 0) + size);
    }
    const after = new Map(await entriesOf(store.partition(ledger.USED), BACKGROUND as object));
    const missed = new Set<string>();
    for (const [payer, bytes] of sums) {
      if (open && !open.has(payer)) continue;
      const known = before.get(payer) as ledger.Usage | undefined;
      if (known?.bytes === bytes && isSameValue(known, after.get(payer))) continue;
      const isSet = await asUpkeep(store).transaction(async tx => {
        const used = tx.partition(ledger.USED);
        if (!isSameValue(await used.get(payer), known)) return false;
        used.put(payer, { bytes, revision: (known?.revision ?? 0) + 1 });
        return true;
      }, BACKGROUND);
      if (!isSet) missed.add(payer);
    }
    if (missed.size === 0) return;
    open = missed;
  }
  throw new CollectionError('busy', 'the attachments kept changing while they were recounted');
}

async function allHoldings(store: PartitionStore): Promise<(readonly [string, ledger.Holding])[]> {
  const read = (digit: string) =>
    entriesOf(store.partition(ledger.holdingsOf(digit)), BACKGROUND as object);
  return (await Promise.all(DIGITS.map(read))).flat() as [string, ledger.Holding][];
}
