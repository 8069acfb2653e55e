import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../support/scale.ts';
import { serveHttp, unusedUrl, whileServing } from './bad-servers.ts';
import { isSettled, newNetwork, told, untilTold, withScene } from './bootstrap-tabs.ts';

describe('The bootstrap of a page', () => {
  it('names one founder of all the tabs of two browsers opened at once', () =>
    withScene({ tunnels: false }, async (scene, options) => {
      const contexts = [await scene.newContext(), await scene.newContext()];
      const tabs = await Promise.all(
        contexts.flatMap(context => [0, 1, 2].map(() => scene.open(options, context))),
      );
      const roles = await Promise.all(tabs.map(tab => tab.join()));
      assert.equal(roles.filter(({ role }) => role === 'founder').length, 1);
      await untilTold(scene, ({ members }) => members === 6);
      // One tab of the other browser came through the server, all others through their siblings.
      const kinds = await Promise.all(tabs.map(({ tab }) => tab.evaluate(() => pageLab.linkKinds)));
      const peerjsCount = kinds.flat().filter(kind => kind === 'peerjs').length;
      assert.equal(peerjsCount, 2, 'both ends of one link');
      // Each tab is found once, although tabs of this browser are found in two ways.
      const found = await Promise.all(tabs.map(tab => tab.findMembers()));
      for (const labels of found) {
        const pages = labels.map(label => label.split(',')[0]);
        assert.equal(new Set(pages).size, pages.length, labels.join('; '));
        assert.equal(labels.filter(label => label.includes('tab of this')).length, 2);
      }
    }));

  it('lets tabs that joined through a sibling receive newcomers from elsewhere', () =>
    withScene({}, async (scene, options) => {
      const [a, b] = await scene.openAll(2, options, await scene.newContext());
      assert.equal((await a!.join()).role, 'founder');
      const { labels } = await b!.join();
      assert.match(labels[0]!, /tab of this browser/);
      await untilTold(scene, ({ members }) => members === 2);
      await a!.tab.close();
      const stranger = await scene.open(options);
      assert.equal((await stranger.join()).role, 'joiner');
      assert.equal(await b!.tab.evaluate(() => pageLab.newcomerCount), 1);
    }));

  long(it)('waits with founding for a sibling that is asking the server', () =>
    withScene({}, async (scene, options) => {
      const [a, b] = await scene.openAll(2, options, await scene.newContext());
      const stranger = await scene.open(options);
      assert.equal((await stranger.introduce()).role, 'founder');
      const introductions = [a!.join(), b!.join()];
      assert.equal(await isSettled(Promise.any(introductions), 500), false);
      await stranger.setMember(true);
      for (const { role } of await Promise.all(introductions)) assert.equal(role, 'joiner');
      assert.equal(await stranger.tab.evaluate(() => pageLab.newcomerCount), 1);
    }),
  );

  long(it)('replaces a founder of either browser that is killed', () =>
    withScene({ rendezvous: { graceMs: 500 } }, async (scene, options) => {
      const [a, b] = await scene.openAll(2, options, await scene.newContext());
      const stranger = await scene.open(options);
      assert.equal((await a!.introduce(true)).role, 'founder');
      const [second, third] = [b!.introduce(), stranger.introduce()];
      await a!.tab.kill();
      const first = await Promise.race([
        second.then(() => [b!, third] as const),
        third.then(() => [stranger, second] as const),
      ]);
      await first[0].tab.kill();
      assert.equal((await first[1]).role, 'founder');
    }),
  );

  it('joins through a sibling while the server is away, and registers when it is back', () => {
    const iceServers = [{ urls: ['stun:127.0.0.1:9'] }];
    return withScene({ iceServers }, async (scene, options) => {
      const [a, b] = await scene.openAll(2, options, await scene.newContext());
      assert.equal((await a!.join()).role, 'founder');
      await scene.stopServer();
      assert.equal((await b!.join()).role, 'joiner');
      assert.equal((await b!.findMembers()).length, 1);
      assert.deepEqual(await b!.tab.evaluate(() => pageLab.iceServers()), []);
      await scene.startServer();
      await untilTold(scene, ({ members }) => members === 2);
      assert.deepEqual(await b!.tab.evaluate(() => pageLab.iceServers()), iceServers);
    });
  });

  long(it)('founds nothing without the server, and says why', () =>
    withScene({ hasServer: false }, async scene => {
      const network = newNetwork();
      const unreachable = { network, signaling: await unusedUrl() };
      const [a, b] = await scene.openAll(2, unreachable, await scene.newContext());
      const rejected = /code signaling-unreachable/;
      await Promise.all([
        assert.rejects(a!.introduce(), rejected),
        assert.rejects(b!.introduce(true), rejected),
      ]);
      await assert.rejects(a!.findMembers(), rejected);
      const other = serveHttp((_, response) => response.end('<html>'));
      await whileServing(other, async signaling => {
        await a!.open({ network, signaling });
        await assert.rejects(a!.introduce(), /code signaling-invalid/);
      });
    }),
  );

  long(it)('needs no server at all for tabs of one browser', () =>
    withScene({ hasServer: false }, async (scene, options) => {
      const tabs = await scene.openAll(4, options, await scene.newContext());
      const roles = await Promise.all(tabs.map(tab => tab.join()));
      assert.equal(roles.filter(({ role }) => role === 'founder').length, 1);
      const stranger = await scene.open(options);
      assert.equal((await stranger.join()).role, 'founder', 'another browser, another ring');
    }),
  );

  it('replaces a tab that is killed while it founds, without a server', () =>
    withScene({ hasServer: false }, async (scene, options) => {
      const [a, b] = await scene.openAll(2, options, await scene.newContext());
      assert.equal((await a!.introduce(true)).role, 'founder');
      const second = b!.introduce();
      await a!.tab.kill();
      assert.equal((await second).role, 'founder');
    }));

  long(it)('goes to the server when the tabs of this browser are frozen', () =>
    withScene({ tunnels: false }, async (scene, usual) => {
      const context = await scene.launchForLifecycle();
      // A page that stands still may take a local link all the same, and be of no use.
      const options = { ...usual, localLinks: 'never' } as const;
      const frozen = await scene.open(options, context);
      assert.equal((await frozen.join()).role, 'founder');
      const stranger = await scene.open(options);
      assert.equal((await stranger.join()).role, 'joiner');
      const newcomer = await scene.open(options, context);
      await frozen.tab.waitFor(() => document.visibilityState === 'hidden');
      await frozen.tab.freeze();
      const { labels } = await newcomer.introduce();
      assert.equal(labels.length, 2);
      const attempts = labels.map((_, contact) => newcomer.connect(contact));
      // Whether a page that stands still takes a local link is up to the browser, and no use to anybody.
      await Promise.any(attempts.map(async attempt => assert.equal(await attempt, 'peerjs')));
      await frozen.tab.resume();
      await Promise.allSettled(attempts);
    }),
  );

  it('sends a hidden tab’s answers at once', () =>
    withScene({ hasServer: false }, async (scene, options) => {
      const context = await scene.launchForLifecycle();
      const hidden = await scene.open(options, context);
      assert.equal((await hidden.join()).role, 'founder');
      const newcomer = await scene.open(options, context);
      await hidden.tab.waitFor(() => document.visibilityState === 'hidden');
      // Without timers, the hidden tab cannot delay its answer, and the newcomer cannot give up waiting for it.
      const holds = await Promise.all(
        [hidden, newcomer].map(({ tab }) => tab.page.evaluateHandle(holdTimers)),
      );
      assert.equal((await newcomer.findMembers()).length, 1);
      for (const hold of holds) await hold.evaluate(release => release());
      assert.equal((await newcomer.join()).role, 'joiner');
    }));

  it('leaves nothing behind on the server', () =>
    withScene({}, async (scene, options) => {
      const tabs = await scene.openAll(3, options);
      for (const tab of tabs) await tab.join();
      await tabs[0]!.tab.close();
      await tabs[1]!.tab.kill();
      await tabs[2]!.close();
      await untilTold(scene, ({ pages, members }) => pages === 0 && members === 0);
      assert.equal((await told(scene)).networks, 0);
    }));
});

/** Runs in a page. Holds back its new timers, and those of the clock's worker, until the result is called. */
function holdTimers(): () => void {
  const held: (() => void)[] = [];
  const setters = [
    [window, 'setTimeout'],
    [Worker.prototype, 'postMessage'],
  ] as const;
  for (const [target, name] of setters) {
    const real = Reflect.get(target, name) as (...args: unknown[]) => void;
    held.push(() => Reflect.set(target, name, real));
    Reflect.set(target, name, function (this: unknown, ...args: unknown[]) {
      held.push(() => real.apply(this, args));
    });
  }
  return () => held.forEach(release => release());
}
