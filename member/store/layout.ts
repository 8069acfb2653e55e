import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PROFILE } from '../data-folder.ts';

/** The folder in which the browser keeps the IndexedDB of each origin. */
export const DATABASES = join(PROFILE, 'IndexedDB');

/** The folder with a second name for each of these files. */
export const LINKS = 'kept';

const LEVELDB = '.indexeddb.leveldb';

/** The names of the LevelDB folders, including known ones that are missing, unless the browser has converted them. */
export function levelDbsOf(data: string, known: object): string[] {
  const names = namesIn(join(data, DATABASES));
  return [...new Set([...names, ...Object.keys(known)])].filter(
    name => isLevelDb(name) && !names.includes(name.slice(0, -LEVELDB.length)),
  );
}

export function isLevelDb(name: string): boolean {
  return name.endsWith(LEVELDB);
}

/** Whether Chromium keeps an origin of this profile in SQLite, in a folder such as `https_example.org_0`. */
export function hasSqlite(data: string): boolean {
  return namesIn(join(data, DATABASES)).some(name => /_\d+$/.test(name));
}

export function namesIn(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder) : [];
}
