import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type * as clients from '../../../../src/services/access/client/index.ts';
import type * as gateways from '../../../../src/services/access/gateway/index.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { get, put, untilCells } from '../rings.ts';
import { openAlbum, type Album } from '../../releases/album.ts';
import { openHome, type Home } from '../../releases/home.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { startReleasedSignaling, type ReleasedServer } from '../../releases/signaling.ts';

/* Goal: pages and servers of a release work with today's. Each tab has a context of its own, as a device has. */

const RELEASED = `${OLD}?wait`;
const TODAY = '/test/system/tabs/pages/as-released.html';
const SECRET = 'a made-up secret for a test';

/** Half of 1,024 slots with four replicas each. */
const HALF_OF_CELLS = 2_048;
const ADDITION_COUNT = 5;

type Network = { network: string; signaling: string; secret: string };
type Note = { id: string };

declare const home: Home;
declare const album: Album;

async function join(network: Network): Promise<void> {
  window.ring = await window.Tabring.join(network);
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
  const gateway = await serve(window.ring!, {
    rules: [allow(notes, { read: 'reader', insert: 'writer' })],
  });
  const { address } = await gateway.create();
  return { address, invitation: await gateway.invite({ level: 'writer' }) };
}

async function useNotes(given: Omit<Network, 'secret'> & Awaited<ReturnType<typeof serveNotes>>) {
  const { invitation, ...options } = given;
  const client = await (window as unknown as { client: typeof clients }).client.connect(options);
  await client.accept(invitation);
  const notes = window.collections.collection<Note>(client, 'notes');
  await notes.insert({ id: 'of the client' });
  return {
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

function testWith(release: ReleasedServer): void {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start({ ...NO_GRACE, pages: { [OLD]: releasedPage(release) } });
    browser = await lab.launch();
  });
  after(() => lab.close());

  const load = async (path: string): Promise<Tab> =>
    browser.openTab(path, await browser.newContext());

  async function shareRing(signaling: string, paths: readonly [string, string]): Promise<void> {
    const tabs = [await load(paths[0]), await load(paths[1])] as const;
    const [founder, joiner] = tabs;
    const network = { network: 'ring', signaling, secret: SECRET };
    await founder.evaluate(join, network);
    await put(founder, 'greeting', 'from the founder');
    await joiner.evaluate(join, network);
    // From here on, a commit needs the votes of both releases.
    for (const tab of tabs) await untilCells(tab, HALF_OF_CELLS);
    assert.equal(await get(joiner, 'greeting'), 'from the founder');
    await Promise.all(tabs.map(tab => tab.evaluate(add, ADDITION_COUNT)));
    for (const tab of tabs) assert.equal(await get(tab, 'count'), 2 * ADDITION_COUNT);
    await Promise.all(tabs.map(tab => tab.close()));
  }

  it('share a ring and write, through today’s server', () =>
    shareRing(lab.signaling.url, [RELEASED, TODAY]));

  it('share a ring and write, through the server of that release', async t => {
    const server = await startReleasedSignaling(release, { args: NO_GRACE.signaling });
    t.after(() => server.stop());
    await shareRing(server.url, [TODAY, RELEASED]);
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
    await founder.close();
    await joiner.evaluate(contribute, 'c');
    await joiner.close();
    const later = await open(paths[0]);
    await assertHas(later, 'a', 'b', 'c');
    await later.close();
  }

  // `68aefb55-vault.test.ts` has the vault of that release, which had neither files nor Yjs.
  if (release !== '68aefb55') {
    it('share a vault with photos and a text, at today’s server', () =>
      shareVault(lab.signaling.url, [RELEASED, TODAY]));

    it('share a vault with photos and a text, at the server of that release', async t => {
      const args = [...NO_GRACE.signaling, '--vaults', temporaryFolder()];
      const server = await startReleasedSignaling(release, { args });
      t.after(() => server.stop());
      await shareVault(server.url, [TODAY, RELEASED]);
    });
  }

  for (const [title, gatewayPath, clientPath] of [
    ['its client works with today’s gateway', TODAY, RELEASED],
    ['today’s client works with its gateway', RELEASED, TODAY],
  ] as const) {
    it(title, async () => {
      const [gateway, client] = [await load(gatewayPath), await load(clientPath)];
      const network = { network: title, signaling: lab.signaling.url };
      await gateway.evaluate(join, { ...network, secret: SECRET });
      const served = await gateway.evaluate(serveNotes);
      assert.deepEqual(await client.evaluate(useNotes, { ...network, ...served }), {
        ids: ['of the client', 'of the gateway'],
        deletion: 'denied',
      });
      await Promise.all([client.close(), gateway.close()]);
    });
  }
}

describe('release 944252e0 and today’s', () => testWith('944252e0'));

long(describe)('release d788d354 and today’s', () => testWith('d788d354'));

long(describe)('release 68aefb55 and today’s', () => testWith('68aefb55'));
