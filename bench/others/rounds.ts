import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { withLab } from '../../scripts/lab/lab.ts';
import { writeTable } from '../results.ts';
import { tell } from '../table.ts';
import { buildPage, fromPackage, pageOf } from './build-page.ts';
import type { Comparison, Figures } from './comparison.ts';
import { installOthers } from './install.ts';
import type { OthersOptions } from './options.ts';
import { othersTable } from './table.ts';

/** Builds the page of a library as `⟨name⟩.js`, once for all rounds. Resolves to the folder of the installed libraries. */
async function prepare(pages: string, name: string, folder: string): Promise<string> {
  const isOurs = name === 'tabring';
  const installed = isOurs ? '' : await installOthers(tell);
  if (existsSync(join(folder, `${name}.js`))) return installed;
  const ours = fileURLToPath(new URL(`${pages}/tabring.ts`, import.meta.url));
  if (isOurs) await buildPage(ours, name, folder, [await fromPackage()]);
  else await buildPage(join(installed, `${pages}/${name}.js`), name, folder);
  return installed;
}

async function measure(
  { pages, libraries, measureRound }: Comparison,
  name: string,
  folder: string,
): Promise<Figures> {
  const library = libraries[name];
  if (!library) throw new Error(`no library is called ${name}`);
  const installed = await prepare(pages, name, folder);
  const server = await library.serve?.(installed);
  try {
    // What a library throws where nobody listens is its own affair.
    const lab = { folder, pages: { '/page.html': pageOf(name) }, ignorePageErrors: true };
    return await withLab(lab, one =>
      measureRound(one, server?.address ?? '', library.isConfirming),
    );
  } finally {
    await server?.close();
  }
}

/** With what pages have said, but not that others have said nothing. */
function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return text.replaceAll(/\n.* said:\n {2}nothing/g, '');
}

/** Prints the table of all that could be measured, and why the rest could not. */
export async function measureRounds(options: OthersOptions): Promise<void> {
  const { comparison, libraries, rounds, isWritten } = options;
  const figures = new Map(libraries.map(name => [name, [] as Figures[]]));
  const failures: string[] = [];
  const folder = mkdtempSync(join(tmpdir(), 'tabring-others-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  // By turns, so that what changes on the machine meanwhile changes all of them alike.
  for (let round = 1; round <= rounds; round++) {
    for (const [name, ofLibrary] of figures) {
      tell(`round ${round} of ${rounds}: ${name}`);
      try {
        ofLibrary.push(await measure(comparison, name, folder));
      } catch (error) {
        failures.push(`${name} in round ${round}: ${reasonOf(error)}`);
        tell('that failed; the others go on');
      }
    }
  }
  const table = othersTable(comparison, figures);
  console.log(table);
  for (const failure of failures) console.error(`\nNot measured: ${failure}`);
  if (failures.length > 0) process.exitCode = 1;
  if (isWritten && failures.length === 0) writeTable(comparison.marker, table);
  else if (isWritten) console.error('\nbench/others/README.md is left as it was.');
}
