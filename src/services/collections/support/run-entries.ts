import type { Value } from '../../../index.ts';
import { compareKeys } from '../model/sort-key.ts';

/** A run holds the entries from `low` to below `high`, in the partition `name`. */
export interface RunEntry {
  readonly name: string;
  readonly low: string;
  readonly high: string;
}

/** How a run is stored in the partition of the directory, under its `low`. */
export function directoryValue({ name, high }: RunEntry): Value {
  return { run: name, high };
}

export function readDirectoryEntry(low: string, value: Value): RunEntry {
  const { run, high } = value as { run: string; high: string };
  return { name: run, low, high };
}

export function isWithin(key: string, run: Omit<RunEntry, 'name'>, isBelow = false): boolean {
  const below = compareKeys(run.low, key);
  const above = compareKeys(key, run.high);
  return isBelow ? below < 0 && above <= 0 : below <= 0 && above < 0;
}

/** The runs with a part of this range. Null unless these entries of a directory have each key of the range once. */
export function runsIn(
  entries: ReadonlyMap<string, Value>,
  from: string,
  to: string,
): RunEntry[] | null {
  const runs = Array.from(entries, entry => readDirectoryEntry(...entry))
    .filter(({ low, high }) => compareKeys(low, to) < 0 && compareKeys(high, from) > 0)
    .sort((a, b) => compareKeys(a.low, b.low));
  const first = runs[0];
  const last = runs.at(-1);
  if (!first || !last || !isWithin(from, first) || !isWithin(to, last, true)) return null;
  if (runs.some((run, at) => at > 0 && run.low !== runs[at - 1]?.high)) return null;
  return runs;
}
