import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import type { Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';

/* Goal: a tab of the last release shares an offline copy and an outbox with today's. */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const notes: Collection<{ id: string }>;
declare const drawings: string[];

async function openNotes(): Promise<void> {
  const ring = (window.ring = await window.Tabring.join({ network: 'copy' }));
  const own = window.collections.collection<{ id: string }>(ring, 'notes', { offline: true });
  const shown: string[] = [];
  own
    .where({})
    .observe(rows => shown.push(rows.map(({ id }) => id).join('')), { optimistic: true });
  Object.assign(window, { notes: own, drawings: shown });
}

/** Today's tab cannot send this edit, because it does not know the action. */
async function addByAction(id: string): Promise<void> {
  const desk = window.collections.actions(window.ring!, 'desk', {
    add: (tx, given: string) => notes.in(tx).insert({ id: given }),
  });
  await desk.add(id).committed;
}

const add = (tab: Tab, id: string): Promise<void> =>
  tab.evaluate(async given => {
    await notes.insert({ id: given });
    await window.collections.outbox(window.ring!).flush();
  }, id);

const untilShown = (tab: Tab, ids: string): Promise<unknown> =>
  tab.waitFor(wanted => drawings.at(-1) === wanted, {
    arg: ids,
    what: `${tab.name} shows ${ids}`,
    state: () => drawings,
  });

describe('an open tab of the last release', () => {
  it('misses no row and loses no edit beside today’s, and reads the copy that today’s has written alone', () =>
    withRelease('20463286', { profile: true }, async browser => {
      const open = async (path: string): Promise<Tab> => {
        const tab = await browser.openTab(path);
        await tab.evaluate(openNotes);
        return tab;
      };
      const old = await open(`${OLD}?wait`);
      await add(old, 'a');

      const today = await open(TODAY);
      await add(today, 'b');
      await old.evaluate(addByAction, 'c');
      await add(today, 'd');
      for (const tab of [old, today]) {
        await untilShown(tab, 'abcd');
        const shown = await tab.evaluate(() => drawings);
        const isGrowing = shown.every((ids, at) => ids.length >= (shown[at - 1]?.length ?? 0));
        assert.ok(isGrowing, `rows have vanished for a moment: ${shown.join()}`);
      }

      await Promise.all([old.close(), today.close()]);
      const alone = await open(TODAY);
      await add(alone, 'e');
      await untilShown(alone, 'abcde');

      const late = await open(`${OLD}?wait`);
      await untilShown(late, 'abcde');
      assert.deepEqual([...new Set(await late.evaluate(() => drawings))], ['abcde']);
    }));
});
