/** Matches the hyphen of a pre-release such as `2.0.0-rc.1`. A year has four digits, so no date matches. */
const PRE_RELEASE = /^(v?\d{1,3}\.\d+\.\d+)-(?=[a-z])/i;

/**
 * Orders the versions of a page, earliest first. Runs of digits compare as numbers and all else as text, so
 * `1.9.0` < `1.10.0-rc.1` < `1.10.0`, and `2026-09-30` < `2026-10-01`.
 */
export function compareVersions(a: string, b: string): number {
  const first = sortKeyOf(a);
  const second = sortKeyOf(b);
  return Number(first > second) - Number(first < second);
}

/** The end of a version sorts after the mark of a pre-release, and before any other character. */
function sortKeyOf(version: string): string {
  return `${version.replace(PRE_RELEASE, '$1\0')}\x01`.replace(/\d+/g, n => n.padStart(64, '0'));
}
