import type { Environment } from '../../../../index.ts';
import type { PlannedWrite } from './run-split.ts';

/** Other tabs write as well: one write in so many looks at its run whatever this tab knows; a large one does by itself. */
const WRITES_PER_LOOK = 64;
const BYTES_PER_LOOK = 2 ** 17;

/** So many writes of one tab go to a run that it has not looked at yet. */
const FIRST_COUNT = 32;

/** Runs that are remembered. */
const RUNS_MAX = 10_000;

/** Decides when this tab looks whether a run is too large: that means reading all of it. */
export class RunLooks {
  /** How many more writes need no look, by run. */
  readonly #spare = new Map<string, number>();
  readonly #environment: Environment;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  isDue(run: string, writes: readonly PlannedWrite[]): boolean {
    const spare = (this.#spare.get(run) ?? FIRST_COUNT) - writes.length;
    this.onRoom(run, spare);
    const isDrawn = ({ byteCount }: PlannedWrite): boolean =>
      this.#environment.random() < 1 / WRITES_PER_LOOK + byteCount / BYTES_PER_LOOK;
    return spare < 0 || writes.some(isDrawn);
  }

  /** The run has room for so many more entries. */
  onRoom(run: string, count: number): void {
    if (this.#spare.size >= RUNS_MAX) this.#spare.clear();
    this.#spare.set(run, count);
  }
}
