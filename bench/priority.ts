// node --import tsx bench/priority.ts [RECORDS]: how long a put waits behind an import of the same tab, in eight tabs.
import { withLab, type Tab } from '../scripts/lab/lab.ts';
import type { Priority } from '../src/index.ts';
import type {} from './pages/bench.ts';
import { median, ms } from './quantile.ts';
import { withBuilt } from './with-built.ts';

const PAGE = 'bench/pages/bench.html';
const TAB_COUNT = 8;
const ROUND_COUNT = 3;

type Times = { readonly putsMs: readonly number[]; readonly importMs: number };

/** Starts an import, and times one normal put after another until it is done. */
function measure(tab: Tab, run: { count: number; priority: Priority }): Promise<Times> {
  return tab.evaluate(async ({ count, priority }) => {
    const ring = window.benchRing!;
    const beganMs = performance.now();
    const puts = Array.from({ length: count }, (_, i) =>
      ring.put(`${beganMs} ${i}`, 'x'.repeat(100), { priority }),
    );
    const times = { putsMs: [] as number[], importMs: 0 };
    const importing = Promise.all(puts).finally(
      () => (times.importMs = performance.now() - beganMs),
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

const count = Number(process.argv[2] ?? 3_000);
if (!(Number.isInteger(count) && count > 0)) throw new Error('RECORDS must be a positive integer');
await withBuilt([PAGE], async folder => {
  await withLab({ folder }, async lab => {
    const browser = await lab.launch({ profile: true });
    const tabs: Tab[] = [];
    while (tabs.length < TAB_COUNT) {
      const tab = await browser.openTab(`/${PAGE}`);
      await tab.waitFor(() => window.servingMs !== undefined, { timeoutMs: 60_000 });
      tabs.push(tab);
    }
    const rounds: Record<Priority, Times[]> = { normal: [], background: [] };
    for (let i = 0; i < ROUND_COUNT; i++) {
      for (const priority of ['normal', 'background'] as const) {
        rounds[priority].push(await measure(tabs[0]!, { count, priority }));
      }
    }
    for (const [priority, all] of Object.entries(rounds)) {
      const of = (pick: (times: Times) => number): string => ms(median(all.map(pick)));
      console.log(
        `${count} ${priority} puts take ${of(({ importMs }) => importMs)}; meanwhile a put takes ` +
          `${of(({ putsMs }) => median(putsMs))}, the slowest ${of(({ putsMs }) => Math.max(...putsMs))}`,
      );
    }
  });
});
