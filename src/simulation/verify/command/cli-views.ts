import { integer, oneOf, type Values } from './cli-options.ts';
import { isShared } from '../explorers/view-explorer-cast.ts';
import {
  exploreViews,
  VIEW_SCENARIOS,
  type ViewExploreOptions,
  type ViewExploreReport,
} from '../explorers/view-explorer.ts';

/** Parses the options. Throws `UsageError`. */
export function viewOptionsOf(values: Values): ViewExploreOptions {
  const scenario = oneOf('explore-views', values['explore-views'], VIEW_SCENARIOS);
  const hasWriter = values.writer === true;
  const isOfPeople = isShared(scenario);
  return {
    scenario,
    degree: integer('degree', values.degree, [2, 5]) ?? 3,
    claimCount: integer('claims', values.claims, [1, 2]) ?? 1,
    crashCount: integer('crashes', values.crashes, [0, 15]) ?? (isOfPeople ? 0 : 1),
    goodbyeCount: integer('goodbyes', values.goodbyes, [0, 15]) ?? (isOfPeople ? 2 : 0),
    suspicionCount: integer('suspicions', values.suspicions, [0, 2]) ?? 0,
    lateCount: integer('late', values.late, [0, 2]) ?? 0,
    timeoutCount: integer('timeouts', values.timeouts, [0, 15]) ?? 0,
    duplicateCount: integer('duplicates', values.duplicates, [0, 15]) ?? 0,
    hasWriter,
    // Without learners a lost write would never be noticed.
    hasLearners: values.learners ?? hasWriter,
    hasRelease: values.release === true,
    stateCountMax: integer('states', values.states, [1, 100_000_000]) ?? 20_000_000,
  };
}

/** Explores views, and reports each violation with the steps that lead to it. */
export function viewRun(
  values: Values,
  onProgress: (text: string, share: number) => void,
): {
  readonly figures: { readonly violations: number };
  readonly violations: ViewExploreReport['found'];
} {
  const options = viewOptionsOf(values);
  const { found, ...figures } = exploreViews({ ...options, onProgress });
  return { figures: { ...options, ...figures, violations: found.length }, violations: found };
}
