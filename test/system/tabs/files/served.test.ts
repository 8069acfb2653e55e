import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { WITH_FIREFOX } from '../firefox-browser.ts';
import { withLab } from '../harness.ts';
import { testCache } from './served/cache.ts';
import { testFullDisk } from './served/full-disk.ts';
import { checkPlayback, checkWithoutWorker, testPlayback } from './served/playback.ts';
import { checkSites, testSites } from './served/sites.ts';
import { PAGE, sharedWorld, withFirefox } from './served/world.ts';

// One file for all of these, because starting the browsers takes as long as the tests.
describe('files in real browsers', () => {
  const world = sharedWorld();

  describe('a site', () => testSites(world));
  describe('the web cache', () => testCache(world));
  describe('a full disk', () => testFullDisk(world));

  long(it)('Firefox has a lasting disk, plays films and shows sites', WITH_FIREFOX, () =>
    withFirefox(async open => {
      const inTab = await open(new URL(PAGE, world.lab.url).href);
      await inTab(url => window.playback.open(url, { space: 1 }), world.lab.signaling.url);
      assert.equal(await inTab(async () => window.servedFiles.space), 1);
      await checkPlayback(inTab, world.holder);
      await checkSites(inTab);
      await inTab(() => window.servedFiles.ring.leave());
    }),
  );

  describe('the service worker', () => testPlayback(world));

  long(it)('a tab reads files if its policy forbids the worker of the disk', () =>
    withLab({ headers: { 'content-security-policy': "worker-src 'self'" } }, checkWithoutWorker),
  );
});
