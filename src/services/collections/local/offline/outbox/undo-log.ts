import * as v from 'valibot';
import type { Transaction } from '../../../../../index.ts';
import { CollectionError, outdatedPage } from '../../../model/errors.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { hashOf } from '../../../model/values/hash-value.ts';
import type { RingBackend } from '../../../ring/ring-backend.ts';
import type { RowContext } from '../../../support/backend.ts';
import {
  effective,
  fieldsOf,
  inverse,
  nameOf,
  type RowChange,
} from '../../../support/row-changes.ts';
import { entriesOf } from '../../../support/store.ts';
import { replayUpgraded, storedChanges, type ActionWork, type StoredChange } from './catalog.ts';
import type { Device, DiskTransaction } from '../disk/device.ts';
import { idOf, parseRecord, type SavedAction } from '../disk/records.ts';

/** The records that the disk keeps, besides those that a pending undo needs. */
const RECORD_COUNT_MAX = 100;

/** Marks outlive their records, so that a late undo is rejected. At this number, the older half is deleted. */
const MARK_COUNT_MAX = 1_000;

const MARKED = 'marked';
const markedSchema = v.optional(v.array(v.string()), []);

const INDEX = 'deletions';
const indexSchema = v.optional(v.array(v.object({ id: v.string(), hash: v.number() })), []);

type Entry = v.InferOutput<typeof indexSchema>[number];

const recordKey = ({ id, hash }: Entry): string => `deletion/${id}/${hash}`;
const marksName = (browser: string): string => `tabring/undo/${browser}`;

/** Identifies the rows that these changes delete, with their contents; 0 if there are none. */
function hashOfDeleted(changes: readonly RowChange[]): number {
  const rows = changes.flatMap(change =>
    change.before && !change.after ? `${nameOf(change)} ${hashOf(visible(change.before))}` : [],
  );
  return rows.length === 0 ? 0 : hashOf(rows.sort());
}

/** Identifies the values that these changes overwrite in rows that stay. */
function hashOfReplaced(changes: readonly RowChange[]): number {
  const values = changes.flatMap(change => {
    const { before, after } = change;
    if (!before || !after) return [];
    return fieldsOf(change).map(
      field => `${nameOf(change)} ${field} ${hashOf({ value: before[field] } as never)}`,
    );
  });
  return hashOf(values.sort());
}

/**
 * What an action stores of the changes of its first run. Each commit of a busy counter overwrites another value than its
 * author saw, and would write to the log. So only a page with an `UndoManager` compares those values.
 */
export function undoHashes(
  changes: readonly RowChange[],
  hasUndo: boolean,
): Pick<SavedAction, 'deletes' | 'replaces'> {
  return { deletes: hashOfDeleted(changes), ...(hasUndo && { replaces: hashOfReplaced(changes) }) };
}

function isAsSeen({ deletes, replaces }: SavedAction, changes: readonly RowChange[]): boolean {
  if (replaces !== undefined && replaces !== hashOfReplaced(changes)) return false;
  return [0, deletes].includes(hashOfDeleted(changes));
}

/**
 * Makes an undo restore what the commit of its action has deleted or overwritten, which its author may not have seen.
 *
 * 1. An attempt that differs in this from the first local run saves its changes on disk, where all tabs find them.
 * 2. It also writes a mark in its transaction. So the ring tells which attempt has committed, also after a crash.
 * 3. The commit of an undo reads the mark, and takes back the changes that it names. Without them, the undo is rejected.
 * 4. The undo of an action with saved changes saves its own in the same way, because a redo takes them back.
 */
export class UndoLog {
  readonly #device: Device;
  readonly #logged = new WeakSet<SavedAction>();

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
    const { undoes } = action;
    const differs = undoes
      ? typeof (await tx.partition(marksName(browser)).get(undoes.id)) === 'number'
      : !isAsSeen(action, changes);
    // An earlier attempt may have read an outdated row, and its changes must not stay the latest.
    if (!differs && !this.#logged.has(action)) return;
    this.#logged.add(action);
    const stored = storedChanges(effective(changes));
    // A retry has a new id, but stands for the same step.
    const entry = { id: action.creation ?? idOf(action), hash: hashOf(stored as never) };
    const needed = new Set(pending.map(({ undoes }) => undoes?.id));
    const recent = await this.#device.transact('readwrite', async disk => {
      const others = (await readIndex(disk)).filter(one => recordKey(one) !== recordKey(entry));
      const gone = others.filter(({ id }) => !needed.has(id)).slice(0, 1 - RECORD_COUNT_MAX);
      for (const one of gone) disk.delete(recordKey(one));
      disk.put(recordKey(entry), stored);
      disk.put(INDEX, [...others.filter(one => !gone.includes(one)), entry]);
      return noteMark(disk, entry.id);
    });
    const marks = tx.partition(marksName(browser));
    for (const [id] of recent ? await entriesOf(marks, {}) : []) {
      if (!recent?.has(id) && !needed.has(id)) marks.delete(id);
    }
    marks.put(entry.id, entry.hash);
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
      const text = 'the action has deleted or overwritten rows that its author had not seen';
      throw new CollectionError('changed', `${text}, and this browser no longer has them`);
    };
  }
}

/** Returns the ids of the marks to keep, if it is time to delete the others. */
async function noteMark(disk: DiskTransaction, id: string): Promise<Set<string> | null> {
  const ids = [...new Set(parseRecord(markedSchema, await disk.get(MARKED))).add(id)];
  const recent = ids.length < MARK_COUNT_MAX ? ids : ids.slice(-MARK_COUNT_MAX / 2);
  disk.put(MARKED, recent);
  return recent === ids ? null : new Set(recent);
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
