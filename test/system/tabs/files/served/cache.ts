import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, it } from 'node:test';
import { openFilesIn, untilSettled } from '../../../../../bench/playback/browsers.ts';
import { fetchInCrowd, publicResource } from '../../../../../bench/playback/crowd.ts';
import { withOrigin, type Origin, type Resource } from '../../../../../bench/playback/origin.ts';
import type { Tab } from '../../harness.ts';
import type { World } from './world.ts';

/** The tests of the web cache. */
export function testCache(shared: World): void {
  let tabs: Tab[];

  before(() => void (tabs = [shared.holder, shared.viewer]));

  // Later tests give the viewer another worker. As a successor of this one, the browser would park it for up to five
  // minutes whenever this one had an event. A worker is gone once it is unregistered and controls no page.
  after(async () => {
    const { lab, viewer } = shared;
    await viewer.evaluate(async () =>
      (await navigator.serviceWorker.getRegistration())?.unregister(),
    );
    await viewer.page.reload();
    await openFilesIn(lab, viewer, { space: 0 });
    await untilSettled(tabs);
    assert.equal(await viewer.evaluate(() => navigator.serviceWorker.controller), null);
  });

  /** The patience is long, so that the results do not depend on the speed of the machine. */
  function withCaches(
    resourceOf: Parameters<typeof withOrigin>[0],
    test: (origin: Origin) => Promise<void>,
  ) {
    return withOrigin(resourceOf, async origin => {
      for (const tab of tabs) {
        await tab.evaluate(url => {
          void window.cachedFetch?.close();
          const options = { prefixes: [url], patienceMs: 10_000 };
          window.cachedFetch = window.playback.webCache(window.servedFiles, options);
        }, origin.url);
      }
      await test(origin);
    });
  }

  it('spares the origin when all browsers ask at once', () =>
    withCaches(publicResource, async origin => {
      const paths = Array.from({ length: 10 }, (_, i) => `/${i}`);
      const { requestsPerUrl } = await fetchInCrowd(tabs, origin, paths);
      assert.ok(requestsPerUrl <= 1.2, `${requestsPerUrl} requests for each URL`);
    }));

  it('shares nothing that is private, stale or requested with credentials', () => {
    let count = 0;
    const resourceOf = (path: string): Resource => {
      const control = { '/private': 'private, max-age=600', '/no-store': 'no-store' }[path];
      const age = path === '/stale' ? { age: '600' } : {};
      const headers = { 'content-type': 'text/plain', 'cache-control': control ?? 'max-age=600' };
      return { body: String(count++), headers: { ...headers, ...age } };
    };
    const fetchAll = (url: string): Promise<string[]> =>
      Promise.all(
        ['private', 'no-store', 'stale', 'account'].map(async path => {
          const credentials = path === 'account' ? 'include' : 'omit';
          return (await window.cachedFetch(url + path, { credentials })).text();
        }),
      );
    return withCaches(resourceOf, async origin => {
      const bodies = await Promise.all(tabs.map(tab => tab.evaluate(fetchAll, origin.url)));
      assert.equal(new Set(bodies.flat()).size, 4 * tabs.length);
    });
  });

  it('shares nothing of an origin whose `Vary` and age CORS hides', () => {
    let count = 0;
    const headers = {
      ...publicResource('').headers,
      vary: 'Accept-Language',
      'access-control-expose-headers': 'ETag',
    };
    const read = async (url: string): Promise<string> => (await window.cachedFetch(url)).text();
    return withCaches(
      () => ({ body: String(count++), headers }),
      async origin => {
        const bodies = await Promise.all(tabs.map(tab => tab.evaluate(read, `${origin.url}tile`)));
        assert.deepEqual(bodies.toSorted(), ['0', '1']);
      },
    );
  });

  it('answers the service worker, for a script only with its integrity, and by `Accept`', () => {
    const body = `document.title += '!'`;
    const headers = { 'content-type': 'text/javascript', 'cache-control': 'max-age=600' };
    const integrity = `sha384-${createHash('sha384').update(body).digest('base64')}`;
    return withCaches(
      (path, { accept = '' }) =>
        path === '/table'
          ? { body: accept, headers: { ...headers, 'content-type': 'text/plain' } }
          : { body, headers },
      async origin => {
        const load = async ([prefix = '', hash = '']: string[]): Promise<string> => {
          const worker = `${window.served.cacheWorkerUrl}?${new URLSearchParams({ prefix })}`;
          await window.playback.registerFileWorker(worker, { scope: '/' });
          document.title = '';
          for (const [name, integrity] of Object.entries({ checked: hash, unchecked: '' })) {
            const script = Object.assign(document.createElement('script'), {
              crossOrigin: '',
              integrity,
            });
            script.src = prefix + name;
            await new Promise((onload, onerror) =>
              document.body.append(Object.assign(script, { onload, onerror })),
            );
          }
          return document.title;
        };
        for (const tab of tabs) {
          assert.equal(await tab.evaluate(load, [origin.url, integrity]), '!!');
        }
        assert.deepEqual(origin.requests, ['/checked', '/unchecked', '/unchecked']);
        const ask = async ([url = '', accept = '']: string[]): Promise<string> =>
          (await fetch(`${url}table`, { headers: { accept } })).text();
        for (const accept of ['text/csv', 'application/json']) {
          for (const tab of tabs) {
            assert.equal(await tab.evaluate(ask, [origin.url, accept]), accept);
          }
        }
        assert.deepEqual(origin.requests.slice(3), ['/table', '/table']);

        const change = async (url: string): Promise<void> => {
          await fetch(`${url}table`, { method: 'POST' });
          await fetch(`${url}table`, { headers: { accept: 'text/csv' } });
        };
        await shared.viewer.evaluate(change, origin.url);
        assert.deepEqual(origin.requests.slice(5), ['/table', '/table'], 'after a POST');
      },
    );
  });
}
