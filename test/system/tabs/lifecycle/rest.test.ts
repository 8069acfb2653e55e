// Goal: real tabs beside a vault rest, hardly wake their pages meanwhile, and work when they are needed again.
// Method: each context is a device without WebRTC, so its links are tunnels. The test counts the alarms of a page's clock.
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import {
  DELETE_WEBRTC,
  NO_GRACE,
  withBrowser,
  type Lab,
  type Tab,
  type TabBrowser,
} from '../harness.ts';
import type {} from '../pages/ring.ts';

declare global {
  interface Window {
    /** How often the clock's worker has woken this page. */
    bellCount: number;
  }
}

const PAGE = '/test/system/tabs/pages/vault.html';

/** A browser is on probation for a minute, and its ring is calm 40 s after its last change. */
const CALM = { timeoutMs: 180_000 };

function countBells(): void {
  window.bellCount = 0;
  window.Worker = class extends Worker {
    constructor(url: string | URL, options?: WorkerOptions) {
      super(url, options);
      this.addEventListener('message', () => (window.bellCount += 1));
    }
  };
}

async function open(browser: TabBrowser, lab: Lab, page = PAGE): Promise<Tab> {
  const device = await browser.newContext();
  await device.addInitScript(DELETE_WEBRTC);
  await device.addInitScript(countBells);
  const tab = await browser.openTab(page, device);

  const options = { network: 'home', secret: 'the secret of this family', vault: true };
  await tab.evaluate(async given => void (window.ring = await window.Tabring.join(given)), {
    ...options,
    role: 'member' as const,
    signaling: lab.signaling.url,
  });
  return tab;
}

function countsOf(tab: Tab): Promise<{ bells: number; wakings: number }> {
  return tab.evaluate(() => ({
    bells: window.bellCount,
    wakings: window.ring!.snapshot().counters['rest.ended'] ?? 0,
  }));
}

/** Waits until the tab's peer has had two more beats. */
async function twoBeats(tab: Tab): Promise<void> {
  const arg = await tab.evaluate(() => window.ring!.snapshot().counters['rest.beats'] ?? 0);
  await tab.waitFor(count => (window.ring!.snapshot().counters['rest.beats'] ?? 0) >= count + 2, {
    ...CALM,
    arg,
  });
}

const untilResting = (tab: Tab) =>
  tab.waitFor(() => Boolean(window.ring!.snapshot().counters['rest.beats']), CALM);

describe('tabs at rest', { concurrency: 2 }, () => {
  it('hardly wake their pages, and write after their runner has crashed', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await open(browser, lab);
      const bob = await open(browser, lab);
      await ann.evaluate(() => window.ring!.put('key', 'of Ann'));
      await Promise.all([ann, bob].map(untilResting));

      const before = await Promise.all([ann, bob].map(countsOf));
      await twoBeats(bob);
      const after = await Promise.all([ann, bob].map(countsOf));
      for (const [at, { bells, wakings }] of after.entries()) {
        // An awake page has more than 200 in that time.
        assert.ok(
          bells - before[at]!.bells < 60,
          `${bells - before[at]!.bells} alarms in two beats`,
        );
        assert.equal(wakings, before[at]!.wakings);
      }

      await ann.kill();
      const write = () =>
        window.ring!.transaction(async tx => {
          const value = `${await tx.get<string>('key')} and Bob`;
          tx.put('key', value);
          return value;
        });
      assert.equal(await bob.evaluate(write), 'of Ann and Bob');
    }));

  // `runtime/vault/rest.sim` has the same story.
  long(it)('wake for a tab of the last release, and both work', () =>
    withRelease('20463286', NO_GRACE, async (browser, lab) => {
      const ann = await open(browser, lab);
      await ann.evaluate(() => window.ring!.put('key', 'of Ann'));
      await untilResting(ann);
      const before = await countsOf(ann);

      const old = await open(browser, lab, `${OLD}?wait=1`);
      assert.equal(await old.evaluate(() => window.ring!.get('key')), 'of Ann');
      await old.evaluate(() => window.ring!.put('key', 'of the older tab'));
      assert.equal(await ann.evaluate(() => window.ring!.get('key')), 'of the older tab');
      assert.equal((await countsOf(ann)).wakings, before.wakings + 1);
    }),
  );
});
