import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'vite';
import { inBuild } from '../scripts/build/config.ts';
import {
  withLab,
  type Lab,
  type LabOptions,
  type Tab,
  type TabBrowser,
} from '../scripts/lab/lab.ts';
import { ROOT } from '../scripts/root.ts';
import { tell, type Row } from './table.ts';

type Options = Omit<LabOptions, 'folder'>;

/** A part of a benchmark. It gets a new lab, so that it leaves nothing behind for the next part. */
export type Part = (lab: Lab) => Promise<readonly Row[]> | AsyncIterable<Row>;

/** Builds pages, given by their paths from the root, into a folder that is removed after the work. */
export async function withBuilt<T>(
  pages: readonly string[],
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  try {
    const input = pages.map(page => join(ROOT, page));
    await build(inBuild(folder, { build: { rolldownOptions: { input } } }));
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Builds a page, and runs the work in a lab that serves it. */
export function inLab<T>(page: string, work: (lab: Lab) => Promise<T>): Promise<T> {
  return withBuilt([page], folder => withLab({ folder }, work));
}

/** Builds pages, and runs the parts one after the other. Reports each row as progress, because parts take minutes. */
export function inLabs(
  pages: readonly string[],
  parts: readonly Part[],
  options: Options = {},
): Promise<Row[]> {
  return withBuilt(pages, async folder => {
    const rows: Row[] = [];
    for (const part of parts) {
      await withLab({ folder, ...options }, async lab => {
        for await (const row of await part(lab)) {
          tell(row.join(' | '));
          rows.push(row);
        }
      });
    }
    return rows;
  });
}

/** Opens tabs one after the other, in a new browser with a profile on disk. `isReady` runs in each page. */
export async function openTabs(
  lab: Lab,
  page: string,
  count: number,
  isReady: () => boolean,
): Promise<Tab[]> {
  const browser = await lab.launch({ profile: true });
  const tabs: Tab[] = [];
  while (tabs.length < count) tabs.push(await openTab(browser, page, isReady));
  return tabs;
}

export async function openTab(
  browser: TabBrowser,
  page: string,
  isReady: () => boolean,
): Promise<Tab> {
  const tab = await browser.openTab(`/${page}`);
  await tab.waitFor(isReady, { timeoutMs: 60_000 });
  return tab;
}
