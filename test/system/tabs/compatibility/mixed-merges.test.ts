import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { NO_GRACE, type Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { untilShare } from '../rings.ts';

/*
 * Goal: a tab of the last release and today's merge by their changes, whichever of them has continued. Method: Ann takes
 * Bob's replicas over when he vanishes, and edits. He later continues without her, and edits too.
 */

const RELEASED = `${OLD}?wait`;
const TODAY = '/test/system/tabs/pages/collections.html';

/** Networks look for each other at intervals, so a reunion takes up to half a minute. */
const REUNION_MS = 60_000;

type Card = { id: string; title: string; list: string };

declare const cards: Collection<Card>;

async function open(signaling: string): Promise<void> {
  const ring = await window.Tabring.join({
    network: 'test',
    signaling,
    role: 'member',
    mayContinue: true,
  });
  Object.assign(window, {
    ring,
    problems: [],
    cards: window.collections.collection(ring, 'cards'),
  });
  ring.on('problem', ({ error }) => window.problems.push(error.code));
}

async function fill(): Promise<void> {
  for (const id of ['shared', 'gone']) await cards.insert({ id, title: 'old', list: 'old' });
  for (const key of ['both', 'gone']) await window.ring!.put(key, 'old');
}

async function editAsAnn(): Promise<void> {
  await cards.update('shared', { title: 'of Ann' });
  await window.ring!.put('both', 'of Ann');
}

async function continueAsBob(): Promise<void> {
  const ring = window.ring!;
  await ring.continueWithout();

  await cards.update('shared', { list: 'of Bob' });
  await cards.delete('gone');
  await ring.put('both', 'of Bob');
  await ring.put('new', 'of Bob');
  await ring.delete('gone');
}

async function read() {
  const ring = window.ring!;
  await cards.conflicts(); // Resolves when the collection has applied the merged rows.

  return {
    rows: await cards.where({}).all(),
    values: await Promise.all(['both', 'new', 'gone'].map(key => ring.get(key))),
    conflicts: (await ring.conflicts()).map(({ key, kept, other }) => ({ key, kept, other })),
    isRetired: window.problems.includes('store-retired'),
  };
}

// `merges/previous-release.sim.test.ts` has both directions.
long(describe)('a continuation merges', { concurrency: 2 }, () => {
  for (const [title, annsPath, bobsPath] of [
    ['from today’s tab into one of the last release', RELEASED, TODAY],
    ['from a tab of the last release into today’s', TODAY, RELEASED],
  ] as const) {
    it(title, () =>
      withRelease('20463286', NO_GRACE, async (browser, lab) => {
        const [anns, bobs] = [await browser.newContext(), await browser.newContext()];
        const start = async (device: BrowserContext): Promise<Tab> => {
          const tab = await browser.openTab(device === anns ? annsPath : bobsPath, device);
          await tab.evaluate(open, lab.signaling.url);
          return tab;
        };

        let ann = await start(anns);
        await ann.evaluate(fill);
        let bob = await start(bobs);
        for (const tab of [ann, bob]) await untilShare(tab, 1 / 2);

        await bob.kill();
        await untilShare(ann, 1);
        await ann.evaluate(editAsAnn);
        await ann.kill();

        bob = await start(bobs);
        await bob.waitFor(() => window.ring!.missing?.canContinue);
        await bob.evaluate(continueAsBob);

        ann = await start(anns);
        await bob.waitFor(() => !window.ring!.lineage.isContinuation, {
          what: 'the merge',
          timeoutMs: REUNION_MS,
        });
        for (const tab of [ann, bob]) {
          assert.deepEqual(await tab.evaluate(read), {
            rows: [{ id: 'shared', title: 'of Ann', list: 'of Bob' }],
            values: ['of Ann', 'of Bob', undefined],
            conflicts: [{ key: 'both', kept: 'of Ann', other: 'of Bob' }],
            isRetired: false,
          });
        }
      }),
    );
  }
});
