import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { waitFor } from '../../../scripts/lab/lab.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Client } from '../../../src/services/access/client/index.ts';
import type { Person, TestNetwork } from '../../../src/testing/index.ts';
import { long } from '../../support/scale.ts';
import { NO_GRACE, withLab } from './harness.ts';
import type {} from './pages/people.ts';

/*
 * Goal: `tabring/testing` does to real pages what it says. Above all, no write crosses while a person is offline.
 * Method: both sides write, and the side that is online commits and settles; neither may have the other's row, also
 * after a reload. The same rows then cross as soon as the person is online.
 */

const PAGE = '/test/system/tabs/pages/people.html';

const withNetwork = (test: (net: TestNetwork) => Promise<void>) => () =>
  withLab(NO_GRACE, async lab => test(await lab.network()));

const add = (page: Page, id: string) =>
  page.evaluate(async given => (await window.notesApp).add(given), id);

const shows = (page: Page, text: string) =>
  waitFor(page, async given => (await window.notesApp).shown() === given, {
    arg: text,
    what: `the page shows ${text}`,
    state: async () => (await window.notesApp).shown(),
  });

const pendingCount = (page: Page) =>
  page.evaluate(async () => (await window.notesApp).pendingCount());

/** `home` is a peer that keeps its majority. `away` is the page of the person who goes offline. */
async function checkNothingCrosses(net: TestNetwork, home: Page, person: Person, away: Page) {
  await add(away, 'a');
  await net.settled();
  await shows(home, 'a');

  await person.offline();
  await add(away, 'b');
  await add(home, 'c');
  await net.settled();
  await shows(away, 'a,b');

  await away.reload();
  await add(away, 'd');
  await add(home, 'e');
  await net.settled();
  const canAsk = (page: Page) =>
    page.evaluate(async () => {
      const { store } = await window.notesApp;
      const call =
        'people' in store
          ? store.people.list({ timeoutMs: 3_000 })
          : store.get('key', { timeoutMs: 3_000 });
      return call.then(
        () => 'answered',
        (error: { code: string }) => error.code,
      );
    });
  assert.match(await canAsk(away), /^(unreachable|no-majority|timeout)$/);
  assert.equal(await away.evaluate(() => navigator.onLine), false);
  assert.deepEqual([await pendingCount(home), await pendingCount(away)], [0, 2]);
  await shows(home, 'a,c,e');
  await shows(away, 'a,b,d');

  await person.online();
  await net.settled();
  assert.equal(await pendingCount(away), 0);
  for (const page of [home, away]) await shows(page, 'a,b,c,d,e');
}

async function openTwo(net: TestNetwork, bobsPage = PAGE) {
  const [ann, bob] = [await net.person({ name: 'Ann' }), await net.person({ name: 'Bob' })];
  const anns = await ann.open(PAGE);
  await net.settled();
  const bobs = await bob.open(bobsPage);
  await net.settled();
  return { ann, bob, anns, bobs };
}

describe('a test network', () => {
  it('warns once when two people test a page that names no signaling server', t =>
    withNetwork(async net => {
      const warn = t.mock.method(process, 'emitWarning', () => {});
      const ann = await net.person();
      await ann.open(`${PAGE}?unshared`);
      await net.settled();
      assert.equal(warn.mock.callCount(), 0);
      await (await net.person()).open(`${PAGE}?unshared`);
      await net.settled();
      assert.equal(warn.mock.callCount(), 1);
      const [text] = warn.mock.calls[0]!.arguments;
      assert.match(String(text), /people\.html calls join without the option "signaling"/);
    })());

  // `testing/in-page.page.test.ts` has this guarantee, and `examples/react/notes.spec.js` has it with real pages.
  long(it)(
    'lets no write cross while a peer is offline',
    withNetwork(async net => {
      const { bob, anns, bobs } = await openTwo(net);
      await checkNothingCrosses(net, anns, bob, bobs);
    }),
  );

  long(it)(
    'lets no write cross while a client is offline',
    withNetwork(async net => {
      const [ann, bob] = [await net.person(), await net.person()];
      const anns = await ann.open(PAGE);
      const { address, secret } = await anns.evaluate(async () => (await window.notesApp).serve());
      const bobs = await bob.open(`${PAGE}?address=${address}`);
      await bobs.evaluate(async given => {
        await ((await window.notesApp).store as Client).accept(given);
      }, secret);
      await checkNothingCrosses(net, anns, bob, bobs);
    }),
  );

  long(it)(
    'settles in a continuation, and when its former network is back',
    withNetwork(async net => {
      const { ann, anns, bobs } = await openTwo(net, `${PAGE}?mayContinue`);
      await add(anns, 'a');
      await net.settled();
      await ann.crash();
      const canContinue = async () =>
        ((await window.notesApp).store as Tabring).missing?.canContinue === true;
      await waitFor(bobs, canContinue, { what: 'Bob misses Ann' });
      await bobs.evaluate(async () => ((await window.notesApp).store as Tabring).continueWithout());
      await net.settled();
      await add(bobs, 'b');
      const again = await ann.open(PAGE);
      await net.settled();
      await shows(again, 'a,b');
    }),
  );

  it(
    'lets the others go on if the founder closes her tab during an upload',
    withNetwork(async net => {
      const { ann, anns, bobs } = await openTwo(net);
      await ann.delay(250);
      await anns.evaluate(async () => {
        const ring = (await window.notesApp).store as Tabring;
        const sent = (): number => ring.metrics({ slots: false }).traffic.bytesOut;
        const before = sent();
        void Promise.allSettled([ring.put('scan', new Uint8Array(500_000))]);
        while (sent() - before < 500_000) await new Promise(resolve => setTimeout(resolve, 10));
        setTimeout(() => location.replace('about:blank'));
      });
      await anns.waitForURL('about:blank');
      await bobs.evaluate(async () => {
        await ((await window.notesApp).store as Tabring).put('later', 1);
      });
    }),
  );

  it(
    'loses the last message of a delayed connection that closes with much data waiting',
    withNetwork(async net => {
      const ann = await net.person();
      const page = await ann.open(PAGE);
      await ann.delay(100);
      const isSentBehind = (frameCount: number) =>
        page.evaluate(count => {
          const sent: unknown[] = [];
          RTCDataChannel.prototype.send = (data: unknown) => void sent.push(data);
          const connection = new RTCPeerConnection();
          const channel = connection.createDataChannel('upload');
          Object.defineProperty(channel, 'readyState', { value: 'open' });
          for (let i = 0; i < count; i++) channel.send(new Uint8Array(16_000));
          channel.send('last');
          channel.close();
          connection.close();
          return sent.includes('last');
        }, frameCount);
      assert.deepEqual([await isSentBehind(2), await isSentBehind(8)], [true, false]);
    }),
  );

  it(
    'sends the goodbye of a delayed page before the upload that is on its way',
    withNetwork(async net => {
      const ann = await net.person();
      const page = await ann.open(PAGE);
      await ann.delay(100);
      const order = await page.evaluate(() => {
        const sent: string[] = [];
        RTCDataChannel.prototype.send = function (this: RTCDataChannel) {
          sent.push(this.label);
        };
        const connection = new RTCPeerConnection();
        const [upload, goodbye] = ['upload', 'goodbye'].map(label =>
          Object.defineProperty(connection.createDataChannel(label), 'readyState', {
            value: 'open',
          }),
        );
        for (let i = 0; i < 2; i++) upload!.send(new Uint8Array(16_000));
        dispatchEvent(new PageTransitionEvent('pagehide'));
        goodbye!.send('goodbye');
        connection.close();
        return sent;
      });
      assert.deepEqual(order, ['goodbye', 'upload', 'upload']);
    }),
  );

  it(
    'delays both directions',
    withNetwork(async net => {
      const { bob, anns, bobs } = await openTwo(net);
      await anns.evaluate(async () => {
        ((await window.notesApp).store as Tabring).handle(() => 'pong');
      });
      const annsId = await anns.evaluate(async () => ((await window.notesApp).store as Tabring).id);
      await bob.delay(150);
      const roundTripMs = await bobs.evaluate(async id => {
        const ring = (await window.notesApp).store as Tabring;
        const startMs = performance.now();
        await ring.request(id, 'ping');
        return performance.now() - startMs;
      }, annsId);
      // A lower bound, which no busy machine can break.
      assert.ok(roundTripMs >= 295, `${roundTripMs} ms`);
      await bob.delay(0);
    }),
  );

  // `testing/in-page.page.test.ts` crashes a tab, and `testing/obstacles.test.ts` has what `settled` waits for.
  long(it)(
    'crashes tabs with their storage kept, and says what it waits for',
    withNetwork(async net => {
      const { ann, bob, anns, bobs } = await openTwo(net);
      const annsId = await anns.evaluate(async () => ((await window.notesApp).store as Tabring).id);
      await add(anns, 'a');
      await net.settled();
      await ann.crash();
      assert.ok(anns.isClosed());
      await add(bobs, 'b');
      await assert.rejects(
        net.settled({ timeoutMs: 500 }),
        /- Bob: the outbox has 1 pending action/,
      );
      const again = await ann.open(PAGE);
      await net.settled();
      await shows(again, 'a,b');
      assert.equal(
        await again.evaluate(async () => ((await window.notesApp).store as Tabring).id),
        annsId,
      );

      // The second tab takes over the peer of the first.
      const second = await ann.open(PAGE);
      await net.settled();
      await again.close();
      await add(second, 'c');
      await net.settled();
      await shows(bobs, 'a,b,c');

      await bob.open('/test/system/tabs/pages/plain.html');
      await assert.rejects(
        net.settled({ timeoutMs: 0 }),
        /- Bob: \S+plain.html has called neither join nor connect/,
      );
    }),
  );
});
