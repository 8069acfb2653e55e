import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { withLab } from '../../scripts/lab/lab.ts';
import { buildPage } from './build-page.ts';
import type { Comparison, Figures } from './comparison.ts';
import { installOthers } from './install.ts';
import { othersTable } from './table.ts';

type Report = (text: string) => void;

/** Builds the page of a library as `⟨name⟩.js`; where the others are installed. */
async function prepare(
  pages: string,
  name: string,
  folder: string,
  report: Report,
): Promise<string> {
  const isOurs = name === 'tabring';
  const installed = isOurs ? '' : await installOthers(report);
  const ours = fileURLToPath(new URL(`${pages}/tabring.ts`, import.meta.url));
  await buildPage(isOurs ? ours : join(installed, `${pages}/${name}.js`), name, folder);
  return installed;
}

const pageOf = (name: string): string =>
  `<!doctype html><link rel="icon" href="data:," /><script type="module" src="/${name}.js"></script>`;

async function measure(
  { pages, libraries, measureRound }: Comparison,
  name: string,
  folder: string,
  report: Report,
): Promise<Figures> {
  const library = libraries[name];
  if (!library) throw new Error(`no library is called ${name}`);
  const installed = await prepare(pages, name, folder, report);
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

/** The table of all that could be measured, and why the rest could not. */
export async function measureRounds(
  comparison: Comparison,
  libraries: readonly string[],
  count: number,
  report: Report,
): Promise<{ table: string; failures: readonly string[] }> {
  const figures = new Map(libraries.map(name => [name, [] as Figures[]]));
  const failures: string[] = [];
  const folder = mkdtempSync(join(tmpdir(), 'tabring-others-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  // By turns, so that what changes on the machine meanwhile changes all of them alike.
  for (let round = 1; round <= count; round++) {
    for (const [name, ofLibrary] of figures) {
      report(`round ${round} of ${count}: ${name}`);
      try {
        ofLibrary.push(await measure(comparison, name, folder, report));
      } catch (error) {
        failures.push(`${name} in round ${round}: ${reasonOf(error)}`);
        report('that failed; the others go on');
      }
    }
  }
  return { table: othersTable(comparison, figures), failures };
}
