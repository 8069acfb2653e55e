import type { Environment } from '../../../index.ts';
import { within } from '../waiting.ts';
import type { Catalog } from './catalog.ts';
import { DraftRun, notLocal } from './draft.ts';
import { idOf, type Action } from './records.ts';

/** An action that takes longer on local rows waits for something else, and would hold back all views. */
const RUN_MS_MAX = 1_000;

/** Keeps the effects of the pending actions on top of the committed rows. Calls must not overlap. */
export class Overlay {
  readonly #catalog: Catalog;
  readonly #environment: Environment;
  /** The last run of each action that is shown, in their order. */
  #runs = new Map<string, DraftRun>();

  constructor(catalog: Catalog, environment: Environment) {
    this.#catalog = catalog;
    this.#environment = environment;
  }

  /** Runs an action on top of the others, without showing it. */
  async run(action: Action): Promise<DraftRun> {
    const run = new DraftRun(this.#catalog.tables);
    const work = this.#catalog.workOf(action);
    if (!work) run.failure = { error: notLocal(action.group) };
    else if (action.kind !== 'named') await run.run(work);
    else if (!(await within(this.#environment, run.run(work), RUN_MS_MAX))) {
      run.failure = { error: notLocal('what the action waits for') };
    }
    return run;
  }

  show(action: Action, run: DraftRun): void {
    this.#runs.set(idOf(action), run);
    run.show();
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
      for (const table of this.#catalog.tables.values()) table.clearPending();
    }
    for (const action of actions.slice(this.#runs.size)) {
      const known = changed === 'catalog' ? undefined : former.get(idOf(action));
      this.show(action, known?.isCurrent ? known : await this.run(action));
    }
  }
}
