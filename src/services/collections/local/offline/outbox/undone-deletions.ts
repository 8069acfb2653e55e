import * as v from 'valibot';
import type { Transaction } from '../../../../../index.ts';
import { CollectionError, outdatedPage } from '../../../model/errors.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { hashOf } from '../../../model/values/hash-value.ts';
import type { RingBackend } from '../../../ring/ring-backend.ts';
import type { RowContext } from '../../../support/backend.ts';
import { effective, inverse, nameOf, type RowChange } from '../../../support/row-changes.ts';
import { replayUpgraded, storedChanges, type ActionWork, type StoredChange } from './catalog.ts';
import type { Device, DiskTransaction } from '../disk/device.ts';
import { idOf, parseRecord, type SavedAction } from '../disk/records.ts';

/** The records that the disk keeps, besides those that a pending undo needs. */
const RECORD_COUNT_MAX = 100;

const INDEX = 'deletions';
const indexSchema = v.optional(v.array(v.object({ id: v.string(), hash: v.number() })), []);

type Entry = v.InferOutput<typeof indexSchema>[number];

const recordKey = ({ id, hash }: Entry): string => `deletion/${id}/${hash}`;
const marksName = (browser: string): string => `tabring/undo/${browser}`;

/** Identifies the rows that these changes delete, with their contents; 0 if there are none. */
export function hashOfDeleted(changes: readonly RowChange[]): number {
  const rows = changes.flatMap(change =>
    change.before && !change.after ? `${nameOf(change)} ${hashOf(visible(change.before))}` : [],
  );
  return rows.length === 0 ? 0 : hashOf(rows.sort());
}

/**
 * Makes an undo restore what the commit of its action has deleted, which may be more than its author saw.
 *
 * 1. An attempt that deletes other rows than the first local run saves its changes on disk, where all tabs find them.
 * 2. It also writes a mark in its transaction. So the ring tells which attempt has committed, also after a crash.
 * 3. The commit of an undo reads the mark, and takes back the changes that it names. Without them, the undo is rejected.
 */
export class Deletions {
  readonly #device: Device;

  constructor(device: Device) {
    this.#device = device;
  }

  /** Called in an action's transaction, after it has made these changes. */
  async keep(
    tx: Transaction,
    action: SavedAction,
    changes: readonly RowChange[],
    { browser, pending }: { readonly browser: string; readonly pending: readonly SavedAction[] },
  ): Promise<void> {
    const hash = hashOfDeleted(changes);
    if (hash === 0 || hash === action.deletes) return;
    const stored = storedChanges(effective(changes));
    // A retry has a new id, but stands for the same step.
    const entry = { id: action.creation ?? idOf(action), hash: hashOf(stored as never) };
    const needed = new Set(pending.map(({ undoes }) => undoes?.id));
    await this.#device.transact('readwrite', async disk => {
      const others = (await readIndex(disk)).filter(one => recordKey(one) !== recordKey(entry));
      const gone = others.filter(({ id }) => !needed.has(id)).slice(0, 1 - RECORD_COUNT_MAX);
      for (const one of gone) disk.delete(recordKey(one));
      disk.put(recordKey(entry), stored);
      disk.put(INDEX, [...others.filter(one => !gone.includes(one)), entry]);
    });
    tx.partition(marksName(browser)).put(entry.id, entry.hash);
  }

  /** The changes that were last saved for this action. Their attempt need not be the one that has committed. */
  latest(id: string): Promise<readonly StoredChange[] | undefined> {
    return this.#device.transact('readonly', async disk => {
      const entry = (await readIndex(disk)).findLast(one => one.id === id);
      return entry && readRecord(disk, entry);
    });
  }

  /** The work of an undo in its transaction. `known` is any collection of this page. */
  undoWork({ undoes, args }: SavedAction, browser: string, known: RowContext): ActionWork {
    const { id = '', seen = args } = undoes ?? {};
    return async tx => {
      const hash = await tx.partition(marksName(browser)).get(id);
      if (typeof hash !== 'number') {
        return replayUpgraded(tx, await withContexts(seen as StoredChange[], known));
      }
      const stored = await this.#device.transact('readonly', disk =>
        readRecord(disk, { id, hash }),
      );
      if (stored) return replayUpgraded(tx, inverse(await withContexts(stored, known)));
      const text = 'the action has deleted rows that its author had not seen';
      throw new CollectionError('changed', `${text}, and this browser no longer has them`);
    };
  }
}

async function readIndex(disk: DiskTransaction): Promise<Entry[]> {
  return parseRecord(indexSchema, await disk.get(INDEX));
}

async function readRecord(
  disk: DiskTransaction,
  entry: Entry,
): Promise<readonly StoredChange[] | undefined> {
  return (await disk.get(recordKey(entry))) as readonly StoredChange[] | undefined;
}

/** A cascade also reaches collections that are not offline, and those that only other pages declare. */
function withContexts(stored: readonly StoredChange[], known: RowContext): Promise<RowChange[]> {
  return known.use(backend =>
    stored.map(({ collection, version, ...change }) => {
      const context = (backend as RingBackend).other(collection);
      if (context.validator.version >= version) return { context, ...change };
      throw outdatedPage(`this page lacks version ${version} of ${collection} for an undo`);
    }),
  );
}
