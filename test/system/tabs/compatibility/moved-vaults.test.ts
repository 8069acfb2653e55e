import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import { startSignalingProcess } from '../../../../scripts/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import type { Home } from '../../releases/home.ts';
import { KeptHome } from '../../releases/kept-home.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { startReleasedSignaling } from '../../releases/signaling.ts';
import { restoreBrowser, restoreFolder, secretOf } from '../../releases/stored.ts';

/*
 * Goal: a folder of a release moves into PostgreSQL and back, and its browsers notice nothing. Method: the kept
 * browser commits its pending edits in the database. Then the last release's server gets the vault back.
 */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const home: Home;

// `signaling/vault-postgres.test.ts` copies a folder of 68aefb55 there and back, byte for byte.
long(describe)('a folder moves into the database and back', () => {
  for (const release of ['68aefb55', '20463286'] as const) {
    it(`with a folder of release ${release}`, { skip: postgresSkipReason }, t =>
      withRelease('20463286', {}, async browser => {
        const kept = new KeptHome(release);
        const postgres = await Postgres.start();
        t.after(() => postgres.stop());
        const script = await builtSignaling();
        const env = { ...process.env, TABRING_VAULTS: postgres.url };
        const copy = (...args: string[]): string =>
          execFileSync(process.execPath, [script, 'copy-vaults', ...args], {
            env,
            encoding: 'utf8',
          });
        const visit = async (path: string, device: BrowserContext, url: string): Promise<void> => {
          const tab = await browser.openTab(path, device);
          await kept.open(tab, { signaling: url, secret: secretOf(release) });
          await kept.read(tab); // Text that the last page has left is in the outbox by then.
          await tab.evaluate(() => home.outbox.flush());
          assert.deepEqual(await kept.read(tab), kept.withPending);
          await tab.close();
        };

        const [before, after] = [temporaryFolder(), join(temporaryFolder(), 'vaults')];
        restoreFolder(release, before);
        assert.match(copy('--from', before), /^vaults: 1 copied to the database and checked/);
        const server = await startSignalingProcess({ script, env, host: '127.0.0.1', port: 0 });
        t.after(() => server.stop());
        const device = await restoreBrowser(release, browser);
        await visit(TODAY, device, server.url);
        await server.stop();

        copy('--to', after);
        const released = await startReleasedSignaling('20463286', {
          port: server.port,
          args: ['--vaults', after],
        });
        t.after(() => released.stop());
        await visit(`${OLD}?wait`, device, released.url);
        await visit(TODAY, await browser.newContext(), released.url);
      }),
    );
  }
});
