import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { RequestListener } from 'node:http';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import {
  afterHello,
  endless,
  serveHttp,
  serveTcp,
  unusedUrl,
  whileServing,
  type BadServer,
} from '../../signaling/bad-servers.ts';
import { withBrowser, withLab, type Tab } from '../harness.ts';
import {
  get,
  idsOf,
  openPeer,
  openRing,
  put,
  putCode,
  quotaOf,
  ringPath,
  untilPerfect,
  withRing,
} from '../rings.ts';
import type {} from '../pages/stranger.ts';
import { isLong, long } from '../../../support/scale.ts';

/**
 * What a ring must bear from outside: addresses that are none, servers that are something else, a
 * disk that is full or refused, and pages that open links and say what they like on them.
 */
const STRANGER = '/test/system/tabs/pages/stranger.html';

/** Joins a network of its own through this address, and returns the error's code. The page must be opened with `wait`. */
function joinThrough(tab: Tab, signaling: string): Promise<string> {
  return tab.evaluate(
    async options => {
      try {
        const ring = await window.Tabring.join(options);
        await ring.leave();
        return 'it joined';
      } catch (error) {
        return error instanceof window.TabringError ? error.code : String(error);
      }
    },
    { network: `through ${signaling}`, signaling },
  );
}

type Serve = () => Promise<BadServer>;

/** What it does, the code that joining through it ends with, and how to start it. */
type NoServer = readonly [string, 'signaling-unreachable' | 'signaling-invalid', Serve];

const NO_SERVERS: readonly NoServer[] = [
  ['silence', 'signaling-unreachable', () => serveTcp(() => {})],
  ['bytes', 'signaling-unreachable', () => serveTcp(socket => socket.end(randomBytes(99)))],
  ['a broken connection', 'signaling-unreachable', () => serveTcp(socket => socket.destroy())],
  ['half an answer', 'signaling-unreachable', http((_, response) => void response.write('{'))],
  ['HTML', 'signaling-invalid', http((_, response) => void response.end('<h1>Welcome</h1>'))],
  ['other JSON', 'signaling-invalid', http((_, response) => void response.end('{"a":1}'))],
  ['an endless answer', 'signaling-invalid', http(endless)],
  ['500', 'signaling-unreachable', http((_, response) => void response.writeHead(500).end('Oops'))],
  ['404', 'signaling-invalid', http((_, response) => void response.writeHead(404).end('None'))],
  [
    'a proxy’s 502',
    'signaling-unreachable',
    http((_, response) => void response.writeHead(502).end('Bad gateway')),
  ],
  [
    'a proxy’s empty 500',
    'signaling-unreachable',
    http((_, response) => void response.writeHead(500).end()),
  ],
  ['hello and silence', 'signaling-unreachable', http(afterHello(() => {}))],
  [
    'hello and 404',
    'signaling-unreachable',
    http(afterHello((_, response) => void response.writeHead(404).end())),
  ],
];

function http(listener: RequestListener): Serve {
  return () => serveHttp(listener);
}

describe('joining through a signaling address', () => {
  it('at which nobody listens, or something else, ends with an error that says so', () =>
    withLab({}, async lab => {
      const tab = await (await lab.launch()).openTab(ringPath({ wait: '' }));
      const tryToJoin = async ([name, expected, serve]: NoServer): Promise<void> => {
        const code = await whileServing(serve(), url => joinThrough(tab, url));
        assert.equal(code, expected, name);
      };
      assert.equal(await joinThrough(tab, await unusedUrl()), 'signaling-unreachable');
      await Promise.all(NO_SERVERS.map(tryToJoin));
    }));

  // In `signaling/combined-bootstrap`, a tab joins through a sibling while its server fails.
  long(it)('that is none does no harm to tabs of one browser that find each other', () =>
    withBrowser({}, async browser => {
      const tabs = await openRing(browser, 2);
      // Only a network's first write needs the server. A tab without one leaves no note of that write.
      await put(tabs[0]!, 'greeting', 'first');

      const server = serveHttp((_, response) => void response.end('<h1>Welcome</h1>'));
      await whileServing(server, async signaling => {
        tabs.push(await openPeer(browser, { signaling }));
        await untilPerfect(tabs);
        await put(tabs[2]!, 'greeting', 'hello');
        assert.equal(await get(tabs[0]!, 'greeting'), 'hello');
      });
    }),
  );
});

/** The number of bytes stored under each key, or what the read ended with. */
function lengths(tab: Tab, keys: readonly string[]): Promise<(number | string)[]> {
  return tab.evaluate(
    names =>
      Promise.all(
        names.map(async name => {
          try {
            const value = await window.ring?.get(name);
            return value instanceof Uint8Array ? value.length : String(value);
          } catch (error) {
            return error instanceof window.TabringError ? error.code : String(error);
          }
        }),
      ),
    keys,
  );
}

/** Bytes of one value: large enough that a few fill the disk, small enough to cross at once. */
const VALUE_BYTES = 400_000;
const QUOTA_BYTES = 6_000_000;
const VALUES_MAX = 60;

/** Stores values until one is refused. Returns the keys of those that were not, and the refusal. */
async function fillDisk(tab: Tab, name = 'value'): Promise<{ keys: string[]; code: string }> {
  const keys: string[] = [];
  for (let i = 0; i < VALUES_MAX; i++) {
    const code = await putCode(tab, `${name} ${i}`, VALUE_BYTES);
    if (code !== 'done') return { keys, code };
    keys.push(`${name} ${i}`);
  }
  throw new Error('the disk does not become full');
}

describe('a full disk', () => {
  for (const tabCount of [1, 2]) {
    (tabCount === 1 ? it : long(it))(
      `refuses a write with store-full, keeps all before it, and takes more once there is room (${tabCount} tabs)`,
      () =>
        withBrowser({ profile: true }, async (browser, lab) => {
          const setQuota = await quotaOf(lab, browser);
          await setQuota(QUOTA_BYTES);
          const tabs = await openRing(browser, tabCount);
          await untilPerfect(tabs);
          const { keys, code } = await fillDisk(tabs[0]!);
          assert.ok(keys.length > 0, 'some fit');
          // A tab that holds no replica of the key only knows that the others did not confirm.
          const refused = tabCount === 1 ? /^store-full$/ : /^(store-full|outcome-unknown)$/;
          assert.match(code, refused);
          // After a refusal a store frees what it can, which may be room for another value.
          await setQuota(QUOTA_BYTES / 2);
          const more = await fillDisk(tabs.at(-1)!, 'another');
          assert.match(more.code, refused);
          keys.push(...more.keys);
          // Every one that was confirmed, from every tab, while there is no room.
          for (const tab of tabs) {
            const found = await lengths(tab, keys);
            assert.deepEqual(found, Array(keys.length).fill(VALUE_BYTES), tab.name);
          }
          const problems = await Promise.all(tabs.map(tab => tab.evaluate(() => window.problems)));
          assert.ok(problems.flat().includes('store-full'), 'somebody is told of it');

          await setQuota();
          for (const tab of tabs) {
            assert.equal(await putCode(tab, `after ${tab.name}`, VALUE_BYTES), 'done');
          }
          keys.push(...tabs.map(tab => `after ${tab.name}`));
          await untilPerfect(tabs);

          // On disk, not only in memory.
          await Promise.all(tabs.map(tab => tab.kill()));
          const again = await openPeer(browser);
          const found = await lengths(again, keys);
          assert.deepEqual(found, Array(keys.length).fill(VALUE_BYTES));
        }),
    );
  }

  // `runtime/store/indexeddb-store.page` opens a store that finds no room.
  long(it)('that belongs to a new tab makes its joining end with store-full', () =>
    withBrowser({ profile: true }, async (browser, lab) => {
      const setQuota = await quotaOf(lab, browser);
      const tab = await browser.openTab(ringPath({ wait: '' }));
      await setQuota(1);
      const code = await tab.evaluate(() =>
        window.Tabring.join({ network: 'test' }).then(
          () => 'it joined',
          (error: unknown) => (error instanceof window.TabringError ? error.code : String(error)),
        ),
      );
      assert.equal(code, 'store-full');
      await setQuota();
      await openRing(browser, 1);
    }),
  );
});

describe('IndexedDB that is refused', () => {
  // `api/tabring.page` joins where IndexedDB is refused.
  long(it)('makes joining end with store-failed, and a ring in memory works all the same', () =>
    withBrowser({}, async browser => {
      await browser.context.addInitScript(() => {
        IDBFactory.prototype.open = () => {
          throw new DOMException('The user has denied it.', 'SecurityError');
        };
      });
      const refused = await browser.openTab(ringPath());
      const code = await refused.waitFor(() => window.joinError);
      assert.equal(code, 'store-failed');
      const tabs = await openRing(browser, 2, { store: 'memory' });
      await untilPerfect(tabs);
      await put(tabs[0]!, 'greeting', 'hello');
      assert.equal(await get(tabs[1]!, 'greeting'), 'hello');
    }),
  );
});

/** A sum of counters over tabs. */
async function counted(tabs: readonly Tab[], names: readonly string[]): Promise<number> {
  const counts = await Promise.all(
    tabs.map(tab => tab.evaluate(() => window.ring?.snapshot().counters ?? {})),
  );
  return counts.reduce(
    (sum, ofTab) => names.reduce((all, name) => all + (ofTab[name] ?? 0), sum),
    0,
  );
}

async function untilCounted(tabs: readonly Tab[], names: readonly string[], atLeast: number) {
  const read = (): Promise<number> => counted(tabs, names);
  const count = await untilTrue(read, now => now >= atLeast, 20_000);
  assert.ok(count >= atLeast, `${names.join()}: ${count}, not ${atLeast}`);
}

describe('a stranger that opens a link to a tab of the ring', () => {
  it('as a peer, and floods it with garbage, does no harm, and is counted', () =>
    withRing(isLong ? 3 : 2, {}, async (tabs, browser) => {
      await put(tabs[0]!, 'before', 'here');
      const stranger = await browser.openTab(STRANGER);
      const link = await stranger.evaluate(() => window.stranger.connect('test'));
      await stranger.evaluate(one => window.stranger.hello(one), link);
      await stranger.waitFor(one => window.stranger.look(one).heard.length > 1, { arg: link });

      const sent = await stranger.evaluate(
        one => window.stranger.flood(one, { seed: 1, rounds: 20 }),
        link,
      );
      const frames = await stranger.evaluate(
        one => window.stranger.floodFrames(one, { seed: 2, count: 400 }),
        link,
      );
      assert.ok(sent > 200, `${sent} messages of garbage`);
      // While it goes on: the ring answers.
      const storing = put(tabs[1]!, 'meanwhile', 'stored');
      // Some of it may be what a later release says.
      await untilCounted(tabs, ['message.malformed', 'message.unknown'], sent);
      await untilCounted(tabs, ['link.malformed'], frames);
      await storing;
      await untilPerfect(tabs);
      for (const tab of tabs) {
        assert.equal(await get(tab, 'before'), 'here');
        assert.equal(await get(tab, 'meanwhile'), 'stored');
      }
    }));

  const strange: readonly (readonly [string, Readonly<Record<string, string | number>>])[] = [
    ['of another network', { network: 'another' }],
    ['of another protocol', { protocol: 4, oldest: 3 }],
    ['without a name', { peer: '' }],
    ['in no run', { incarnation: -1 }],
  ];
  long(it)('and says hello as somebody who has no business there, or never, is hung up on', () =>
    withRing(2, {}, async (tabs, browser) => {
      const stranger = await browser.openTab(STRANGER);
      const mute = await stranger.evaluate(() => window.stranger.connect('test'));
      for (const [name, changes] of strange) {
        const link = await stranger.evaluate(() => window.stranger.connect('test'));
        await stranger.evaluate(([one, other]) => window.stranger.hello(one, other), [
          link,
          changes,
        ] as const);
        await stranger.waitFor(one => window.stranger.look(one).end, {
          arg: link,
          what: `${name}: is hung up on`,
          timeoutMs: 4_000, // Before it would be for saying nothing.
        });
        const { heard } = await stranger.evaluate(one => window.stranger.look(one), link);
        assert.ok(heard.length <= 1, `${name}: hears nothing but a hello`);
      }
      await stranger.waitFor(one => window.stranger.look(one).end, { arg: mute });
      await untilCounted(tabs, ['link.stranger'], 1 + strange.length);
      await untilPerfect(tabs);
      await put(tabs[0]!, 'greeting', 'hello');
      assert.equal(await get(tabs[1]!, 'greeting'), 'hello');
    }),
  );

  it('and says hello as a tab of the ring is no danger to it', () =>
    withRing(isLong ? 3 : 2, {}, async (tabs, browser) => {
      const stranger = await browser.openTab(STRANGER);
      const ids = await idsOf(tabs);
      for (const peer of ids) {
        const link = await stranger.evaluate(() => window.stranger.connect('test'));
        // A run that is over: the link to the present one must stay.
        await stranger.evaluate(
          ([one, name]) => window.stranger.hello(one, { peer: name, incarnation: 0 }),
          [link, peer] as const,
        );
        await stranger.waitFor(one => window.stranger.look(one).end, { arg: link });
      }
      await untilPerfect(tabs);
      await put(tabs[0]!, 'greeting', 'hello');
      for (const tab of tabs) assert.equal(await get(tab, 'greeting'), 'hello');
    }));
});
