import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ROOT } from '../../support/runner/files.ts';

/** The test that fails with a mutant, and passes without it. */
export type Catcher = {
  readonly file: string;
  /** The titles of its suites and its own, joined by ` > `. Null if the whole file must run. */
  readonly title: string | null;
};

/** Titles by test file, and within a file by the name of the mutant. */
type Stored = Record<string, Record<string, string | null>>;

const STORED = resolve(ROOT, 'test/project/mutation/catchers.json');

/** The stored catchers, by the name of the mutant. */
export function readCatchers(path = STORED): Map<string, Catcher> {
  const stored = JSON.parse(readFileSync(path, 'utf8')) as Stored;
  return new Map(
    Object.entries(stored).flatMap(([file, titles]) =>
      Object.entries(titles).map(([name, title]) => [name, { file, title }] as const),
    ),
  );
}

/** Stores the catcher of one mutant, or removes it if it is null. The other entries stay. */
export function saveCatcher(name: string, catcher: Catcher | null, path = STORED): void {
  const catchers = readCatchers(path);
  if (catcher) catchers.set(name, catcher);
  else catchers.delete(name);
  const stored: Stored = {};
  for (const [each, { file, title }] of [...catchers].sort(byKey)) {
    (stored[file] ??= {})[each] = title;
  }
  const sorted = Object.fromEntries(Object.entries(stored).sort(byKey));
  // A run that is interrupted must not leave half a file.
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, `${JSON.stringify(sorted, null, 2)}\n`);
  renameSync(draft, path);
}

function byKey([a]: [string, unknown], [b]: [string, unknown]): number {
  return a < b ? -1 : 1;
}
