import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { long } from '../../../support/scale.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/wiki-crowd.ts';

/**
 * Goal: a wiki that many people write in keeps every confirmed edit and its whole history while tabs are killed and
 * opened, and finds the newest text. Prints its figures.
 */
const PAGE_COUNT = 1_000;
const TAB_COUNT = 8;
const WRITE_MS = 30_000;
const READ_MS = 5_000;

async function open(browser: TabBrowser): Promise<Tab> {
  const tab = await browser.openTab('/test/system/tabs/pages/wiki-crowd.html');
  await tab.waitFor(() => window.writer !== undefined, { timeoutMs: 30_000 });
  return tab;
}

const rate = (count: number, ms: number): string => `${((1_000 * count) / ms).toFixed(0)}/s`;

/** The number of the edit that a text has from the writer of this line, or NaN. */
function editNumberIn(text: string, line: string): number {
  const [name] = line.split(' ');
  return Number(new RegExp(`^${name} has been here, the (\\d+)`, 'm').exec(text)?.[1]);
}

describe('the wiki with eight writers', () => {
  long(it)('keeps each confirmed edit and the whole history while tabs are killed', () =>
    withBrowser({ profile: true }, async browser => {
      const tabs: Tab[] = [];
      for (let i = 0; i < TAB_COUNT; i++) tabs.push(await open(browser));
      const share = PAGE_COUNT / TAB_COUNT;
      const createdMs = performance.now();
      await Promise.all(
        tabs.map((tab, i) =>
          tab.evaluate(
            ([from, to]) => window.writer?.create(from!, to!),
            [i * share, (i + 1) * share],
          ),
        ),
      );
      console.log(`${rate(PAGE_COUNT, performance.now() - createdMs)} new pages`);

      const write = (tab: Tab, name: number): Promise<void> =>
        tab.evaluate(
          ([own, count]) => window.writer?.write(String(own), count!),
          [name, PAGE_COUNT],
        );
      await Promise.all(tabs.map((tab, i) => write(tab, i)));
      const killed = [];
      for (const i of [2, 5]) {
        await sleep(WRITE_MS / 3);
        const victim = tabs[i]!;
        killed.push(await victim.evaluate(() => window.writer!.confirmed()));
        await victim.kill();
        tabs[i] = await open(browser);
        await write(tabs[i], TAB_COUNT + killed.length);
      }
      await sleep(WRITE_MS / 3);
      await Promise.all(tabs.map(tab => tab.evaluate(() => window.writer!.stop())));
      const alive = await Promise.all(
        tabs.map(tab => tab.evaluate(() => window.writer!.confirmed())),
      );
      const all = [...killed, ...alive];
      const count = all.reduce((sum, one) => sum + one.count, 0);
      console.log(`${rate(count, WRITE_MS)} edits by ${TAB_COUNT} tabs, two of them killed`);

      const [reader] = tabs as [Tab];
      const texts = new Map<string, string>();
      for (const writer of all) {
        for (const [title, line] of Object.entries(writer.lines)) {
          const text =
            texts.get(title) ??
            (await reader.evaluate(name => window.writer!.text(name), title)) ??
            '';
          // A victim writes on between its report and its death, and may replace its own line.
          const isReplaced = killed.includes(writer) && editNumberIn(text, line) > writer.count;
          assert.ok(text.includes(line) || isReplaced, `${title} has lost “${line}”:\n${text}`);
          texts.set(title, text);
        }
      }
      assert.deepEqual(await reader.evaluate(() => window.writer!.gaps()), []);

      const reads = await Promise.all(
        tabs.map(tab =>
          tab.evaluate(([ms, pages]) => window.writer!.read(ms!, pages!), [READ_MS, PAGE_COUNT]),
        ),
      );
      const readCount = reads.reduce((sum, one) => sum + one, 0);
      console.log(`${rate(readCount, READ_MS)} pages read`);

      const search = (text: string) => reader.evaluate(words => window.writer!.search(words), text);
      const first = await search('line');
      const { lines } = alive[1]!;
      const [title, line] = Object.entries(lines).at(-1)!;
      const found = await search(line.replaceAll(/[,.]/g, ''));
      assert.ok(found.titles.includes(title), `${title} is not found by “${line}”`);
      console.log(
        `search: ${first.ms.toFixed(0)} ms the first time, then ${found.ms.toFixed(0)} ms`,
      );
    }),
  );
});
