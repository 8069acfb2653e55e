/** The share of wrong letters up to which a mistyped name is still recognised. */
const MISTAKE_RATIO_MAX = 0.4;

/**
 * Warns on the console of options that `Tabring.join` does not know: a mistyped one would silently have no effect.
 * Not an error, because programs pass objects that have other members, too.
 */
export function warnOfUnknownOptions(options: object, known: Readonly<Record<string, true>>): void {
  for (const name of Object.keys(options)) {
    if (Object.hasOwn(known, name)) continue;
    const nearest = nearestOf(name, Object.keys(known));
    const hint = nearest
      ? `did you mean "${nearest}"?`
      : `the options are ${Object.keys(known).join(', ')}`;
    console.warn(`Tabring.join ignores the unknown option "${name.slice(0, 40)}": ${hint}`);
  }
}

function nearestOf(name: string, names: readonly string[]): string | null {
  const distances = names.map(known => ({ known, mistakes: distance(name, known) }));
  const [nearest] = distances.sort((a, b) => a.mistakes - b.mistakes);
  const isNear = nearest && nearest.mistakes <= nearest.known.length * MISTAKE_RATIO_MAX;
  return isNear ? nearest.known : null;
}

/** The number of letters to add, remove or replace, ignoring case (Levenshtein distance). */
function distance(from: string, to: string): number {
  const a = from.slice(0, 40).toLowerCase();
  const b = to.toLowerCase();
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (a[i] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
