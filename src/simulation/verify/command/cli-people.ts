import {
  REASONS,
  runPeople,
  type PeopleOptions,
  type PeopleReport,
} from '../workloads/people-run.ts';

/** Figures over many runs; shares are of the time in which any peer was present. */
export type PeopleFigures = {
  readonly runs: number;
  readonly operations: number;
  readonly goodbyes: number;
  readonly crashes: number;
  readonly violations: number;
  readonly failedSeeds: readonly number[];
  /** The share of time in which a present peer could not write. */
  readonly lockedShare: number;
  /** The parts of that share, by reason. */
  readonly lockedBy: Readonly<Record<string, number>>;
  readonly lockedShareWithoutLastWords: number;
  readonly lockedByWithoutLastWords: Readonly<Record<string, number>>;
};

/**
 * Makes two runs for each seed, one of them without the last messages of closing tabs; calls `onFailed` for each
 * fault.
 */
export function peopleRuns(
  [first, last]: readonly [number, number],
  options: Pick<PeopleOptions, 'hasCodec' | 'durationMs' | 'hasAlwaysOn'>,
  onProgress: (text: string, share: number) => void,
  onFailed: (report: PeopleReport) => void,
): PeopleFigures {
  const failed = new Set<number>();
  const reports: PeopleReport[] = [];
  const without: PeopleReport[] = [];
  for (let seed = first; seed <= last; seed++) {
    onProgress(`seed ${seed}, ${failed.size} failed`, (seed - first) / (last - first + 1));
    for (const hasLastWords of [true, false]) {
      const report = runPeople({ ...options, seed, hasLastWords });
      (hasLastWords ? reports : without).push(report);
      if (report.violations.length === 0) continue;
      failed.add(seed);
      onFailed(report);
    }
  }
  onProgress('', 1);
  const sum = (of: (report: PeopleReport) => number): number =>
    reports.reduce((total, report) => total + of(report), 0);
  const [withWords, withoutWords] = [sharesOf(reports), sharesOf(without)];
  return {
    runs: reports.length + without.length,
    operations: sum(({ operations }) => operations),
    goodbyes: sum(({ goodbyes }) => goodbyes),
    crashes: sum(({ crashes }) => crashes),
    violations: [...reports, ...without].reduce((total, one) => total + one.violations.length, 0),
    failedSeeds: [...failed],
    lockedShare: withWords.all,
    lockedBy: withWords.by,
    lockedShareWithoutLastWords: withoutWords.all,
    lockedByWithoutLastWords: withoutWords.by,
  };
}

function sharesOf(reports: readonly PeopleReport[]): {
  readonly all: number;
  readonly by: Readonly<Record<string, number>>;
} {
  const thereMs = reports.reduce((sum, report) => sum + report.thereMs, 0);
  const shareOf = (ms: number): number => Number((ms / Math.max(1, thereMs)).toFixed(4));
  const sums = REASONS.map(reason => reports.reduce((sum, one) => sum + one.lockedMs[reason], 0));
  return {
    all: shareOf(sums.reduce((sum, ms) => sum + ms, 0)),
    by: Object.fromEntries(REASONS.map((reason, i) => [reason, shareOf(sums[i] ?? 0)])),
  };
}
