import type { CompatData, CompatStatement, Identifier } from '@mdn/browser-compat-data';
import { createRequire } from 'node:module';

const data = createRequire(import.meta.url)('@mdn/browser-compat-data') as CompatData;

export const BROWSERS = ['chrome', 'firefox', 'safari'] as const;

/** A version for each of `BROWSERS`, as major × 100 + minor. Infinite if no version has the feature. */
export type Versions = readonly number[];

export function parseVersion(text: string): number {
  const [, major, minor = 0] = /(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  return major === undefined ? Infinity : 100 * Number(major) + Number(minor);
}

export function showVersions(versions: Versions): string {
  const show = (version: number): string =>
    version === Infinity
      ? 'never'
      : `${Math.floor(version / 100)}.${version % 100}`.replace(/\.0$/, '');
  return versions.map((version, i) => `${BROWSERS[i]} ${show(version)}`).join(', ');
}

export function isWithin(needed: Versions, minimum: Versions): boolean {
  return needed.every((version, i) => version <= minimum[i]!);
}

/** The first versions that have a feature under its own name, without a flag. A partial implementation counts. */
function versionsOf({ support }: CompatStatement): Versions {
  return BROWSERS.map(browser => {
    const usable = [support[browser] ?? []]
      .flat()
      .filter(each => !each.flags && !each.prefix && !each.alternative_name)
      .filter(
        (each, _, all) =>
          !each.version_removed || all.some(other => other.version_added === each.version_removed),
      );
    return Math.min(...usable.map(({ version_added }) => parseVersion(String(version_added))));
  });
}

/**
 * The features that some of these versions lack, by their paths in MDN's data, such as `api.URL.canParse_static`. A
 * member that is as old as its interface is left out, because code must name the interface or a newer member to get it.
 */
export function featuresNewerThan(minimum: Versions): Map<string, Versions> {
  const features = new Map<string, Versions>();
  const visit = (
    path: string,
    { __compat: compat, ...children }: Identifier,
    known: Versions,
  ): void => {
    const versions = compat ? versionsOf(compat) : known;
    if (!isWithin(versions, known)) features.set(path, versions);
    // A listener gets an event without naming its class.
    const below = path.endsWith('Event')
      ? known
      : known.map((version, i) => Math.max(version, versions[i]!));
    for (const [name, child] of Object.entries(children)) {
      visit(`${path}.${name}`, child, below);
    }
  };
  for (const area of ['api', 'css', 'html', 'javascript'] as const) {
    visit(area, data[area], minimum);
  }
  return features;
}
