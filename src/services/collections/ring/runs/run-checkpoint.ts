import type { Value } from '../../../../index.ts';
import type { PartitionStore, StoreChange } from '../../support/store.ts';
import { applyChanges, frozenContent, observeRun, type RunContents } from './observed-runs.ts';

/** The entries that several runs had at one moment. */
export interface RunCheckpoint {
  readonly contents: RunContents;
  /** By run, the changes that were reported after that moment. */
  readonly later: ReadonlyMap<string, readonly StoreChange[]>;
}

/** A report of a run, and the digest of its entries after it. */
type Report = { readonly changes: readonly StoreChange[]; readonly digest: string | undefined };

/**
 * Finds the entries that these observed runs have at one moment after the call, without reading them. The store names
 * that moment by the runs' digests. Further reports may have arrived by then, so the entries are rebuilt from those at the
 * call, and the reports up to the digest. Null if the store finds no such moment.
 *
 * `use` is called in the same task in which the last of the `later` changes is noted, so that it misses no report.
 */
export async function withCheckpoint<T>(
  store: PartitionStore,
  names: readonly string[],
  use: (checkpoint: RunCheckpoint) => T,
): Promise<T | null> {
  const runs = names.map(name => {
    const reports: Report[] = [];
    const note = (changes: readonly StoreChange[]): void =>
      void reports.push({ changes, digest: observed.state?.()?.digest });
    const observed = observeRun(store, name, note);
    note([]);
    return { name, observed, reports, content: frozenContent(observed.content) };
  });

  try {
    const ids = runs.flatMap(({ observed }) => observed.crowd?.id ?? []);
    const digests = await runs[0]?.observed.crowd?.checkpoint(ids);
    if (!digests) return null;

    const contents = new Map<string, ReadonlyMap<string, Value>>();
    const later = new Map<string, StoreChange[]>();
    for (const [at, { name, reports, content }] of runs.entries()) {
      const count = reports.findLastIndex(({ digest }) => digest === digests[at]) + 1;
      if (count === 0) return null;

      const earlier = reports.slice(0, count).flatMap(({ changes }) => changes);
      const changed = earlier.length > 0 ? new Map(content) : null;
      if (changed) applyChanges(changed, earlier);
      contents.set(name, changed ?? content);
      later.set(
        name,
        reports.slice(count).flatMap(({ changes }) => changes),
      );
    }
    return use({ contents, later });
  } finally {
    for (const { observed } of runs) observed.stop();
  }
}
