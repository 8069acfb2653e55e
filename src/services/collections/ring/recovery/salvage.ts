import { asUpkeep } from '../../../../kit/transactions.ts';
import type { Value } from '../../../../index.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, type IndexEntry, type RowId } from '../../model/index-entry.ts';
import { asSchema, SCHEMA, type Layout, type SchemaRecord } from '../layout.ts';
import { noteRescued } from '../merges/taken-rows.ts';
import type { OperationContext } from '../operation-context.ts';
import { directoryValue, isWithin } from '../runs/run-directory.ts';
import { decodeKey, KEY_END, KEY_START } from '../../model/sort-key.ts';
import { pagesOf, type StoreCallOptions, type StoreTransaction } from '../../support/store.ts';
import { hashOf } from '../../model/values/hash-value.ts';
import { findDamage, type Damage, type KeyRange } from './damage.ts';
import { readRecoveries, readSurvivors, type Recovery } from './survivors.ts';

/** A range of keys in which rows may be missing. */
export interface RowGap {
  /** The first key, inclusive; null if the range has no lower end. */
  readonly from: RowId | null;
  /** The end, exclusive; null if the range has no upper end. */
  readonly to: RowId | null;
  /** When the network continued without these rows, in milliseconds since the epoch. */
  readonly atMs: number;
}

/** The sort key of a `State`, beside the schema. */
const STATE = 'recovery';

type State = {
  /** The recoveries after which the collection has been checked. */
  readonly checked: readonly string[];
  /** Whether the rows that are left are still on their way into the new maps. */
  readonly isMoving: boolean;
  readonly gaps: readonly (KeyRange & { readonly atMs: number })[];
};

const WRITES_AT_ONCE = 200;

/**
 * Makes a collection whole again after the network has continued for good without some slots. What is left becomes a
 * founding, whose rows `TakeOver` moves into new maps as after a rebuild. The former maps stay listed, so their rows
 * also arrive if the missing tabs do return.
 *
 * Several tabs may do this at once. Each step checks in its transaction that no other tab has finished.
 */
export class Salvage {
  readonly #name: string;
  readonly #layout: Layout;
  /** The number of gaps that need no report. Null until this tab has opened the collection. */
  #knownCount: number | null = null;
  /** The lineage of the last call; undefined until the ring has answered. */
  #lineage: string | undefined;
  #recoveries: readonly Recovery[] | undefined;

  constructor({ name, layout }: OperationContext) {
    this.#name = name;
    this.#layout = layout;
  }

  /** Returns true once for each move of the tab to another lineage. */
  noteLineage(): boolean {
    const before = this.#lineage;
    if (before !== undefined) this.#lineage = this.#layout.store.lineage?.id;
    if (this.#lineage === before) return false;
    this.suspect();
    return true;
  }

  /** Makes `begin` look for recoveries again: a merge may have brought the record of one. */
  suspect(): void {
    this.#recoveries = undefined;
  }

  /** Whether the last `begin` has found no recovery, and so has left the schema alone. */
  get isNeedless(): boolean {
    return this.#recoveries?.length === 0;
  }

  /**
   * Replaces damaged maps, but not before `earlier` has ended. If rows have to be moved, it returns what to pass to `end`
   * after that, and otherwise null.
   */
  async begin(earlier: Promise<unknown>): Promise<string | null> {
    const { store } = this.#layout;
    const askedIn = this.#lineage;
    const recoveries = this.#recoveries ?? (await readRecoveries(store));
    if (askedIn === this.#lineage) this.#recoveries = recoveries;
    this.#lineage ??= store.lineage?.id;
    if (recoveries.length === 0) {
      this.#knownCount = 0;
      return null;
    }
    await earlier;
    for (;;) {
      const state = await this.#readState({});
      const due = recoveries.filter(({ id }) => !state.checked.includes(id));
      if (due.length === 0) {
        this.#report(state);
        return state.isMoving ? state.checked.join() : null;
      }
      await this.#check(due, state);
      this.#knownCount ??= state.gaps.length;
    }
  }

  async end(begun: string): Promise<void> {
    await asUpkeep(this.#layout.store).transaction(async tx => {
      const own = tx.partition(this.#layout.name);
      const state = asState(await own.get(STATE));
      if (state.isMoving && state.checked.join() === begun) {
        own.put(STATE, { ...state, isMoving: false });
      }
    });
  }

  async gaps(options: StoreCallOptions): Promise<RowGap[]> {
    const idOf = (key: string): RowId | null =>
      key === KEY_START || key === KEY_END ? null : (decodeKey(key)[0] as RowId);
    const { gaps } = await this.#readState(options);
    return gaps.map(({ low, high, atMs }) => ({ from: idOf(low), to: idOf(high), atMs }));
  }

  async #readState(options: StoreCallOptions): Promise<State> {
    return asState(await this.#layout.store.partition(this.#layout.name).get(STATE, options));
  }

  #report({ gaps }: State): void {
    const isNew = gaps.length > (this.#knownCount ?? Infinity);
    this.#knownCount = gaps.length;
    if (!isNew) return;
    const text = `the network has continued without a part of ${this.#name}, so rows may be missing: see its gaps()`;
    this.#layout.environment.reportError(new CollectionError('rows-lost', text));
  }

  /** Does nothing in the end if the schema or the state changes meanwhile. */
  async #check(due: readonly Recovery[], state: State): Promise<void> {
    const layout = this.#layout;
    const schema = await layout.readSchema();
    const survivors = await readSurvivors(layout.store, due, `${layout.name}/`);
    const wasKnown =
      layout.seen.hasExisted && due.some(({ id }) => id === layout.store.lineage?.id);
    const damage = await findDamage(layout, { schema, survivors, wasKnown });
    const checked = [...state.checked, ...due.map(({ id }) => id)];
    const step: Step = work =>
      asUpkeep(layout.store).transaction(async tx => {
        if (await this.#isUnchanged(tx, schema, state)) await work(tx);
      });
    if (!damage) return step(tx => tx.partition(layout.name).put(STATE, { ...state, checked }));

    const id = hashOf(checked).toString(16);
    const copies = await this.#copyFromIndexes(damage, `rows/${id}`, step);
    await this.#list(`rows/${id}`, [...damage.rowRuns, ...copies], step);
    await this.#list(`index/${id}`, damage.indexRuns, step);
    const atMs = due.at(-1)?.atMs ?? 0;
    const gaps = [...state.gaps, ...damage.gaps.map(gap => ({ ...gap, atMs }))];
    await step(async tx => {
      if (schema.number > 0) await layout.beginAnewIn(tx);
      tx.partition(layout.name).put(`rows/${id}`, [id]);
      tx.partition(layout.name).put(STATE, { checked, isMoving: true, gaps });
    });
  }

  async #isUnchanged(tx: StoreTransaction, schema: SchemaRecord, state: State): Promise<boolean> {
    const own = tx.partition(this.#layout.name);
    const [found, stored] = await Promise.all([own.get(SCHEMA), own.get(STATE)]);
    return (
      asSchema(found).number === schema.number &&
      asState(stored).checked.length === state.checked.length
    );
  }

  /** Index entries contain small rows. Copies those of the gaps into new runs of the map, and returns their names. */
  async #copyFromIndexes({ indexRuns, gaps }: Damage, map: string, step: Step): Promise<string[]> {
    const { store, name } = this.#layout;
    const copies = new Set<string>();
    for (const run of gaps.length > 0 ? indexRuns : []) {
      const copy = `${name}/${map}/${run.slice(run.lastIndexOf('/') + 1)}`;
      const range = { to: KEY_END, limit: WRITES_AT_ONCE };
      for await (const entries of pagesOf(store.partition(run), range)) {
        const rows = entries.flatMap(([, value]) => {
          const entry = value as IndexEntry;
          const key = rowKey(entry.id);
          return 'row' in entry && gaps.some(gap => isWithin(key, gap)) ? [{ key, ...entry }] : [];
        });
        if (rows.length === 0) continue;
        copies.add(copy);
        await step(async tx => {
          for (const { key, row } of rows) tx.partition(copy).put(key, row);
          await Promise.all(rows.map(row => noteRescued({ store, name: this.#name }, tx, row)));
        });
      }
    }
    return [...copies];
  }

  /** Writes a directory that only names its runs: they may overlap, and are only read to be emptied. */
  async #list(map: string, runs: readonly string[], step: Step): Promise<void> {
    for (let at = 0; at < runs.length; at += WRITES_AT_ONCE) {
      await step(tx => {
        const directory = tx.partition(`${this.#layout.name}/${map}`);
        for (const name of runs.slice(at, at + WRITES_AT_ONCE)) {
          directory.put(name, directoryValue({ name, low: KEY_START, high: KEY_END }));
        }
      });
    }
  }
}

/** Runs work in a transaction, unless it has become obsolete. */
type Step = (work: (tx: StoreTransaction) => Promise<void> | void) => Promise<void>;

function asState(value: Value | undefined): State {
  return (value as State | undefined) ?? { checked: [], isMoving: false, gaps: [] };
}
