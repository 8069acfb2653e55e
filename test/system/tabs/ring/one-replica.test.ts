import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { JoinOptions } from '../../../../src/index.ts';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { long } from '../../../support/scale.ts';
import { withLab, type Lab, type Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { ringPath, untilCells, withServer } from '../rings.ts';

declare global {
  interface Window {
    lists: Collection<{ id: number }>[];
  }
}

const ROW_COUNT = 300;

/** With one replica, two browsers are enough for an owner and a standby copy, or for the loss of half of the slots. */
async function openPair(lab: Lab, path: string, more: Partial<JoinOptions>): Promise<[Tab, Tab]> {
  const browser = await lab.launch();
  const options = {
    network: 'test',
    role: 'member',
    replicationDegree: 1,
    ...withServer(lab),
    ...more,
  };
  const open = async (): Promise<Tab> => {
    const tab = await browser.openTab(path, await browser.newContext());
    await tab.waitFor(() => window.Tabring !== undefined, { what: 'the library has loaded' });
    await tab.evaluate(async given => {
      window.ring = await window.Tabring.join(JSON.parse(given) as JoinOptions);
    }, JSON.stringify(options));
    return tab;
  };
  return [await open(), await open()];
}

describe('two real browsers with one replica of each key', () => {
  it('are drawn as an owner and a standby copy', () =>
    withLab({ signaling: true }, async lab => {
      const [owner] = await openPair(lab, ringPath({ wait: '' }), {});
      await owner.evaluate(() => window.showView());
      for (const name of [/^You.*owns the replicas/, /^Peer.*has a standby copy/]) {
        await owner.page.getByRole('option', { name }).waitFor();
      }
    }));

  long(it)(
    'leave collections that serve all rows outside their gaps, if one continues for good',
    () =>
      withLab({ signaling: true }, async lab => {
        const path = '/test/system/tabs/pages/collections.html';
        // Only spread placement can lose a part of the slots.
        const [stays, leaves] = await openPair(lab, path, {
          placement: 'spread',
          mayContinue: true,
        });
        for (const tab of [stays, leaves]) await untilCells(tab, 512);
        await stays.evaluate(async length => {
          const validate = (value: unknown) => ({ value: value as { id: number } });
          const row = { '~standard': { version: 1, vendor: 'test', validate } } as const;
          window.lists = Array.from({ length: 12 }, (_, at) =>
            window.collections.collection(window.ring!, `list-${at}`, { row, onError() {} }),
          ) as Window['lists'];
          const rows = Array.from({ length }, (_, id) => ({ id }));
          await Promise.all(window.lists.map(list => list.insertAll(rows)));
        }, ROW_COUNT);
        await leaves.close();
        await stays.waitFor(() => window.ring!.missing?.canContinue === true, {
          what: 'it may continue',
        });
        const lists = await stays.evaluate(async () => {
          await window.ring!.continueWithout({ forGood: true });
          const read = window.lists.map(async list => {
            const ids = (await list.where({}).all()).map(({ id }) => id);
            return { ids, gaps: await list.gaps() };
          });
          return Promise.all(read);
        });
        const all = Array.from({ length: ROW_COUNT }, (_, id) => id);
        for (const { ids, gaps } of lists) {
          const isLost = (id: number): boolean =>
            gaps.some(({ from, to }) => id >= Number(from ?? 0) && id < Number(to ?? ROW_COUNT));
          assert.deepEqual(
            ids,
            all.filter(id => !isLost(id)),
          );
        }
        // Each of the 24 runs is lost with a probability of one half.
        const count = lists.flatMap(({ ids }) => ids).length;
        assert.ok(count > 0 && count < lists.length * ROW_COUNT, `${count} rows are left`);
      }),
  );
});
