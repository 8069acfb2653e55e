import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { within } from '../../../../scripts/lab/processes.ts';
import type { JoinOptions } from '../../../../src/index.ts';
import { parseTabFrame } from '../../../../src/runtime/vault/frames.ts';
import { RANK_ON_RING } from '../../../../src/runtime/vault/runner-rank.ts';
import type * as clients from '../../../../src/services/access/client/index.ts';
import type * as gateways from '../../../../src/services/access/gateway/index.ts';
import type { Attachment, Collection } from '../../../../src/services/collections/index.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { get, idsOf, put, untilShare } from '../rings.ts';
import { openAlbum, type Album } from '../../releases/album.ts';
import { openHome, type Home } from '../../releases/home.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { startReleasedSignaling } from '../../releases/signaling.ts';

/* Goal: pages and servers of the last release work with today's. Each tab has a context of its own, as a device has. */

const RELEASED = `${OLD}?wait`;
const TODAY = '/test/system/tabs/pages/as-released.html';
const SECRET = 'a made-up secret for a test';

const ADDITION_COUNT = 5;

/** A transaction of more than 256 items is large. */
const LARGE_COUNT = 300;

const RENEWAL_TIMEOUT_MS = 30_000;

type Network = { network: string; signaling: string; secret: string };
type Note = { id: string };
type Bill = { id: string; home: string; file: Attachment };

declare const home: Home;
declare const album: Album;
declare const bills: Collection<Bill>;

async function join(options: JoinOptions): Promise<void> {
  window.ring = await window.Tabring.join(options);
  window.problems = [];
  window.ring.on('problem', ({ error }) => window.problems.push(error.code));
}

/** Writes a batch of rows, a large transaction of keys, and a member of a set. */
async function writeBulk({ name, count }: { name: string; count: number }): Promise<void> {
  const ring = window.ring!;
  const entries = Array.from({ length: count }, (_, at) => [`${name} ${at}`, at] as const);

  await ring.transaction(tx => tx.partition(name).insertAll(entries));
  await ring.transaction(tx => entries.forEach(([key, value]) => tx.put(key, value)));
  await ring.set('names').add(name);
}

async function readBulk({ name, count }: { name: string; count: number }) {
  const ring = window.ring!;
  const values = await Promise.all(
    Array.from({ length: count }, (_, at) => ring.get(`${name} ${at}`)),
  );

  return {
    rowCount: (await ring.partition(name).size()).rows,
    keyCount: values.filter((value, at) => value === at).length,
    names: (await ring.set<string>('names').values()).sort(),
  };
}

/** The vault's runner, unless it is unknown or still this one. */
function otherRunner(former: string): string | null {
  const runner = window.ring!.snapshot().vault?.runner ?? null;
  return runner === former ? null : runner;
}

/**
 * Resolves when the tab has told the server that it is on a ring. It does so with its next renewal after the join, and
 * until then it ranks below every tab that has.
 */
function rankedOnRing({ page }: Tab): Promise<void> {
  return new Promise(resolve => {
    page.on('websocket', socket => {
      socket.on('framesent', ({ payload }) => {
        const frame = typeof payload === 'string' ? null : parseTabFrame(payload);
        if (frame?.type === 'renew' && frame.rank & RANK_ON_RING) resolve();
      });
    });
  });
}

async function add(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await window.ring!.transaction(async tx => {
      tx.put('count', 1 + ((await tx.get<number>('count')) ?? 0));
    });
  }
}

async function serveNotes() {
  const { allow, serve } = (window as unknown as { gateway: typeof gateways }).gateway;
  const notes = window.collections.collection<Note>(window.ring!, 'notes');
  await notes.insert({ id: 'of the gateway' });
  const bills = window.collections.collection<Bill>(window.ring!, 'bills', {
    indexes: { byHome: ['home'] },
    files: ['file'],
  });
  Object.assign(window, { bills });

  const gateway = await serve(window.ring!, {
    rules: [
      allow(notes, { read: 'reader', insert: 'writer' }),
      allow(bills, { group: 'home', read: 'reader', insert: 'writer' }),
    ],
    groups: { create: 'reader' },
    fileBytes: 1_000_000,
  });
  const { address } = await gateway.create();
  return { address, invitation: await gateway.invite({ level: 'writer' }) };
}

async function useNotes(given: Omit<Network, 'secret'> & Awaited<ReturnType<typeof serveNotes>>) {
  const { invitation, ...options } = given;
  const client = await (window as unknown as { client: typeof clients }).client.connect(options);
  await client.accept(invitation);
  const notes = window.collections.collection<Note>(client, 'notes');
  const seen = Promise.withResolvers<number>();
  notes.where({}).observe(rows => rows.length > 1 && seen.resolve(rows.length));
  await notes.insert({ id: 'of the client' });

  // A client asks for each of these only if the gateway has named that feature.
  const { id: home } = await client.groups.create({ label: 'Flat' });
  const bills = window.collections.collection<Bill>(client, 'bills', {
    indexes: { byHome: ['home'] },
    files: ['file'],
    offline: true,
  });
  const text = 'a line of the bill\n'.repeat(20_000);
  await bills.insert({ id: 'rent', home, file: await client.files.add(new Blob([text])) });
  const outbox = window.collections.outbox(client);
  await outbox.flush();

  return {
    observedCount: await seen.promise,
    rejectedCount: outbox.state.rejected.length,
    ids: (await notes.where({}).all()).map(({ id }) => id).sort(),
    deletion: await notes.delete('of the gateway').catch((error: { code: string }) => error.code),
  };
}

/** Adds a photo and a word, both with this name. */
async function contribute(name: string): Promise<void> {
  await album.add(name, 3_000);
  await album.type(() => album.text.insert(album.text.length, name));
  await home.outbox.flush();
}

describe('the last release and today’s', () => {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start({ ...NO_GRACE, pages: { [OLD]: releasedPage('20463286') } });
    browser = await lab.launch();
  });
  after(() => lab.close());

  const load = async (path: string): Promise<Tab> =>
    browser.openTab(path, await browser.newContext());

  /** Resolves to the codes of the problems that each tab has reported. */
  async function shareRing(signaling: string, paths: readonly [string, string]) {
    const tabs = [await load(paths[0]), await load(paths[1])] as const;
    const [founder, joiner] = tabs;
    const network = { network: 'ring', signaling, secret: SECRET };
    await founder.evaluate(join, network);
    await put(founder, 'greeting', 'from the founder');
    await joiner.evaluate(join, network);
    // From here on, a commit needs the votes of both releases.
    for (const tab of tabs) await untilShare(tab, 1 / 2);
    assert.equal(await get(joiner, 'greeting'), 'from the founder');
    await Promise.all(tabs.map(tab => tab.evaluate(add, ADDITION_COUNT)));
    for (const tab of tabs) assert.equal(await get(tab, 'count'), 2 * ADDITION_COUNT);

    const [ofFounder, ofJoiner] = [
      { name: 'founder', count: LARGE_COUNT },
      { name: 'joiner', count: LARGE_COUNT },
    ];
    await Promise.all([
      founder.evaluate(writeBulk, ofFounder),
      joiner.evaluate(writeBulk, ofJoiner),
    ]);
    const whole = { rowCount: LARGE_COUNT, keyCount: LARGE_COUNT, names: ['founder', 'joiner'] };
    assert.deepEqual(await founder.evaluate(readBulk, ofJoiner), whole);
    assert.deepEqual(await joiner.evaluate(readBulk, ofFounder), whole);

    const problems = await Promise.all(tabs.map(tab => tab.evaluate(() => window.problems)));
    await Promise.all(tabs.map(tab => tab.close()));
    return problems;
  }

  // The next test has the same ring, and the later ones mix the releases at today's server.
  long(it)(
    'share a ring, with batches and large transactions, through today’s server',
    async () => {
      assert.deepEqual(await shareRing(lab.signaling.url, [RELEASED, TODAY]), [[], []]);
    },
  );

  it('share a ring, with batches and large transactions, through the server of that release', async t => {
    const server = await startReleasedSignaling('20463286', { args: NO_GRACE.signaling });
    t.after(() => server.stop());

    // Today's tab asks for the server's upgrade.
    assert.deepEqual(await shareRing(server.url, [TODAY, RELEASED]), [['signaling-invalid'], []]);
  });

  it('wait as new devices at today’s server, until a tab of that release returns with the data', async () => {
    const network = { network: 'seats', signaling: lab.signaling.url, secret: SECRET };
    const context = await browser.newContext();
    const ann = await browser.openTab(RELEASED, context);
    await ann.evaluate(join, network);
    await put(ann, 'seat 7', 'Ann');
    await ann.close();

    const [bob, cy] = [await load(RELEASED), await load(TODAY)];
    const obstacles = [bob, cy].map(tab =>
      tab.evaluate(
        options =>
          new Promise(resolve => {
            const joining = window.Tabring.join({
              ...options,
              onObstacle: ({ code }) => resolve(code),
            });
            void joining.then(ring => resolve((window.ring = ring).status));
          }),
        network,
      ),
    );
    assert.deepEqual(await Promise.all(obstacles), ['always-on-away', 'data-away']);

    const back = await browser.openTab(RELEASED, context);
    await back.evaluate(join, network);
    for (const tab of [bob, cy]) {
      await tab.waitFor(() => window.ring !== undefined);
      assert.equal(await get(tab, 'seat 7'), 'Ann');
    }
    await Promise.all([back, bob, cy].map(tab => tab.close()));
  });

  /** The founder runs the vault, and the joiner takes over. Then a new device of the founder's release is alone. */
  async function shareVault(signaling: string, paths: readonly [string, string]): Promise<void> {
    const open = async (path: string): Promise<Tab> => {
      const tab = await load(path);
      await tab.evaluate(openHome, { signaling, secret: SECRET });
      await tab.evaluate(openAlbum);
      return tab;
    };
    const assertHas = async (tab: Tab, ...ids: string[]): Promise<void> => {
      const text = ids.join('');
      await tab.waitFor(whole => album.text.toJSON() === whole, { arg: text });
      const pictures = ids.map(id => ({ id, title: 'untitled', photo: 3_000 }));
      assert.deepEqual(await tab.evaluate(() => album.read()), { pictures, chapters: [], text });
    };
    const founder = await open(paths[0]);
    const joiner = await open(paths[1]);
    await founder.evaluate(contribute, 'a');
    await assertHas(joiner, 'a');
    await joiner.evaluate(contribute, 'b');
    await assertHas(founder, 'a', 'b');
    // A tab that takes the server for an earlier one has a hint there.
    for (const tab of [founder, joiner]) {
      assert.equal(await tab.evaluate(() => home.ring.snapshot().vault?.cause), null);
    }
    await founder.close();
    await joiner.evaluate(contribute, 'c');
    await joiner.close();
    const later = await open(paths[0]);
    await assertHas(later, 'a', 'b', 'c');
    await later.close();
  }

  // The next test shares the same data, and `vault/previous-release.sim.test.ts` has today's server.
  long(it)('share a vault with photos and a text, at today’s server', () =>
    shareVault(lab.signaling.url, [RELEASED, TODAY]),
  );

  it('share a vault with photos and a text, at the server of that release', async t => {
    const args = [...NO_GRACE.signaling, '--vaults', temporaryFolder()];
    const server = await startReleasedSignaling('20463286', { args });
    t.after(() => server.stop());
    await shareVault(server.url, [TODAY, RELEASED]);
  });

  for (const [title, lastingPath, fleetingPath, test] of [
    [
      'its tab with a disk becomes the vault’s runner before today’s without one',
      RELEASED,
      TODAY,
      long(it),
    ],
    [
      'today’s tab with a disk becomes the vault’s runner before its tab without one',
      TODAY,
      RELEASED,
      it,
    ],
  ] as const) {
    test(title, async () => {
      const open = async (path: string, store: 'memory' | 'indexeddb'): Promise<Tab> => {
        const tab = await load(path);
        const ranked = rankedOnRing(tab);
        await tab.evaluate(join, {
          network: title,
          signaling: lab.signaling.url,
          secret: SECRET,
          vault: true,
          store,
        });
        await within('the rank of a tab on a ring', RENEWAL_TIMEOUT_MS, ranked);
        return tab;
      };
      const first = await open(fleetingPath, 'indexeddb');
      const fleeting = await open(fleetingPath, 'memory');
      const lasting = await open(lastingPath, 'indexeddb');
      const [firstId, , lastingId] = await idsOf([first, fleeting, lasting]);
      await put(lasting, 'greeting', 'before');
      assert.equal(await lasting.waitFor(() => window.ring!.snapshot().vault?.runner), firstId);

      await first.close();
      await put(fleeting, 'greeting', 'after');
      assert.equal(await fleeting.waitFor(otherRunner, { arg: firstId! }), lastingId);
      await Promise.all([fleeting.close(), lasting.close()]);
    });
  }

  // `services/access/previous-release.test.ts` has both directions.
  for (const [title, gatewayPath, clientPath, test] of [
    ['its client works with today’s gateway', TODAY, RELEASED, it],
    ['today’s client works with its gateway', RELEASED, TODAY, long(it)],
  ] as const) {
    test(title, async () => {
      const [gateway, client] = [await load(gatewayPath), await load(clientPath)];
      const network = { network: title, signaling: lab.signaling.url };
      await gateway.evaluate(join, { ...network, secret: SECRET });
      const served = await gateway.evaluate(serveNotes);
      assert.deepEqual(await client.evaluate(useNotes, { ...network, ...served }), {
        observedCount: 2,
        rejectedCount: 0,
        ids: ['of the client', 'of the gateway'],
        deletion: 'denied',
      });
      const size = await gateway.evaluate(async () => (await bills.file('rent', 'file')).size);
      assert.equal(size, 380_000);
      await Promise.all([client.close(), gateway.close()]);
    });
  }
});
