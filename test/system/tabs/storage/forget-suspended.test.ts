import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { addPhoto, openAlbum } from '../albums.ts';
import { NO_GRACE, withBrowser, type BrowserOptions, type Tab } from '../harness.ts';
import { ringPath, withServer } from '../rings.ts';
import { suspend } from '../suspend.ts';

interface Scene {
  /** Has the album open, with a photo and a vault. */
  readonly back: Tab;
  /** Has not joined. */
  readonly front: Tab;
  /** Calls `forget` in the front tab. Resolves to the text of its error, or to null. */
  readonly forget: () => Promise<string | null>;
}

function withAlbum(options: BrowserOptions, test: (scene: Scene) => Promise<void>): Promise<void> {
  const signaling = [...NO_GRACE.signaling, '--vaults', temporaryFolder()];
  return withBrowser({ ...options, signaling }, async (browser, lab) => {
    const back = await openAlbum(browser, withServer(lab));
    await addPhoto(back, 'private');
    const network = await back.evaluate(() => window.album.network);
    const front = await browser.openTab(ringPath({ wait: '' }));

    const forget = (): Promise<string | null> =>
      front.evaluate(
        given =>
          window.Tabring.forget(given).then(
            () => null,
            (error: Error & { code: string }) => `${error.code}: ${error.message}`,
          ),
        network,
      );
    await test({ back, front, forget });
  });
}

async function untilNothingIsKept(tab: Tab): Promise<void> {
  const list = async (): Promise<unknown[]> => [
    ...(await indexedDB.databases()).map(({ name }) => name),
    ...Object.keys(localStorage),
  ];
  await tab.waitFor(async () => (await indexedDB.databases()).length + localStorage.length === 0, {
    state: list,
    timeoutMs: 30_000,
  });
  assert.deepEqual(await filesOf(tab), []);
}

/** The names of the files in the folders of the origin's file system. */
function filesOf(tab: Tab): Promise<string[]> {
  return tab.evaluate(async () => {
    const names: string[] = [];
    for await (const folder of (await navigator.storage.getDirectory()).values()) {
      for await (const name of (folder as FileSystemDirectoryHandle).keys()) names.push(name);
    }
    return names;
  });
}

async function untilRowsAreDropped(tab: Tab): Promise<void> {
  const read = () => {
    const { rows, error } = window.album.source.state;
    return { rows, code: error?.code, endedBy: window.album.ring.snapshot().endedBy };
  };
  await tab.waitFor(() => window.album.source.state.error?.code === 'forgotten', { state: read });
  assert.deepEqual(await tab.evaluate(read), { rows: [], code: 'forgotten', endedBy: 'forgotten' });
}

const BLOCKED = /^store-failed: .*another tab .* does not react/;

describe('Tabring.forget beside a tab that does not run', { concurrency: 2 }, () => {
  it('names that tab as the cause, and all data goes when it closes', () =>
    withAlbum({ profile: true }, async ({ back, front, forget }) => {
      await suspend(back);
      const error = await forget();

      // An application leaves its page after a logout.
      await front.page.reload();
      await back.page.close();
      await untilNothingIsKept(front);
      assert.match(String(error), BLOCKED);
    }));

  it('makes that tab drop its rows when it wakes up', () =>
    withAlbum({ profile: true }, async ({ back, front, forget }) => {
      const wake = await suspend(back);
      await forget();

      await wake();
      await untilRowsAreDropped(back);
      await untilNothingIsKept(front);
    }));

  it('removes all files but the one that the tab has open', () =>
    withAlbum({ profile: true }, async ({ back, front, forget }) => {
      await back.evaluate(async () => {
        const root = await navigator.storage.getDirectory();
        const folder = await root.getDirectoryHandle(`${window.album.ring.storagePrefix}files`);
        const file = await folder.getFileHandle('open', { create: true });
        Object.assign(window, { stream: await file.createWritable() });
      });
      await suspend(back);

      assert.match(String(await forget()), /^store-failed/);
      const names = await filesOf(front);
      assert.deepEqual(
        names.filter(name => !name.startsWith('open')),
        [],
      );

      await back.page.close();
      assert.equal(await forget(), null);
      await untilNothingIsKept(front);
    }));

  long(it)('removes all data of a frozen tab, which does not bring any back', () =>
    withAlbum({ lifecycle: true }, async ({ back, front, forget }) => {
      await back.freeze();
      await forget(); // It rejects if the tab was frozen inside a transaction.

      await back.resume();
      await untilRowsAreDropped(back);
      await untilNothingIsKept(front);
    }),
  );
});
