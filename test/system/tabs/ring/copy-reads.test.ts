import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isLong } from '../../../support/scale.ts';
import { withLab, type Tab } from '../harness.ts';
import { get, openPeer, untilPerfect, withServer } from '../rings.ts';

/** The number of owners. The next browser has a standby copy. */
const DEGREE = isLong ? 6 : 1;

/**
 * Counts the requests that go to other browsers for a plain read, and then for a transaction that reads a key and a
 * range and adds a row.
 */
function readsOf(tab: Tab): Promise<{ plain: number; transaction: number }> {
  return tab.evaluate(async () => {
    const { send } = Object.getOwnPropertyDescriptors(RTCDataChannel.prototype);
    const counts = { plain: 0, transaction: 0 };
    RTCDataChannel.prototype.send = function (this: RTCDataChannel, data: unknown) {
      const text = typeof data === 'string' ? data : new TextDecoder().decode(data as Uint8Array);
      if (text.includes('replica.read') && text.includes('plain')) counts.plain += 1;
      if (text.includes('replica.read') && text.includes('tally')) counts.transaction += 1;
      Reflect.apply(send.value!, this, [data]);
    };
    try {
      await window.ring!.get('plain');
      await window.ring!.transaction(async tx => {
        const count = (await tx.get<number>('tally')) ?? 0;
        const { entries } = await tx.partition('tally').range();
        tx.partition('tally').put(`row ${count}`, entries.length);
        tx.put('tally', entries.length + 1);
      });
    } finally {
      Object.defineProperty(RTCDataChannel.prototype, 'send', send);
    }
    return counts;
  });
}

describe('transactions in a browser with a standby copy', () => {
  it('read keys and ranges without asking other browsers, in the holder and in its sibling', () =>
    withLab({ signaling: ['--no-tunnels'] }, async lab => {
      const options = { ...withServer(lab), role: 'member', replicationDegree: String(DEGREE) };
      const browser = await lab.launch();
      const owners: Tab[] = [];
      while (owners.length < DEGREE) {
        owners.push(await openPeer(browser, options, await browser.newContext()));
      }
      const context = await browser.newContext();
      const holder = await openPeer(browser, options, context);
      const sibling = await openPeer(browser, options, context);
      await untilPerfect([...owners, holder, sibling]);
      let count = 0;
      for (const tab of [holder, sibling]) {
        await holder.waitFor(
          async (wanted: number) =>
            window.ring?.snapshot().standby?.isCurrent === true &&
            ((await window.ring.get('tally', { consistency: 'local' })) ?? 0) === wanted,
          { arg: count, what: 'the copy is current', timeoutMs: 60_000 },
        );
        const all = [];
        for (let i = 0; i < 5; i++) all.push(await readsOf(tab));
        count += all.length;
        // A transaction that meets a moving cell, or a busy holder, rightly asks a majority.
        const isLocal = all.some(({ plain, transaction }) => plain > 0 && transaction === 0);
        assert.ok(isLocal, JSON.stringify(all));
      }
      assert.equal(await get(owners[0]!, 'tally'), count);
    }));
});
