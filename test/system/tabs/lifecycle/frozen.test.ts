import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { addPhoto, openAlbum } from '../albums.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import { withServer } from '../rings.ts';

/* Chromium holds back a frozen page's timers and the events of IndexedDB, but still delivers its broadcast messages. */

async function freeze(back: Tab, front: Tab): Promise<void> {
  await back.evaluate(() =>
    document.addEventListener('freeze', () => localStorage.setItem('frozen', 'yes')),
  );
  await back.freeze();
  await front.waitFor(() => localStorage.getItem('frozen'));
}

/** Adds a note and a photo. The wait ends before Chromium would abort a transaction of the frozen tab. */
async function addBesideFrozen(front: Tab): Promise<void> {
  await front.evaluate(() => {
    const { add, outbox } = window.album;
    void add('note')
      .then(() => add('photo', { hasPhoto: true }))
      .then(() => outbox.flush())
      .then(() => (document.title = 'sent'));
  });
  await front.waitFor(() => document.title === 'sent', {
    timeoutMs: 40_000,
    state: () => window.album.outbox.state,
  });
}

async function untilServing(front: Tab): Promise<void> {
  await front.waitFor(
    async () => {
      const { held = [] } = await navigator.locks.query();
      const holderOf = (end: string) => held.find(({ name }) => name?.endsWith(end))?.clientId;
      return holderOf('/serve') === holderOf(`/${window.album.ring.id}`);
    },
    { what: 'the visible tab serves the files', timeoutMs: 40_000 },
  );
}

async function untilListed(tab: Tab, count: number): Promise<void> {
  await tab.waitFor(wanted => window.album.source.state.rows.length === wanted, {
    arg: count,
    timeoutMs: 40_000,
  });
}

/** The committed entries, each with the beginning of its photo. */
function readAll(tab: Tab): Promise<string[]> {
  return tab.evaluate(async () => {
    const { ring, entries, outbox } = window.album;
    await outbox.flush();

    const lines: string[] = [];
    for (const { id, photo } of await ring.transaction(tx => entries.in(tx).where({}).all())) {
      const text = photo && (await (await entries.file(id, 'photo')).text());
      lines.push(text ? `${id}: ${text.replaceAll('.', '')}` : id);
    }
    return lines;
  });
}

describe('a frozen tab with an offline collection and files', { concurrency: 2 }, () => {
  // The next test checks the same, with a vault and at a worse moment.
  long(it)('lets the visible tab save, send and serve, and catches up when it resumes', () =>
    withBrowser({ lifecycle: true }, async browser => {
      const back = await openAlbum(browser);
      await addPhoto(back, 'first');
      const front = await openAlbum(browser);
      await freeze(back, front);

      await addBesideFrozen(front);
      await untilServing(front);

      await back.resume();
      await untilListed(back, 3);
      assert.deepEqual(await readAll(back), ['first: first', 'note', 'photo: photo']);
    }),
  );

  it('gives way in the middle of an upload and of a write, and finishes both later', () => {
    const signaling = [...NO_GRACE.signaling, '--vaults', temporaryFolder()];
    return withBrowser({ lifecycle: true, signaling }, async (browser, lab) => {
      const back = await openAlbum(browser, withServer(lab));
      await back.evaluate(async () => {
        // No piece of a photo gets through until the tab is frozen.
        // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
        const { send } = WebSocket.prototype;
        document.addEventListener('freeze', () => (WebSocket.prototype.send = send));
        await new Promise<void>((stalled, failed) => {
          WebSocket.prototype.send = function (data) {
            if ((data as Uint8Array).byteLength > 100_000) stalled();
            else send.call(this, data);
          };
          window.album.add('first', { hasPhoto: true }).catch(failed);
        });
      });
      const front = await openAlbum(browser, withServer(lab));

      await back.evaluate(async () => {
        // The next write of the outbox stays open until it is aborted.
        // oxlint-disable-next-line typescript/unbound-method -- It is applied to its object.
        const { put } = IDBObjectStore.prototype;
        await new Promise<void>((begun, failed) => {
          IDBObjectStore.prototype.put = function (...args) {
            if (this.transaction.db.name.endsWith('-offline')) {
              IDBObjectStore.prototype.put = put;
              const keepOpen = (): void => this.get('').addEventListener('success', keepOpen);
              keepOpen();
              begun();
            }
            return put.apply(this, args);
          };
          window.album.add('last').then(() => (document.title = 'saved'), failed);
        });
      });
      await freeze(back, front);

      await addBesideFrozen(front);
      await untilServing(front);
      assert.deepEqual(await readAll(front), ['first: first', 'note', 'photo: photo']);

      await back.resume();
      await back.waitFor(() => document.title === 'saved', { timeoutMs: 40_000 });
      await untilListed(back, 4);
      assert.deepEqual(await readAll(back), ['first: first', 'last', 'note', 'photo: photo']);
      assert.deepEqual(await back.evaluate(() => window.album.outbox.state.rejected), []);
    });
  });
});
