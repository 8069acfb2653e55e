import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, untilPerfect, withServer } from '../rings.ts';

/** Increments the counter in several loops until the key `stop` has a value. Returns the numbers that it has got. */
function incrementUntilStopped(tab: Tab): Promise<number[]> {
  return tab.evaluate(async () => {
    const numbers: number[] = [];
    const loop = async (): Promise<void> => {
      while (!(await window.ring!.get('stop', { consistency: 'local' }))) {
        const count = await window.ring!.transaction(async tx => {
          const next = ((await tx.get<number>('count')) ?? 0) + 1;
          tx.put('count', next);
          return next;
        });
        numbers.push(count);
      }
    };
    await Promise.all(Array.from({ length: 5 }, loop));
    return numbers;
  });
}

describe('transactions on a busy key', () => {
  it('all commit, a long one too, and no number is given twice', () =>
    withLab({ signaling: true }, async lab => {
      const options = { ...withServer(lab), role: 'member' };
      const browser = await lab.launch();
      const tabs: Tab[] = [];
      while (tabs.length < 3) {
        tabs.push(await openPeer(browser, options, await browser.newContext()));
      }
      await untilPerfect(tabs);
      const [slow, ...busy] = tabs as [Tab, ...Tab[]];
      const loops = Promise.all(busy.map(incrementUntilStopped));
      await slow.waitFor(async () => ((await window.ring!.get<number>('count')) ?? 0) > 20);
      const long = await slow.evaluate(async () => {
        const result = await window.ring!.transaction(async tx => {
          const count = (await tx.get<number>('count'))! + 1;
          await new Promise(resolve => setTimeout(resolve, 1_500));
          tx.put('count', count);
          return { count, conflictCount: tx.attempt!.conflictCount };
        });
        await window.ring!.put('stop', true);
        return result;
      });
      assert.ok(long.conflictCount > 0, 'the long transaction has met no rival');
      const numbers = [long.count, ...(await loops).flat()].sort((a, b) => a - b);
      assert.deepEqual(
        numbers,
        numbers.map((_, i) => i + 1),
      );
      assert.equal(await get(slow, 'count'), numbers.length);
    }));
});
