import type { Environment } from '../../../../../index.ts';
import { needsNewPage } from '../../../model/errors.ts';
import type { RowId } from '../../../model/index-entry.ts';
import { creationsOf } from '../../../model/values/creation.ts';
import type { StoredRow } from '../../../model/values/stored-row.ts';
import { nameOf, rowName, type RowChange } from '../../../support/row-changes.ts';
import { within } from '../../../support/waiting.ts';
import type { Catalog } from './catalog.ts';
import { guarded, newParentsOf } from './dependencies.ts';
import { DraftRun, notLocal } from '../copy/draft.ts';
import { idOf, type Action, type SeenRow } from '../disk/records.ts';
import { RunRecord } from './run-record.ts';
import { referencesOf } from '../../../model/constraints/constraint.ts';

/** An action that takes longer on local rows waits for something else, and would hold back all views. */
const RUN_MS_MAX = 1_000;

/** Keeps the effects of the pending actions on top of the committed rows. Calls must not overlap. */
export class Overlay {
  readonly #catalog: Catalog;
  readonly #environment: Environment;
  /** The last run of each action that is shown, in their order. */
  #runs = new Map<string, DraftRun>();
  /** The actions that have created the pending rows, by the names of the rows. */
  readonly #creators = new Map<string, Action>();
  readonly #records = new WeakMap<DraftRun, RunRecord>();
  /** The rows that pending actions have moved out of a cascade, by the names of their former parents. */
  readonly #moved = new Map<string, SeenRow[]>();

  constructor(catalog: Catalog, environment: Environment) {
    this.#catalog = catalog;
    this.#environment = environment;
  }

  /** Runs an action on top of the others, without showing it. This run does not find the `hidden` rows. */
  async run(action: Action, hidden: readonly SeenRow[] = []): Promise<DraftRun> {
    const run = new DraftRun(this.#catalog.tables);
    const record = new RunRecord();
    this.#records.set(run, record);
    for (const { collection, id } of hidden) run.hide(collection, id);
    const known = this.#catalog.workOf(action);
    const work = known && guarded(action, known, () => false, record);
    if (!work) run.failure = { error: notLocal(action.group) };
    else if (action.kind !== 'named') await run.run(work);
    else if (!(await within(this.#environment, run.run(work), RUN_MS_MAX))) {
      run.failure = { error: notLocal('what the action waits for') };
    }
    if (run.needsChecks && hidden.length === 0) {
      await within(this.#environment, run.check(), RUN_MS_MAX);
    }
    return run;
  }

  /** What a new action stores about the rows of this run, which must not be shown yet. */
  async rowsOf(action: Action, run: DraftRun): Promise<Pick<Action, 'seen' | 'run'>> {
    const record = this.#records.get(run) as RunRecord;
    this.#records.delete(run);
    const seen = await this.#seenBy(action, run);
    const hashes =
      action.kind === 'named' && (run.failure ? { outline: 0, created: [] } : record.hashes());
    return { ...(seen.length > 0 && { seen }), ...(hashes && { run: hashes }) };
  }

  /** The rows that the action has written, as they were before, and the pending rows that it has used. */
  async #seenBy(action: Action, run: DraftRun): Promise<SeenRow[]> {
    const rows = new Map<string, SeenRow>();
    const written = new Set<string>();
    const kept: SeenRow[] = [];
    // Whether a named action has created a row is decided by its `run`, and an insert never changes an existing one.
    const mayFindRow =
      action.kind === 'undo' || (action.kind === 'row' && action.name !== 'insert');
    for (const change of run.written) {
      const name = nameOf(change);
      const { context, id, before, after } = change;
      if (written.has(name) || !(before ?? after)) continue;
      written.add(name);
      const row = this.#seenRow(context.name, id, before);
      if (before ?? mayFindRow) rows.set(name, row);
      if (before && after) kept.push(row);
    }
    for (const { collection, id } of usedBy(run)) {
      const name = rowName(collection, id);
      if (!this.#creators.has(name) || written.has(name) || rows.has(name)) continue;
      // The first run need not have read a parent, and would stay shown under another row with that key.
      const stored = run.follow(collection, id);
      if (!stored) continue;
      const row = this.#seenRow(collection, id, stored);
      rows.set(name, row);
      kept.push(row);
    }
    for (const name of await this.#upserted(action, run, kept)) {
      const { collection, id, creation, isPromised } = rows.get(name) as SeenRow;
      const creator = this.#creators.get(name);
      // Only the commit of the row's creator tells a counter from a claim. The same action treats a found row as that would.
      const isOther = creator && (creator.group !== action.group || creator.name !== action.name);
      if (isPromised && creation && written.has(name)) {
        // The creator may stand in for an earlier action, and another edit may yet stand in for both.
        const first = creator?.seen?.find(row => rowName(row.collection, row.id) === name)?.shares;
        const takes = isOther ? {} : { takesAny: true };
        rows.set(name, { collection, id, creation: null, shares: first ?? creation, ...takes });
      } else rows.delete(name);
    }
    // If such a move is rejected, the deletion would cascade to a row that its author has taken to safety.
    const moved = run.deleted.flatMap(change => this.#moved.get(nameOf(change)) ?? []);
    return [...moved, ...rows.values()];
  }

  #seenRow(collection: string, id: RowId, row: StoredRow | undefined): SeenRow {
    const name = rowName(collection, id);
    const creator = row && this.#creators.get(name);
    const isAny = !row || creator?.ensures?.includes(name);
    return {
      ...{ collection, id, creation: isAny ? null : (creationsOf(row)[0] ?? '') },
      ...(creator && { by: idOf(creator) }),
      ...(creator?.run && { isPromised: true }),
    };
  }

  show(action: Action, run: DraftRun): void {
    this.#runs.set(idOf(action), run);
    run.show();
    for (const change of run.failure ? [] : run.written) {
      this.#noteMoves(change, idOf(action));
      if (!change.before && change.after) this.#creators.set(nameOf(change), action);
    }
  }

  #noteMoves({ context, id, before, after }: RowChange, by: string): void {
    if (!before || !after) return;
    for (const { collection, field, onDelete } of referencesOf(context.indexes)) {
      if (onDelete !== 'cascade' || before[field] === after[field]) continue;
      const parent = rowName(collection, before[field] as RowId);
      const rows = this.#moved.get(parent) ?? [];
      rows.push({ collection: context.name, id, creation: creationsOf(before)[0] ?? '', by });
      this.#moved.set(parent, rows);
    }
  }

  writtenBy(action: Action): readonly RowChange[] {
    return this.#runs.get(idOf(action))?.written ?? [];
  }

  warningOf(action: Action): DraftRun['warning'] {
    return this.#runs.get(idOf(action))?.warning ?? null;
  }

  suspectRowsOf(action: Action): void {
    this.#runs.get(idOf(action))?.suspectRows();
  }

  /**
   * Shows exactly these actions. One runs again only if a value that it has read has changed, or if `changed` is
   * `'catalog'`: the page knows other actions or collections now.
   */
  async rebase(actions: readonly Action[], changed: 'actions' | 'rows' | 'catalog'): Promise<void> {
    const former = this.#runs;
    const isAppended =
      changed === 'actions' &&
      [...former.keys()].every((id, at) => actions[at] && idOf(actions[at]) === id);
    if (!isAppended) {
      this.#runs = new Map();
      this.#creators.clear();
      this.#moved.clear();
      for (const table of this.#catalog.tables.values()) table.clearPending();
    }
    for (const action of actions.slice(this.#runs.size)) {
      const last = former.get(idOf(action));
      const run = changed !== 'catalog' && last?.isCurrent ? last : await this.run(action);
      // This page cannot run the action on rows of a later version. A new page will commit it, so it stays shown.
      const isHeld = last && !last.failure && needsNewPage(run.failure?.error);
      this.show(action, isHeld ? await last.repeat() : run);
    }
  }

  /**
   * The names of those rows that the action reads, and creates if they are missing, as it would a counter. It does not
   * need the very row that it has seen. Only a run without these rows can tell. A pending row is one of them only if its creator
   * has reckoned with another row too: the author of a plain `insert` has said that no other row will do.
   */
  async #upserted(action: Action, run: DraftRun, rows: readonly SeenRow[]): Promise<string[]> {
    const read = rows.filter(({ collection, id }) => {
      const creator = this.#creators.get(rowName(collection, id));
      if (!run.hasGot(collection, id)) return false;
      if (creator?.kind !== 'named') return creator?.name !== 'insert';
      return run.hasSoughtLike(this.#runs.get(idOf(creator)) as DraftRun, collection, id);
    });
    if (read.length === 0) return [];
    const { written } = await this.run(action, read);
    const created = new Set(written.filter(({ before, after }) => !before && after).map(nameOf));
    return read
      .map(({ collection, id }) => rowName(collection, id))
      .filter(name => created.has(name));
  }
}

/** The rows that the writes of a run are based on: those that they refer to, and those that it has read by their keys. */
function usedBy({ written, accesses }: DraftRun): Pick<SeenRow, 'collection' | 'id'>[] {
  if (!written.some(({ before, after }) => before ?? after)) return [];
  return [
    ...written
      .flatMap(({ context, before, after }) => newParentsOf(context, before, after))
      .map(({ parent, id }) => ({ collection: parent.name, id })),
    ...accesses.flatMap(({ type, context, id }) =>
      type === 'get' && id !== undefined ? { collection: context.name, id } : [],
    ),
  ];
}
