import assert from 'node:assert/strict';
import { it } from 'node:test';
import type * as Yjs from 'yjs';
import type * as Text from '../../../../src/apps/yjs/index.ts';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { NO_GRACE, type Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';

/* Goal: documents and outboxes of the last release open whole, and its tabs type beside today's, also in one browser. */

const [RELEASED, TODAY] = [`${OLD}?wait`, '/test/system/tabs/pages/as-released-text.html'];

declare const yjs: typeof Text;
declare const Y: typeof Yjs;
declare const text: Yjs.Text;

async function openNote(signaling: string): Promise<void> {
  const options = { network: 'club', secret: 'a made-up secret for a test', vault: true };
  window.ring = await window.Tabring.join({ ...options, signaling });
  const { doc } = new yjs.TabringProvider(
    yjs.openDocuments(window.ring, 'notes'),
    'a',
    new Y.Doc(),
  );
  Object.assign(window, { text: doc.getText() });
}

/** Each key is a batch of its own. */
async function typeKeys(keys: string): Promise<void> {
  const box = window.collections.outbox(window.ring!);
  for (const key of keys) {
    const before = box.state.pending.at(-1)?.id;
    text.insert(text.length, key);
    await new Promise<void>(resolve => {
      const stop = box.listen(() => {
        if ([undefined, before].includes(box.state.pending.at(-1)?.id)) return;
        stop();
        resolve();
      });
    });
  }
}

const shows = (tab: Tab, wanted: string): Promise<unknown> =>
  tab.waitFor(given => text.toJSON() === given, {
    arg: wanted,
    what: `${tab.name} shows ${wanted}`,
    state: () => text.toJSON(),
  });

const flush = (tab: Tab): Promise<number> =>
  tab.evaluate(async () => {
    const box = window.collections.outbox(window.ring!);
    await box.flush();
    return box.state.rejected.length;
  });

// `stored-vaults.test.ts` takes over that release's pending text, and in `pages-and-servers.test.ts` both type.
long(it)('takes over the text of the last release, and types beside its tabs', () =>
  withRelease('20463286', NO_GRACE, async (browser, lab) => {
    const laptop = await browser.newContext();
    let url = lab.signaling.url;
    const open = async (path: string, context = laptop): Promise<Tab> => {
      const tab = await browser.openTab(path, context);
      await tab.evaluate(openNote, url);
      return tab;
    };
    const old = await open(RELEASED);
    await old.evaluate(typeKeys, 'a');
    await flush(old);
    await lab.stopSignaling('SIGTERM');
    await old.evaluate(typeKeys, 'bcde');

    const today = await open(TODAY);
    await shows(today, 'abcde');
    await today.evaluate(typeKeys, 'f');
    await shows(old, 'abcdef');
    await old.evaluate(typeKeys, 'g');
    await shows(today, 'abcdefg');
    // The first offline batch may have been sent.
    await today.waitFor(() => window.collections.outbox(window.ring!).state.pending.length <= 2);

    ({ url } = await lab.startSignaling());
    assert.deepEqual([await flush(old), await flush(today)], [0, 0]);
    const other = await open(RELEASED, await browser.newContext());
    await shows(other, 'abcdefg');
    await other.evaluate(typeKeys, 'h');
    for (const tab of [old, today]) await shows(tab, 'abcdefgh');
  }),
);
