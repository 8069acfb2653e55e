import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import { startSignalingProcess } from '../../../../scripts/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { ALBUM_WITH_PENDING, type Album } from '../../releases/album.ts';
import { follow, type Bulletin, type Links } from '../../releases/bulletin.ts';
import {
  CHRONICLE_COMMITTED,
  CHRONICLE_WITH_PENDING,
  type Chronicle,
} from '../../releases/chronicle.ts';
import { FIRST_SECRET, WITH_PENDING, type Home } from '../../releases/home.ts';
import { KeptHome } from '../../releases/kept-home.ts';
import {
  linksOf,
  restoreBrowser,
  restoreDatabase,
  restoreFolder,
  secretOf,
  type StoredRelease,
} from '../../releases/stored.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';

/*
 * Goal: a vault and a browser's stores that a release has written open whole. Method: today's server starts on the kept
 * folder or database. Today's page opens it on a new device, and in a browser with the kept stores.
 */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const home: Home;
declare const album: Album;
declare const chronicle: Chronicle;
declare const bulletin: Bulletin;
declare const shown: { seats: number }[] | undefined;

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

/** Opens each kept link on a new device. Resolves to that reader's tab, which follows the link that works. */
async function assertLinks(
  browser: TabBrowser,
  signaling: string,
  links: Links,
  events: object[],
): Promise<Tab> {
  const reader = await browser.openTab(TODAY, await browser.newContext());
  const read = (secret: string): Promise<unknown> => reader.evaluate(follow, { signaling, secret });

  assert.equal(await read(links.withdrawn), 'withdrawn');
  assert.equal(await read(links.former), 'secret-changed');
  assert.deepEqual(await read(links.open), events);
  return reader;
}

/** A member gets the kept link again, and another one in place of the withdrawn one. */
async function assertMemberLinks(tab: Tab, links: Links): Promise<void> {
  assert.equal(await tab.evaluate(() => bulletin.forAll.link()), links.open);
  assert.notEqual(await tab.evaluate(() => bulletin.forSponsors.link()), links.withdrawn);
}

async function assertRevertsImport(tab: Tab): Promise<void> {
  const guestCount = await tab.evaluate(async () => {
    await bulletin.history.revert((await bulletin.importEntry()).id);
    return bulletin.guests.where({}).count();
  });
  assert.equal(guestCount, 0);
}

function assertOpensWhole(release: StoredRelease, vaults: string): Promise<void> {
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
      const { url: signaling } = server;
      const links = kept.hasBulletin ? linksOf(release) : undefined;
      const published = CHRONICLE_COMMITTED.events;
      // No member has been here yet, so these rows are the ones that the release has published.
      if (links) await (await assertLinks(browser, signaling, links, published)).close();

      const newcomer = await open(await browser.newContext());
      assert.deepEqual(await kept.read(newcomer), kept.committed);
      await newcomer.close();
      if (secretOf(release) !== FIRST_SECRET) {
        await assert.rejects(open(await browser.newContext(), FIRST_SECRET), /has been changed/);
      }

      // Without the server, all that the browser shows comes from its own stores.
      await server.stop();
      const device = await restoreBrowser(release, browser, signaling);
      const away = await open(device);
      await assertLocal(away, kept);
      if (links) {
        assert.deepEqual(await away.evaluate(follow, { signaling, secret: links.open }), published);
      }
      await away.close();

      server = await startSignalingProcess({ ...command, port: server.port });
      const reader = links && (await assertLinks(browser, signaling, links, published));
      const back = await open(device);
      const outbox = await back.evaluate(async () => {
        await home.outbox.flush();
        const { pending, rejected } = home.outbox.state;
        return { pending, rejected };
      });
      assert.deepEqual(outbox, { pending: [], rejected: [] });
      assert.deepEqual(await kept.read(back), kept.withPending);
      if (reader) {
        await reader.waitFor(seats => shown?.[0]?.seats === seats, {
          arg: CHRONICLE_WITH_PENDING.events[0]!.seats,
        });
      }
      await back.close();

      const last = await open(await browser.newContext());
      assert.deepEqual(await kept.read(last), kept.withPending);
      if (links) {
        await assertMemberLinks(last, links);
        await assertLinks(browser, signaling, links, CHRONICLE_WITH_PENDING.events);
      }
      if (kept.hasChronicle) await assertReverts(last);
      if (links) await assertRevertsImport(last);
    } finally {
      await server.stop();
    }
  });
}

describe('a vault and a browser open whole, and the pending edits commit once', () => {
  for (const release of ['68aefb55', 'd788d354', '944252e0', '20463286'] as const) {
    // The next release's folder has the same layout, and this release's database has the same log.
    const test = release === '944252e0' ? long(it) : it;

    test(`with a folder of release ${release}`, () => {
      const folder = temporaryFolder();
      restoreFolder(release, folder);
      return assertOpensWhole(release, folder);
    });
  }

  for (const release of ['d788d354', '944252e0', '20463286'] as const) {
    // The previous release's database has the same tables, and this release's folder has the same log.
    const test = release === '20463286' ? long(it) : it;

    test(`with a database of release ${release}`, { skip: postgresSkipReason }, async t => {
      const postgres = await Postgres.start();
      t.after(() => postgres.stop());
      await restoreDatabase(release, postgres.url);
      await assertOpensWhole(release, postgres.url);
    });
  }
});
