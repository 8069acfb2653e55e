import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import type { Tab } from '../tabs/harness.ts';
import type {} from '../tabs/pages/collections.ts';
import { OLD, withRelease } from './page.ts';

/*
 * Goal: a continuation and a half-finished merge that release 56a692f7 has stored open whole, and reunite. Method: two
 * browsers of that release edit while they are apart, and are closed. Today's pages then open the same stores.
 */

const TODAY = '/test/system/tabs/pages/collections.html';

/** So many keys take a merge several round trips. */
const BULK_COUNT = 200;

/** Networks look for each other at intervals, so a reunion takes up to half a minute. */
const REUNION_MS = 60_000;

type Card = { id: string; list: string };

/** Runs in pages of both releases. */
async function open({ signaling, bulkCount }: { signaling: string; bulkCount: number }) {
  const ring = await window.Tabring.join({ network: 'test', signaling });
  const validate = (value: unknown) => ({ value: value as Card });
  const row = { '~standard': { version: 1, vendor: 'test', validate } } as never;
  const cards = window.collections.collection<Card>(ring, 'cards', {
    row,
    indexes: { list: ['list'] },
  } as never);
  const names = ['ann', 'bob', 'both', 'gone', 'kept', 'new ann', 'new bob'];
  const bulk = Array.from({ length: bulkCount }, (_, at) => `bulk ${at}`);
  const board = {
    ...{ ring, cards, bulk },
    /** Gives each key, and the row of the same name, this value. */
    async write(ids: string[], list: string) {
      for (const id of ids) await Promise.all([ring.put(id, list), cards.put({ id, list })]);
    },
    async read() {
      const values = await Promise.all(names.map(name => ring.get<string>(name)));
      const indexed = ['ann', 'bob', 'old'].map(list => cards.where({ list }).all());
      const text = (rows: Card[]) => rows.map(({ id, list }) => `${id}: ${list}`).sort();
      return {
        keys: names.flatMap((name, at) => (values[at] ? `${name}: ${values[at]}` : [])),
        rows: text(await cards.where({}).all()),
        indexed: text((await Promise.all(indexed)).flat()),
        bulkCount: (await Promise.all(bulk.map(key => ring.get(key)))).filter(Boolean).length,
      };
    },
  };
  Object.assign(window, { board });
  return null as unknown as typeof board;
}

declare const board: Awaited<ReturnType<typeof open>>;

function contents(values: Record<string, string>, bulkCount: number) {
  const lines = Object.entries(values)
    .map(([id, list]) => `${id}: ${list}`)
    .sort();
  return { keys: lines, rows: lines, indexed: lines, bulkCount };
}

const OF_ANN = { ann: 'ann', both: 'ann', 'new ann': 'ann' };
const OF_BOB = { bob: 'bob', both: 'bob', 'new bob': 'bob' };

type Start = (path: string, context: BrowserContext) => Promise<Tab>;

function owns(tab: Tab, cellCount: number): Promise<unknown> {
  return tab.waitFor(
    wanted => {
      const { activeCells, learningCells } = board.ring.snapshot().replicas;
      return activeCells === wanted && learningCells === 0;
    },
    { arg: cellCount, what: `${tab.name} owns ${cellCount} cells` },
  );
}

/** Ann founds the network, and takes Bob's replicas over when he vanishes. He later continues without her. */
async function diverge(
  start: Start,
  [home, away]: readonly [BrowserContext, BrowserContext],
): Promise<void> {
  const ann = await start(`${OLD}?wait`, home);
  await ann.evaluate(() => board.write(['ann', 'bob', 'both', 'gone', 'kept'], 'old'));
  const visitor = await start(`${OLD}?wait`, away);
  for (const tab of [ann, visitor]) await owns(tab, 2_048);
  await visitor.kill();
  await owns(ann, 4_096);
  await ann.evaluate(ids => board.write(ids, 'ann'), Object.keys(OF_ANN));
  await ann.kill();

  const bob = await start(`${OLD}?wait`, away);
  await bob.waitFor(() => board.ring.missing?.canContinue);
  await bob.evaluate(async ids => {
    await board.ring.continueWithout();
    await board.write(ids, 'bob');
    await Promise.all([board.ring.delete('gone'), board.cards.delete('gone')]);
    await Promise.all(board.bulk.map(key => board.ring.put(key, true)));
  }, Object.keys(OF_BOB));
  await bob.kill();
}

/** Runs in Ann's page. It sends nothing once the first bulk key is here, so the merge stops in its middle. */
function stopAnsweringInMerge(): void {
  board.ring.observe(board.bulk.slice(0, 60), changes => {
    if (!changes.some(({ value }) => value)) return;
    RTCDataChannel.prototype.send = () => {};
    Object.assign(window, { hasStopped: true });
  });
}

async function assertReunited(tabs: readonly [Tab, Tab]): Promise<void> {
  const id = await tabs[0].evaluate(() => board.ring.lineage.id);
  await tabs[1].waitFor(wanted => board.ring.lineage.id === wanted, {
    arg: id,
    what: 'the merge',
    timeoutMs: REUNION_MS,
  });
  for (const tab of tabs) {
    // A merge key by key mixes the index entries of both sides. This call ends after the collection has repaired them.
    const rows = await tab.evaluate(async () =>
      (await board.cards.conflicts()).map(({ id }) => id),
    );
    assert.deepEqual(rows, ['both']);
    const found = await tab.evaluate(() => board.read());
    assert.deepEqual(found, contents({ kept: 'old', ...OF_BOB, ...OF_ANN }, BULK_COUNT));
    const conflicts = await tab.evaluate(() => board.ring.conflicts());
    assert.deepEqual(
      conflicts
        .map(({ kind, key, kept, other }) => ({ kind, key, kept, other }))
        .sort((a, b) => a.kind.localeCompare(b.kind)),
      [
        { kind: 'key', key: 'both', kept: 'ann', other: 'bob' },
        {
          kind: 'row',
          key: 'both',
          kept: { id: 'both', list: 'ann' },
          other: { id: 'both', list: 'bob' },
        },
      ],
    );
  }
}

function withTwoBrowsers(
  test: (start: Start, contexts: readonly [BrowserContext, BrowserContext]) => Promise<void>,
): Promise<void> {
  return withRelease('56a692f7', { signaling: ['--grace-ms', '0'] }, async (browser, lab) => {
    const start: Start = async (path, context) => {
      const tab = await browser.openTab(path, context);
      await tab.evaluate(open, { signaling: lab.signaling.url, bulkCount: BULK_COUNT });
      return tab;
    };
    await test(start, [await browser.newContext(), await browser.newContext()]);
  });
}

describe('what release 56a692f7 has stored', { concurrency: 2 }, () => {
  it('a continuation opens whole, and reunites', () =>
    withTwoBrowsers(async (start, [home, away]) => {
      await diverge(start, [home, away]);
      const alone = await start(TODAY, away);
      assert.ok(await alone.evaluate(() => board.ring.lineage.isContinuation));
      assert.deepEqual(
        await alone.evaluate(() => board.read()),
        contents({ ann: 'old', kept: 'old', ...OF_BOB }, BULK_COUNT),
      );
      await alone.evaluate(() => {
        board.ring.on('problem', ({ error }) => Object.assign(window, { [error.code]: true }));
      });
      await assertReunited([await start(TODAY, home), alone]);
      // Without bases, the merge cannot tell that it has delivered every deletion.
      await alone.waitFor(() => 'store-retired' in window, { what: 'the store is retired' });
    }));

  it('a half-finished merge opens whole, and reunites', () =>
    withTwoBrowsers(async (start, [home, away]) => {
      await diverge(start, [home, away]);
      const oldAnn = await start(`${OLD}?wait`, home);
      await oldAnn.evaluate(stopAnsweringInMerge);
      const oldBob = await start(`${OLD}?wait`, away);
      await oldAnn.waitFor(() => 'hasStopped' in window, {
        what: 'the merge begins',
        timeoutMs: REUNION_MS,
      });
      await oldBob.kill();
      const arrivedCount = await oldAnn.evaluate(
        async () =>
          (await Promise.all(board.bulk.map(key => board.ring.get(key)))).filter(Boolean).length,
      );
      assert.ok(arrivedCount > 0 && arrivedCount < BULK_COUNT, `${arrivedCount} keys have arrived`);
      await oldAnn.kill();
      await assertReunited([await start(TODAY, home), await start(TODAY, away)]);
    }));
});
