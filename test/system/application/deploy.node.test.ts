import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { build } from 'vite';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { long } from '../../support/scale.ts';
import { NO_GRACE, withLab } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';

/*
 * Goal: an application can rename a constrained field while it is in use. Method: a project that has installed the
 * packed package deploys the new name, while one tab keeps the old page, and a peer and a client have offline edits.
 */

async function call<Result>(page: Page, name: string, ...args: unknown[]): Promise<Result> {
  await page.waitForFunction(`'app' in window`);
  return page.evaluate<Result>(`app.${name}(...${JSON.stringify(args)})`);
}

async function untilOutbox(page: Page, expected: object): Promise<void> {
  const isExpected = (state: unknown): boolean =>
    JSON.stringify(state) === JSON.stringify(expected);
  assert.deepEqual(await untilTrue(() => call(page, 'outbox'), isExpected, 60_000), expected);
}

describe('an application that renames a constrained field', () => {
  // services/collections/versions/deploys.test.ts renames a constrained field beside peers and clients with offline edits.
  long(it)('breaks no rule and loses no edit', { timeout: 240_000 }, async () => {
    const project = createProject({}, 'test/system/application/deploy');
    await build({ root: project, configFile: false, logLevel: 'error', build: { minify: false } });
    await withLab({ folder: join(project, 'dist'), ...NO_GRACE }, async lab => {
      const net = await lab.network();
      const office = await (await net.person({ name: 'office' })).open('/?version=0');
      const { address, secret } = await call<{ address: string; secret: string }>(office, 'serve');
      for (const [from, id] of ['a', 'b', 'c'].entries()) {
        await call(office, 'book', id, 'hall', from);
      }
      const old = await (await net.person({ name: 'old tab' })).open('/?version=0');
      const [ann, bob] = [await net.person({ name: 'peer' }), await net.person({ name: 'client' })];
      const peer = await ann.open('/?offline&version=0');
      const client = await bob.open(`/?offline&address=${address}&version=0`);
      assert.equal(await call(client, 'accept', secret), 'done');
      await net.settled();
      for (const page of [peer, client]) assert.equal(await call(page, 'load'), 3);

      await Promise.all([ann.offline(), bob.offline()]);
      const edits = [
        await call(peer, 'move', 'a', 'attic'),
        await call(peer, 'book', 'peer', 'hall', 10),
        await call(peer, 'book', 'peer late', 'hall', 20),
        await call(client, 'move', 'b', 'cellar'),
        await call(client, 'book', 'client', 'hall', 11),
        await call(client, 'book', 'client late', 'hall', 20),
      ];
      assert.deepEqual(new Set(edits), new Set(['done']));

      const deploy = (page: Page) => page.goto(page.url().replace('version=0', 'version=1'));
      await net.settled();
      await deploy(office);
      await call(office, 'serve');
      assert.equal(await call(office, 'book', 'office', 'hall', 20), 'done');
      assert.equal(await call(old, 'book', 'old', 'hall', 20), 'outdated');
      assert.equal(await call(old, 'move', 'c', 'attic'), 'outdated');
      assert.equal(await call(old, 'list', 'hall'), 'outdated');

      // The peer is back with its old page, which keeps the edits. The client loads the new page first.
      await ann.online();
      await untilOutbox(peer, { pendingCount: 3, rejected: [], error: 'outdated' });
      await Promise.all([deploy(peer), deploy(client)]);
      await bob.online();
      await untilOutbox(peer, { pendingCount: 0, rejected: ['peer late overlap'], error: null });
      await untilOutbox(client, {
        pendingCount: 0,
        rejected: ['client late overlap'],
        error: null,
      });

      const expected = [
        'a attic 0',
        'b cellar 1',
        'c hall 2',
        'client hall 11',
        'office hall 20',
        'peer hall 10',
      ];
      assert.deepEqual(await call(office, 'all'), expected);
      assert.equal(await call(office, 'violations'), 0);
    });
  });
});
