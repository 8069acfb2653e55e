import type { Environment } from '../../../../index.ts';
import { rowKey, type RowId } from '../../model/index-entry.ts';
import { creationsOf } from '../../model/values/creation.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import { nameOf, rowName, type RowChange } from '../../support/row-changes.ts';
import { within } from '../../support/waiting.ts';
import type { Catalog } from './catalog.ts';
import { judgeCreations } from './creation-trials.ts';
import { guarded } from './dependencies.ts';
import { DraftRun, notLocal } from './draft.ts';
import { idOf, type Action, type SeenRow } from './records.ts';
import { referencesOf } from '../../model/constraints/constraint.ts';

/** An action that takes longer on local rows waits for something else, and would hold back all views. */
const RUN_MS_MAX = 1_000;

/** Keeps the effects of the pending actions on top of the committed rows. Calls must not overlap. */
export class Overlay {
  readonly #catalog: Catalog;
  readonly #environment: Environment;
  readonly #isRejected: (id: string) => boolean;
  /** The last run of each action that is shown, in their order. */
  #runs = new Map<string, DraftRun>();
  /** The ids of the actions that have created the pending rows, by the names of the rows. */
  readonly #creators = new Map<string, string>();
  /** Those of these names whose action also accepts an existing row. */
  readonly #ensured = new Set<string>();
  /** The rows that pending actions have moved out of a cascade, by the names of their former parents. */
  readonly #moved = new Map<string, SeenRow[]>();

  constructor(catalog: Catalog, environment: Environment, isRejected: (id: string) => boolean) {
    this.#catalog = catalog;
    this.#environment = environment;
    this.#isRejected = isRejected;
  }

  /** Runs an action on top of the others, without showing it. This run finds the rows as `assumed` leaves them. */
  async run(action: Action, assumed: readonly RowChange[] = []): Promise<DraftRun> {
    const run = new DraftRun(this.#catalog.tables);
    for (const change of assumed) run.assume(change);
    const known = this.#catalog.workOf(action);
    const work = known && guarded(action, known, this.#isRejected);
    if (!work) run.failure = { error: notLocal(action.group) };
    else if (action.kind !== 'named') await run.run(work);
    else if (!(await within(this.#environment, run.run(work), RUN_MS_MAX))) {
      run.failure = { error: notLocal('what the action waits for') };
    }
    return run;
  }

  /** What a new action stores about the rows of this run, which must not be shown yet. */
  async rowsOf(action: Action, run: DraftRun): Promise<Pick<Action, 'seen' | 'ensures'>> {
    const { ensures, claims } = await judgeCreations(run, rows => this.run(action, rows));
    const seen = await this.#seenBy(action, run, claims);
    return { ...(seen.length > 0 && { seen }), ...(ensures.length > 0 && { ensures }) };
  }

  /**
   * The rows that the action has written, as they were before, and the pending rows that it refers to. It leaves out
   * `claims`, so that another person's row under such a key never counts as the one that this action has created.
   */
  async #seenBy(action: Action, run: DraftRun, claims: readonly string[]): Promise<SeenRow[]> {
    const parents = run.written.flatMap(change => this.#pendingParentsOf(change));
    if (action.kind === 'row' && action.name === 'insert') return parents; // It never changes an existing row.
    const changes = new Map<string, RowChange>();
    for (const change of run.written) {
      if (!changes.has(nameOf(change))) changes.set(nameOf(change), change);
    }
    const upserted = await this.#upserted(action, run, [...changes.values()]);
    for (const name of [...upserted, ...claims]) changes.delete(name);
    const written = Array.from(changes, ([name, { context, id, before }]) => {
      const by = before && this.#creators.get(name);
      const creation = before && !this.#ensured.has(name) ? (creationsOf(before)[0] ?? '') : null;
      return { collection: context.name, id, creation, ...(by !== undefined && { by }) };
    });
    const others = new Map(parents.map(row => [rowName(row.collection, row.id), row]));
    // If such a move is rejected, the deletion would cascade to a row that its author has taken to safety.
    const moved = run.deleted.flatMap(change => this.#moved.get(nameOf(change)) ?? []);
    return [
      ...moved,
      ...written,
      ...[...others].flatMap(([name, row]) => (changes.has(name) ? [] : row)),
    ];
  }

  show(action: Action, run: DraftRun): void {
    this.#runs.set(idOf(action), run);
    run.show();
    const ensures = new Set(action.ensures);
    for (const change of run.failure ? [] : run.written) {
      this.#noteMoves(change, idOf(action));
      if (change.before || !change.after) continue;
      const name = nameOf(change);
      this.#creators.set(name, idOf(action));
      if (ensures.has(name)) this.#ensured.add(name);
      else this.#ensured.delete(name);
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
      this.#ensured.clear();
      this.#moved.clear();
      for (const table of this.#catalog.tables.values()) table.clearPending();
    }
    for (const action of actions.slice(this.#runs.size)) {
      const known = changed === 'catalog' ? undefined : former.get(idOf(action));
      this.show(action, known?.isCurrent ? known : await this.run(action));
    }
  }

  /** The rows that a change begins to refer to, and that pending actions have created. */
  #pendingParentsOf({ context, before, after }: RowChange): SeenRow[] {
    return context.constraints.flatMap(
      ({
        constraint,
        index: {
          fields: [field = ''],
        },
      }) => {
        const id = after?.[field];
        const isNew = (typeof id === 'string' || typeof id === 'number') && id !== before?.[field];
        if (constraint.type !== 'references' || !isNew) return [];
        const { collection } = constraint;
        const by = this.#creators.get(rowName(collection, id));
        const row = by && this.#catalog.tables.get(collection)?.slot(rowKey(id));
        return row ? { collection, id, creation: creationsOf(row as StoredRow)[0] ?? '', by } : [];
      },
    );
  }

  /**
   * The names of the rows that the action reads, and creates if they are missing, as it would a counter. It works with
   * any row under such a key. Only a run without these rows can tell.
   */
  async #upserted(action: Action, run: DraftRun, changes: readonly RowChange[]): Promise<string[]> {
    const read = changes.filter(
      ({ context, id, before, after }) => before && after && run.hasGot(context, id),
    );
    if (read.length === 0) return [];
    const { written } = await this.run(
      action,
      read.map(change => ({ ...change, after: undefined })),
    );
    const created = new Set(written.filter(({ before, after }) => !before && after).map(nameOf));
    return read.map(nameOf).filter(name => created.has(name));
  }
}
