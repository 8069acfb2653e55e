import { readFileSync } from 'node:fs';

const manifest = JSON.parse(readFileSync(new URL('package.json', import.meta.url), 'utf8')) as {
  readonly dependencies: Readonly<Record<string, string>>;
};

/** The version of a package that is installed to be measured. */
export const version = (name: string): string =>
  manifest.dependencies[name] ?? 'of an unknown version';
