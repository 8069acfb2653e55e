import type { Tab } from '../scripts/lab/lab.ts';
import type { Priority } from '../src/index.ts';
import { inLab, openTabs } from './lab.ts';
import type {} from './pages/bench.ts';
import type {} from './pages/import.ts';
import { median, ms } from './quantile.ts';
import { table } from './table.ts';

const BENCH_PAGE = 'bench/pages/bench.html';
const IMPORT_PAGE = 'bench/pages/import.html';
const ROUND_COUNT = 3;

type Times = { readonly putsMs: readonly number[]; readonly importMs: number };

/** Imports records, and meanwhile times one `put` after another in the same tab. */
export function timeImport(tab: Tab, run: { readonly count: number; readonly priority: Priority }) {
  return tab.evaluate(async ({ count, priority }) => {
    const ring = window.benchRing!;
    const startMs = performance.now();
    const times = { putsMs: [] as number[], importMs: 0 };
    const records = Array.from({ length: count }, (_, i) =>
      ring.put(`${startMs} ${i}`, 'x'.repeat(100), { priority }),
    );
    const importing = Promise.all(records).finally(
      () => (times.importMs = performance.now() - startMs),
    );
    while (times.importMs === 0) {
      const putMs = performance.now();
      await ring.put('typed', putMs);
      times.putsMs.push(performance.now() - putMs);
      await new Promise<void>(resolve => ring.after(200, resolve));
    }
    await importing;
    return times;
  }, run);
}

/** How long a `put` waits behind an import of the same tab, in eight tabs. */
export function measurePriority(count: number): Promise<string> {
  return inLab(BENCH_PAGE, async lab => {
    const [tab] = await openTabs(lab, BENCH_PAGE, 8, () => window.servingMs !== undefined);
    const rounds: Record<Priority, Times[]> = { normal: [], background: [] };
    for (let i = 0; i < ROUND_COUNT; i++) {
      for (const priority of ['normal', 'background'] as const) {
        rounds[priority].push(await timeImport(tab!, { count, priority }));
      }
    }
    const rows = Object.entries(rounds).map(([priority, all]) => [
      priority,
      ms(median(all.map(({ importMs }) => importMs))),
      ms(median(all.map(({ putsMs }) => median(putsMs)))),
      ms(median(all.map(({ putsMs }) => Math.max(...putsMs)))),
    ]);
    return table([`${count} puts`, 'all of them', 'a `put` meanwhile', 'the slowest'], rows);
  });
}

/** How long the import of a file blocks the page. The target is 100 ms at most. */
export function measureBlocking(lineCount: number): Promise<string> {
  return inLab(IMPORT_PAGE, async lab => {
    const [tab] = await openTabs(lab, IMPORT_PAGE, 1, () => window.importing !== undefined);
    await tab!.evaluate(count => window.importing!(count), lineCount);
    const report = await tab!.waitFor(() => window.importReport, { timeoutMs: 1_200_000 });
    return `${lineCount} lines\n${report}`;
  });
}
