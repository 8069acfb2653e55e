import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { JoinOptions } from '../../../../src/index.ts';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withLab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { untilShare, withServer } from '../rings.ts';

type Row = Record<string, string | number>;

declare global {
  interface Window {
    venue: Record<'events' | 'slots', Collection<Row>>;
  }
}

async function openVenue(options: string): Promise<void> {
  const { collection } = window.collections;
  const ring = (window.ring = await window.Tabring.join(JSON.parse(options) as JoinOptions));
  const validate = (value: unknown) => ({ value: value as Row });
  const types = undefined as { input: Row; output: Row } | undefined;
  const row = { '~standard': { version: 1, vendor: 'test', validate, types } } as const;
  const events = collection(ring, 'events', { row });
  const slots = collection(ring, 'slots', {
    row,
    noOverlap: { slot: { from: 'from', to: 'to' } },
    references: { event: { to: events, onDelete: 'cascade' } },
  });
  window.venue = { events, slots };
}

describe('two real browsers that have worked apart', () => {
  long(it)('keep the children of a kept row, and list a double booking', () =>
    withLab(NO_GRACE, async lab => {
      const options = JSON.stringify({
        network: 'venue',
        role: 'member',
        mayContinue: true,
        ...withServer(lab),
      });
      const browsers = new Map<string, TabBrowser>();
      const arrive = async (who: string): Promise<Tab> => {
        const browser = await lab.launch({ profile: browsers.get(who)?.profile ?? true });
        browsers.set(who, browser);
        const tab = await browser.openTab('/test/system/tabs/pages/collections.html');
        await tab.waitFor(() => 'collections' in window);
        await tab.evaluate(openVenue, options);
        return tab;
      };
      const workAlone = async (who: string, work: () => Promise<unknown>): Promise<void> => {
        const tab = await arrive(who);
        await tab.waitFor(() => window.ring?.missing?.canContinue === true, { timeoutMs: 30_000 });
        await tab.evaluate(() => window.ring?.continueWithout());
        await tab.evaluate(work);
        await browsers.get(who)?.close();
      };

      const first = await arrive('ann');
      await first.evaluate(async () => {
        await window.venue.events.insertAll([{ id: 'fair' }, { id: 'ball' }]);
        await window.venue.slots.insert({ id: 'setup', event: 'fair', from: 1, to: 2 });
      });
      for (const tab of [first, await arrive('bob')]) await untilShare(tab, 1 / 2);
      for (const who of ['bob', 'ann']) await browsers.get(who)?.close();

      await workAlone('ann', async () => {
        await window.venue.events.update('fair', { title: 'Spring fair' });
        await window.venue.slots.insert({ id: 'dinner', event: 'ball', from: 10, to: 14 });
      });
      await workAlone('bob', async () => {
        await window.venue.events.delete('fair');
        await window.venue.slots.insert({ id: 'dance', event: 'ball', from: 12, to: 16 });
      });

      const [ann] = [await arrive('ann'), await arrive('bob')];
      const isMerged = async (): Promise<boolean> => {
        if (window.ring?.lineage.isContinuation) return false;
        return (await window.venue.slots.conflicts().catch(() => [])).length > 0;
      };
      await ann.waitFor(isMerged, { timeoutMs: 60_000 });
      const seen = await ann.evaluate(async () => ({
        listed: (await window.ring!.conflicts()).map(({ code, key }) => code ?? String(key)),
        hasFair: (await window.venue.events.get('fair')) !== undefined,
        hasSetup: (await window.venue.slots.get('setup')) !== undefined,
        deletedWith: (await window.venue.events.conflicts())[0]?.deletedWith,
      }));
      // Both have continued, so either side may have stayed.
      assert.deepEqual(seen.listed.toSorted(), ['fair', 'overlap']);
      assert.equal(seen.hasSetup, seen.hasFair);
      assert.deepEqual(seen.deletedWith, seen.hasFair ? undefined : ['slots']);
    }),
  );
});
