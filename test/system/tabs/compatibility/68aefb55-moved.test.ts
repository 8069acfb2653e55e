import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import { startSignalingProcess } from '../../../../scripts/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { openHome, STORES, WITH_PENDING, type Home } from '../../releases/68aefb55/home.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { startReleasedSignaling } from '../../releases/signaling.ts';
import { restoreBrowser, restoreFolder } from '../../releases/stored.ts';

/*
 * Goal: a folder of release 68aefb55 moves into PostgreSQL and back, and its browsers notice nothing. Method: the kept
 * browser commits its pending action in the database. Then that release's server gets the vault back.
 */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const home: Home;

describe('a folder of release 68aefb55', () => {
  it('moves into the database and back', { skip: postgresSkipReason }, t =>
    withRelease('68aefb55', {}, async browser => {
      const postgres = await Postgres.start();
      t.after(() => postgres.stop());
      const script = await builtSignaling();
      const env = { ...process.env, TABRING_VAULTS: postgres.url };
      const copy = (...args: string[]): string =>
        execFileSync(process.execPath, [script, 'copy-vaults', ...args], { env, encoding: 'utf8' });
      const visit = async (path: string, device: BrowserContext, url: string): Promise<void> => {
        const tab = await browser.openTab(path, device);
        await tab.evaluate(openHome, url);
        await tab.evaluate(() => home.outbox.flush());
        assert.deepEqual(await tab.evaluate(() => home.read()), WITH_PENDING);
        await tab.close();
      };

      const [before, after] = [temporaryFolder(), join(temporaryFolder(), 'vaults')];
      restoreFolder(STORES, before);
      assert.match(copy('--from', before), /^vaults: 1 copied to the database and checked/);
      const server = await startSignalingProcess({ script, env, host: '127.0.0.1', port: 0 });
      t.after(() => server.stop());
      const device = await restoreBrowser(STORES, browser);
      await visit(`${OLD}?wait`, device, server.url);
      await server.stop();

      copy('--to', after);
      const released = await startReleasedSignaling('68aefb55', {
        port: server.port,
        args: ['--vaults', after],
      });
      t.after(() => released.stop());
      await visit(`${OLD}?wait`, device, released.url);
      await visit(TODAY, await browser.newContext(), released.url);
    }),
  );
});
