import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { Frozen } from '../../releases/frozen.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';

/*
 * Goal: a continuation and a half-finished merge that release 0.5.0 has stored open whole, and reunite.
 *
 * Ann had founded the network, and taken Bob's replicas over when he vanished. He later continued without her, deleted
 * `gone`, and added the bulk keys. In the second scene, both were killed when Ann had some of those keys.
 */

const TODAY = '/test/system/tabs/pages/collections.html';

/** So many keys take a merge several round trips. */
const BULK_COUNT = 200;

/** Networks look for each other at intervals, so a reunion takes up to half a minute. */
const REUNION_MS = 60_000;

type Card = { id: string; list: string };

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
    ...{ ring, cards },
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

/** `start` opens today's page with the stores of Ann or Bob. */
function inScene(
  name: string,
  test: (start: (owner: string) => Promise<Tab>) => Promise<void>,
): Promise<void> {
  return withBrowser(NO_GRACE, (browser, lab) => {
    const frozen = new Frozen(`56a692f7/${name}`);
    return test(async owner => {
      const tab = await browser.openTab(TODAY, await frozen.restoreBrowser(browser, owner));
      await tab.evaluate(open, { signaling: lab.signaling.url, bulkCount: BULK_COUNT });
      return tab;
    });
  });
}

describe('what release 0.5.0 has stored', { concurrency: 2 }, () => {
  it('a continuation opens whole, and reunites', () =>
    inScene('continuation', async start => {
      const alone = await start('bob');
      assert.ok(await alone.evaluate(() => board.ring.lineage.isContinuation));
      assert.deepEqual(
        await alone.evaluate(() => board.read()),
        contents({ ann: 'old', kept: 'old', ...OF_BOB }, BULK_COUNT),
      );
      await alone.evaluate(() => {
        board.ring.on('problem', ({ error }) => Object.assign(window, { [error.code]: true }));
      });
      await assertReunited([await start('ann'), alone]);
      // Without bases, the merge cannot tell that it has delivered every deletion.
      await alone.waitFor(() => 'store-retired' in window, { what: 'the store is retired' });
    }));

  // `merges/old-stores.sim.test.ts` finishes such merges.
  long(it)('a half-finished merge opens whole, and reunites', () =>
    inScene('half-merge', async start => {
      await assertReunited([await start('ann'), await start('bob')]);
    }),
  );
});
