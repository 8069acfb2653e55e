import { runLoad, type LoadReport } from '../workloads/load-run.ts';

/** Figures over many runs. */
export type LoadFigures = {
  readonly runs: number;
  readonly calls: number;
  readonly violations: number;
  readonly failedSeeds: readonly number[];
  /** The largest ratio of the time of a call after the load to that before it. */
  readonly afterRatioMax: number;
};

/** Runs one storm of load for each seed; calls `onFailed` for each run with a fault. */
export function loadRuns(
  [first, last]: readonly [number, number],
  onProgress: (text: string, share: number) => void,
  onFailed: (report: LoadReport) => void,
): LoadFigures {
  const failedSeeds: number[] = [];
  let [calls, violations, afterRatioMax] = [0, 0, 0];
  for (let seed = first; seed <= last; seed++) {
    onProgress(`seed ${seed}, ${failedSeeds.length} failed`, (seed - first) / (last - first + 1));
    const report = runLoad({ seed });
    calls += report.calls;
    violations += report.violations;
    afterRatioMax = Math.max(afterRatioMax, report.afterMs / report.beforeMs);
    if (report.violations === 0) continue;
    failedSeeds.push(seed);
    onFailed(report);
  }
  onProgress('', 1);
  const runs = last - first + 1;
  return { runs, calls, violations, failedSeeds, afterRatioMax: Number(afterRatioMax.toFixed(2)) };
}
