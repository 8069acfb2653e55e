import {
  runAvailability,
  type AvailabilityOptions,
  type AvailabilityReport,
} from '../workloads/availability-run.ts';

/** Figures over the runs of one scenario. */
export type AvailabilityFigures = Omit<AvailabilityReport, 'seed' | 'violations'> & {
  readonly runs: number;
  readonly violations: number;
  readonly failedSeeds: readonly number[];
};

/** Makes one run for each seed; calls `onFailed` for each that has a violation. */
export function availabilityRuns(
  [first, last]: readonly [number, number],
  options: Omit<AvailabilityOptions, 'seed'>,
  onProgress: (text: string, share: number) => void,
  onFailed: (report: AvailabilityReport) => void,
): AvailabilityFigures {
  const reports: AvailabilityReport[] = [];
  const failedSeeds: number[] = [];
  for (let seed = first; seed <= last; seed++) {
    onProgress(`seed ${seed}, ${failedSeeds.length} failed`, (seed - first) / (last - first + 1));
    const report = runAvailability({ ...options, seed });
    reports.push(report);
    if (report.violations.length === 0) continue;
    failedSeeds.push(seed);
    onFailed(report);
  }
  onProgress('', 1);
  const sum = (of: (report: AvailabilityReport) => number): number =>
    reports.reduce((total, report) => total + of(report), 0);
  return {
    runs: reports.length,
    acknowledged: sum(({ acknowledged }) => acknowledged),
    goodbyes: sum(({ goodbyes }) => goodbyes),
    vanishings: sum(({ vanishings }) => vanishings),
    blockedMsMax: reports.reduce((most, { blockedMsMax }) => Math.max(most, blockedMsMax), 0),
    violations: sum(({ violations }) => violations.length),
    failedSeeds,
  };
}
