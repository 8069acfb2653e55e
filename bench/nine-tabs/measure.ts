// The demo's first page, opened in nine tabs at once over WebRTC.
import assert from 'node:assert/strict';
import { withLab, type Lab } from '../../scripts/lab/lab.ts';
import type {} from '../../src/elements/index.ts';
import type { Tabring } from '../../src/index.ts';
import { medianAndMost } from '../quantile.ts';
import { withBuilt } from '../lab.ts';
import { table } from '../table.ts';

const KEYS = Array.from({ length: 9 }, (_, i) => `tab ${i + 1}`);
const RUN_COUNT = 5;

const ONE_RING = {
  what: 'the nine tabs form one ring',
  timeoutMs: 60_000,
  state: () => document.querySelector('tab-ring')?.ring?.snapshot(),
};

/** Runs in a page: stores a value as soon as the tab has joined, and returns the tab's place. */
async function store(key: string): Promise<{ id: string; position: number }> {
  await customElements.whenDefined('tab-ring');
  const element = document.querySelector('tab-ring')!;
  const ring =
    element.ring ??
    (await new Promise<Tabring>((resolve, reject) => {
      element.addEventListener('ringready', event => resolve(event.ring));
      element.addEventListener('ringerror', event => reject(event.error));
    }));
  await ring.put(key, key);
  return { id: ring.id, position: ring.position };
}

/** Runs in a page: whether its neighbours are those in this clockwise list. */
function hasPlace(ids: readonly string[]): boolean {
  const { self, pred, succ } = document.querySelector('tab-ring')!.ring!.snapshot();
  const index = ids.indexOf(self?.peer ?? '');
  return pred?.peer === ids.at(index - 1) && succ?.peer === ids[(index + 1) % ids.length];
}

/**
 * Returns the milliseconds until the tabs form one ring and each has stored a value. Then checks that every tab reads
 * all values. The lab must serve the demo and have a signaling server.
 */
export async function openNineTabs(lab: Lab): Promise<number> {
  const browser = await lab.launch({ lifecycle: true }); // As in a user's window, only one tab is visible.
  const query = new URLSearchParams({ signaling: lab.signaling.url, links: 'never' });
  const startMs = performance.now();
  const opened = await Promise.all(
    KEYS.map(async key => {
      const tab = await browser.openTab(`/index.html?${query}`);
      return { tab, ...(await tab.evaluate(store, key)) };
    }),
  );
  const ids = opened.toSorted((a, b) => a.position - b.position).map(({ id }) => id);
  await Promise.all(opened.map(({ tab }) => tab.waitFor(hasPlace, { ...ONE_RING, arg: ids })));
  const tookMs = performance.now() - startMs;
  for (const { tab } of opened) {
    const values = await tab.evaluate(
      keys => Promise.all(keys.map(key => document.querySelector('tab-ring')!.ring!.get(key))),
      KEYS,
    );
    assert.deepEqual(values, KEYS, `the values that ${tab.name} reads`);
  }
  return tookMs;
}

export function measure(): Promise<string> {
  return withBuilt(['index.html'], async folder => {
    const times: number[] = [];
    for (let i = 0; i < RUN_COUNT; i++) {
      times.push(await withLab({ folder, signaling: true }, openNineTabs));
    }
    const what = `nine tabs opened at once until one ring has a value of each, ${RUN_COUNT} runs`;
    return table(['What', 'Measured', 'Target'], [[what, medianAndMost(times), '10 s']]);
  });
}
