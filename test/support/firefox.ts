import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

const USUAL_PATHS = [
  '/Applications/Firefox.app/Contents/MacOS/firefox',
  join(process.env['PROGRAMFILES'] ?? '', 'Mozilla Firefox/firefox.exe'),
];

/** The path in `FIREFOX_PATH`, else that of this system's Firefox; undefined if there is none. */
export function findFirefox(): string | undefined {
  const asked = process.env['FIREFOX_PATH'];
  if (asked && !existsSync(asked)) {
    throw new Error(`FIREFOX_PATH is set to ${asked}, which does not exist.`);
  }
  if (asked) return asked;
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter(folder => folder !== '');
  const onPath = folders.flatMap(folder => [join(folder, 'firefox-esr'), join(folder, 'firefox')]);
  return [...onPath, ...USUAL_PATHS].find(path => existsSync(path));
}
