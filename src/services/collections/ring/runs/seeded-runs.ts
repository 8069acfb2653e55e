import { KEY_END, KEY_START } from '../../model/sort-key.ts';
import { environmentOf } from '../../support/environment.ts';
import type { OperationContext } from '../operation-context.ts';
import { findLoggedRuns } from '../../support/logged-rows.ts';
import { observeRun } from './observed-runs.ts';

/** A larger collection would have its rows in memory once more. Its runs stay dormant, and are read at their first change. */
const RUN_COUNT_MAX = 8;

/** By then the collection's cache shares these observations, unless the ring is out of reach. */
const HOLD_MS = 30_000;

/**
 * On a new device, begins to observe a collection with the rows of the vault's log. The observations then precede the
 * tab's first commit, whose report is all that they lack. Begun after it, they would have to read its runs.
 */
export function observeLoggedRuns(context: OperationContext): void {
  const logged = findLoggedRuns(context);
  if (!logged) return;

  const { store, layout } = context;
  const { log, schema, directory, runs } = logged;

  // The first write then need not look its run up. What a map knows of its runs may be outdated anyway.
  layout.rowsOf(schema).runsIn(log.read(directory)?.entries ?? new Map(), KEY_START, KEY_END);

  const seeded = runs.length > RUN_COUNT_MAX ? [] : runs.map(({ name }) => name);
  for (const name of [directory, ...seeded]) {
    const { stop } = observeRun(store, name, () => {}, { seed: log.seedOf(name) });
    environmentOf(store).after(HOLD_MS, stop);
  }
}
