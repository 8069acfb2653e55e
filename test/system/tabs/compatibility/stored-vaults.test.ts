import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import { startSignalingProcess } from '../../../../scripts/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { ALBUM_WITH_PENDING, type Album } from '../../releases/album.ts';
import type { Chronicle } from '../../releases/chronicle.ts';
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
declare const chronicle: Chronicle;

async function assertLocal(tab: Tab, { hasAlbum, hasChronicle }: KeptHome): Promise<void> {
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
    pending: [
      'board.like',
      ...(hasAlbum ? ofAlbum : []),
      ...(hasChronicle ? ['events.update'] : []),
    ].sort(),
    merged: 'ann',
  });
}

/** Takes back the deletion of the picnic, whose entry the release has stored. */
async function assertReverts(tab: Tab): Promise<void> {
  const signups = await tab.evaluate(async () => {
    const { entries } = await chronicle.history.page();
    await chronicle.history.revert(
      entries.find(({ changes }) => changes[0]?.type === 'delete')!.id,
    );
    return chronicle.signups.where({ event: 'picnic' }).all();
  });
  assert.deepEqual(signups, [{ id: 'ann', event: 'picnic' }]);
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

      const last = await open(await browser.newContext());
      assert.deepEqual(await kept.read(last), kept.withPending);
      if (kept.hasChronicle) await assertReverts(last);
    } finally {
      await server.stop();
    }
  });
}

describe('a vault and a browser open whole, and the pending edits commit once', () => {
  for (const release of ['68aefb55', 'd788d354', '944252e0'] as const) {
    it(`with a folder of release ${release}`, () => {
      const folder = temporaryFolder();
      restoreFolder(release, folder);
      return assertOpensWhole(release, folder);
    });
  }

  for (const release of ['d788d354', '944252e0'] as const) {
    it(`with a database of release ${release}`, { skip: postgresSkipReason }, async t => {
      const postgres = await Postgres.start();
      t.after(() => postgres.stop());
      await restoreDatabase(release, postgres.url);
      await assertOpensWhole(release, postgres.url);
    });
  }
});
