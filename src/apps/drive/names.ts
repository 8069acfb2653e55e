import { checks, DriveError } from './errors.ts';

/** In UTF-16 code units, as on Windows and macOS. */
const NAME_LENGTH_MAX = 255;
/** A transaction reads every folder of a path, and has room for 256 keys. */
const DEPTH_MAX = 48;

/** What is wrong with a name, or null. */
export function problemOf(name: string): string | null {
  if (name === '' || name === '.' || name === '..') return 'a name must not be empty, "." or ".."';
  if (name.includes('/') || name.includes('\0')) return 'a name must not contain "/" or U+0000';
  if (!name.isWellFormed()) return 'a name must not contain a lone surrogate';
  if (name.length <= NAME_LENGTH_MAX) return null;
  return `a name must have at most ${NAME_LENGTH_MAX} characters, got ${name.length}`;
}

/** The names of a path in NFC. One slash at the start and one at the end are optional; the root has no names. */
export function parsePath(path: unknown): string[] {
  if (typeof path !== 'string') throw checks.refusal('a path', 'a string', path);
  if (path === '' || path === '/') return [];
  const names = path
    .replace(/^\/|\/$/g, '')
    .normalize('NFC')
    .split('/', DEPTH_MAX + 1);
  const problem =
    names.length > DEPTH_MAX
      ? `a path must have at most ${DEPTH_MAX} names`
      : names.map(problemOf).find(each => each !== null);
  if (problem) throw new DriveError('invalid-name', `${problem} (in "${path.slice(0, 80)}")`);
  return names;
}

/** Like `parsePath`, for calls that cannot apply to the root. */
export function parseEntryPath(path: unknown): { folder: string[]; name: string; names: string[] } {
  const names = parsePath(path);
  const name = names.at(-1);
  if (name === undefined) throw new DriveError('invalid-name', 'the path must not be the root');
  return { folder: names.slice(0, -1), name, names };
}

export function joinPath(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`;
}

/**
 * `a.txt` for number 1, `a (2).txt` for number 2. The part before the extension is shortened until the name `fits`.
 */
export function numbered(
  name: string,
  number: number,
  fits: (name: string) => boolean = each => each.length <= NAME_LENGTH_MAX,
): string {
  const extension = /(?<=.)\.\w{1,16}$/s.exec(name)?.[0] ?? '';
  const ending = number === 1 ? extension : ` (${number})${extension}`;
  const stem = Array.from(name.slice(0, name.length - extension.length)).slice(0, NAME_LENGTH_MAX);
  while (!fits(stem.join('') + ending)) stem.pop();
  return stem.join('') + ending;
}
