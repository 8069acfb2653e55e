import assert from 'node:assert/strict';
import type { BrowserContext } from 'playwright-core';
import { withLab, type Tab } from '../../../../scripts/lab/lab.ts';
import { ROOT } from '../../../../scripts/root.ts';
import { OLD, releasedPage } from '../page.ts';
import { startReleasedSignaling } from '../signaling.ts';
import { saveStores } from '../stored.ts';
import { COMMITTED, openHome, STORES, type Home } from './home.ts';

/*
 * Writes `stores.json.br`, with the kept page and the kept server of release 68aefb55:
 *
 *   .ci/netns node --import tsx test/system/releases/68aefb55/write.ts
 */

declare const home: Home;

const WAIT_MS = 90_000;

async function fill(): Promise<void> {
  const { ring, tasks, notes } = home;
  await ring.put('value', { text: 'één', list: [1.5, null, true], bytes: Uint8Array.of(0, 255) });
  for (const key of ['deleted', 'both']) await ring.put(key, 'old');
  await ring.delete('deleted');
  for (const tag of ['a', 'b', 'c']) await ring.set('tags').add(tag);
  await ring.set('tags').remove('b');
  for (let id = 0; id < 8; id++) {
    await tasks.insert({ id, owner: id % 2 ? 'ann' : 'bob', due: 10 - id });
  }
  await tasks.delete(3);
  for (const id of ['bread', 'milk']) await notes.insert({ id, likes: 0 });
  await home.outbox.flush();
}

/** Both people change one key and one field, which gives two conflicts. */
async function edit({ name, due }: { name: string; due: number }): Promise<void> {
  await home.ring.put(`of ${name}`, name);
  await home.ring.put('both', name);
  await home.tasks.update(1, { due });
}

/** Waits until the browser has all data: as a replica of every slot, or as a standby copy. */
async function untilCopied(tab: Tab): Promise<void> {
  await tab.waitFor(
    sinceMs => {
      const { replicas, standby } = home.ring.snapshot();
      const ageMs = standby?.ageMs ?? Infinity;
      return replicas.activeCells === 1_024 || ageMs < performance.now() - sinceMs;
    },
    { arg: await tab.evaluate(() => performance.now()), timeoutMs: WAIT_MS },
  );
}

await withLab({ folder: ROOT, pages: { [OLD]: releasedPage('68aefb55') } }, async lab => {
  const args = [`--vaults=${lab.vaultsFolder}`, '--grace-ms=0'];
  let server = await startReleasedSignaling('68aefb55', { args });
  try {
    const browser = await lab.launch();
    const [anns, bobs] = [await browser.newContext(), await browser.newContext()];
    const open = async (device: BrowserContext): Promise<Tab> => {
      const tab = await browser.openTab(`${OLD}?wait`, device);
      await tab.evaluate(openHome, server.url);
      return tab;
    };

    let bob = await open(bobs);
    await bob.evaluate(fill);
    await untilCopied(bob);
    await bob.close();

    const ann = await open(anns);
    await ann.evaluate(edit, { name: 'ann', due: 0 });
    await ann.close();

    // Bob continues without the server, and merges when it is back.
    await server.stop();
    bob = await open(bobs);
    await bob.waitFor(() => home.ring.missing?.canContinue, { timeoutMs: WAIT_MS });
    await bob.evaluate(() => home.ring.continueWithout());
    await bob.evaluate(edit, { name: 'bob', due: 20 });
    server = await startReleasedSignaling('68aefb55', { port: server.port, args });
    await bob.waitFor(() => !home.ring.lineage.isContinuation, { timeoutMs: WAIT_MS });
    await bob.evaluate(async () => {
      await home.tasks.conflicts(); // Resolves when the collection has applied the merged rows.
      await home.like('bread').committed;
    });
    assert.deepEqual(await bob.evaluate(() => home.read()), COMMITTED);
    await untilCopied(bob);

    await server.stop();
    await bob.evaluate(() => home.like('bread').saved);
    await bob.close();
    await saveStores(STORES, { folder: lab.vaultsFolder, browser, context: bobs });
  } finally {
    await server.stop();
  }
});
