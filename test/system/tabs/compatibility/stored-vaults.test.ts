import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import { startSignalingProcess } from '../../../../scripts/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { ALBUM_WITH_PENDING, type Album } from '../../releases/album.ts';
import { FIRST_SECRET, WITH_PENDING, type Home } from '../../releases/home.ts';
import { KeptHome } from '../../releases/kept-home.ts';
import type { ReleasedServer } from '../../releases/signaling.ts';
import { restoreBrowser, restoreDatabase, restoreFolder, secretOf } from '../../releases/stored.ts';
import { withBrowser, type Tab } from '../harness.ts';

/*
 * Goal: a vault and a browser's stores that a release has written open whole. Method: today's server starts on the kept
 * folder or database. Today's page opens it on a new device, and in a browser with the kept stores.
 */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const home: Home;
declare const album: Album;

async function assertLocal(tab: Tab, { hasAlbum }: KeptHome): Promise<void> {
  if (hasAlbum) {
    const { pictures, text } = ALBUM_WITH_PENDING;
    await tab.waitFor(whole => album.text.toJSON() === whole, {
      arg: text,
      state: () => album.text.toJSON(),
    });
    assert.deepEqual(await tab.evaluate(() => album.readLocal()), pictures);
  }
  const local = await tab.evaluate(async () => ({
    likes: home.likesOf(await home.notes.localRows()),
    // The page merges the diary's two batches at some moment. The text above shows that it has both.
    pending: home.outbox.state.pending
      .map(({ name }) => name)
      .sort()
      .filter((name, at, all) => name !== 'diary.insert' || name !== all[at - 1]),
    merged: await home.ring.get('of ann', { consistency: 'local' }),
  }));
  const ofAlbum = ['diary.insert', 'pictures.insert', 'pictures.update'];
  assert.deepEqual(local, {
    likes: WITH_PENDING.likes,
    pending: ['board.like', ...(hasAlbum ? ofAlbum : [])],
    merged: 'ann',
  });
}

function assertOpensWhole(release: ReleasedServer, vaults: string): Promise<void> {
  return withBrowser({}, async browser => {
    const kept = new KeptHome(release);
    const command = {
      script: await builtSignaling(),
      host: '127.0.0.1',
      args: ['--vaults', vaults],
    };
    let server = await startSignalingProcess({ ...command, port: 0 });
    const open = async (device: BrowserContext, secret = secretOf(release)): Promise<Tab> =>
      kept.open(await browser.openTab(TODAY, device), { signaling: server.url, secret });
    try {
      const newcomer = await open(await browser.newContext());
      assert.deepEqual(await kept.read(newcomer), kept.committed);
      await newcomer.close();
      if (secretOf(release) !== FIRST_SECRET) {
        await assert.rejects(open(await browser.newContext(), FIRST_SECRET), /has been changed/);
      }

      // Without the server, all that the browser shows comes from its own stores.
      await server.stop();
      const device = await restoreBrowser(release, browser);
      const away = await open(device);
      await assertLocal(away, kept);
      await away.close();

      server = await startSignalingProcess({ ...command, port: server.port });
      const back = await open(device);
      const outbox = await back.evaluate(async () => {
        await home.outbox.flush();
        const { pending, rejected } = home.outbox.state;
        return { pending, rejected };
      });
      assert.deepEqual(outbox, { pending: [], rejected: [] });
      assert.deepEqual(await kept.read(back), kept.withPending);
      await back.close();

      assert.deepEqual(await kept.read(await open(await browser.newContext())), kept.withPending);
    } finally {
      await server.stop();
    }
  });
}

describe('a vault and a browser open whole, and the pending edits commit once', () => {
  for (const release of ['68aefb55', 'd788d354'] as const) {
    it(`with a folder of release ${release}`, () => {
      const folder = temporaryFolder();
      restoreFolder(release, folder);
      return assertOpensWhole(release, folder);
    });
  }

  it('with a database of release d788d354', { skip: postgresSkipReason }, async t => {
    const postgres = await Postgres.start();
    t.after(() => postgres.stop());
    await restoreDatabase('d788d354', postgres.url);
    await assertOpensWhole('d788d354', postgres.url);
  });
});
