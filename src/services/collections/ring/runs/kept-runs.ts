import { countLeading } from '../../../../kit/sorted.ts';
import { compareKeys } from '../../model/sort-key.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import type { RunDigests, SourcePorts } from '../../support/row-copy.ts';
import { isWithin, type RunEntry } from './run-directory.ts';

/** The rows that this browser has kept, by the runs whose digests they have. */
export class KeptRuns {
  readonly #ports: SourcePorts;
  #sorted: { readonly digests: RunDigests; readonly keys: Map<string, string[]> } | undefined;

  constructor(ports: SourcePorts) {
    this.#ports = ports;
  }

  /** Undefined unless all rows of this run were kept, within the same bounds. */
  digestOf({ name, low, high }: RunEntry): string | undefined {
    const kept = this.#ports.keptDigests?.().get(name);
    return kept?.low === low && kept.high === high ? kept.digest : undefined;
  }

  /** The rows of a run that has a digest. */
  rowsOf({ name }: RunEntry): (readonly [key: string, row: StoredRow | undefined])[] {
    const rows = this.#ports.kept?.();
    const digests = this.#ports.keptDigests?.();
    if (!rows || !digests) return [];
    if (this.#sorted?.digests !== digests) {
      this.#sorted = { digests, keys: keysByRun(rows.keys(), digests) };
    }
    return (this.#sorted.keys.get(name) ?? []).map(key => [key, rows.get(key)]);
  }

  /** Frees the memory that `rowsOf` has used. */
  release(): void {
    this.#sorted = undefined;
  }
}

function keysByRun(keys: Iterable<string>, digests: RunDigests): Map<string, string[]> {
  const runs = Array.from(digests, ([name, kept]) => ({ ...kept, name, keys: [] as string[] }));
  runs.sort((a, b) => compareKeys(a.low, b.low));
  for (const key of keys) {
    const run = runs[countLeading(runs, ({ low }) => compareKeys(low, key) <= 0) - 1];
    if (run && isWithin(key, run)) run.keys.push(key);
  }
  return new Map(runs.map(run => [run.name, run.keys]));
}
