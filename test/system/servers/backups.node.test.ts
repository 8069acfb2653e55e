import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, readdirSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { promisify } from 'node:util';
import { postgresSkipReason } from '../../../scripts/lab/postgres.ts';
import { startSignaling } from '../../../signaling/server.ts';
import { checkVaults, listVaults } from '../../../signaling/vaults/operator/commands.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { isLong, long } from '../../support/scale.ts';
import { found, readBack, type InPage } from './club.ts';
import { DATABASE, Deployment } from './deployment.ts';
import { blockOf, replaced } from './documented.ts';

/*
 * Goal: the guide's backup of a running server has every write that was confirmed before it began. Method: run the guide's
 * commands while groups write, compact, upload and change their links, and open each restored backup on a new device.
 */

const [BACKUP_COUNT, GROUP_COUNT] = isLong ? [10, 2] : [1, 1];
const NOBODY = 65_534;
const ROOT = temporaryFolder();

/** Runs the guide's block that has this part. Only its places differ, and it has no systemd. */
async function runGuide(part: string, place: string, backup: string): Promise<void> {
  const block = blockOf('docs/operate/vault.md', part).replaceAll(/^(cd|systemctl) .*/gm, '');
  const own = block.includes(DATABASE) ? DATABASE : '/var/lib/tabring-vaults';
  const script = replaced(replaced(block, own, place), '/var/backups/tabring', backup);
  const command = `${process.execPath} ${await builtSignaling()}`;
  await promisify(execFile)('sh', ['-ec', replaced(script, 'npx tabring-signaling', command)]);
}

/** A state directory as systemd makes it for a `DynamicUser`. */
function linkedFolder(): string {
  const root = mkdtempSync(join(ROOT, 'state-'));
  mkdirSync(join(root, 'private'));
  if (process.getuid?.() === 0) chownSync(join(root, 'private'), NOBODY, NOBODY);
  symlinkSync('private', join(root, 'vaults'));
  return join(root, 'vaults');
}

type Guide = { backUp: string; restore: string; newPlace: () => string | Promise<string> };

async function assertBackups(deployment: Deployment, { backUp, restore, newPlace }: Guide) {
  const [place, backup] = [await newPlace(), join(temporaryFolder(), 'backups', 'tabring')];
  const { url: site } = await deployment.signaling('--vaults ./vaults');
  const options = { port: 0, rendezvous: { graceMs: 0 } };
  const server = await startSignaling({ ...options, vaults: place });
  try {
    const tabs = [];
    for (let i = 0; i < GROUP_COUNT; i++) tabs.push(await deployment.device(new URL(site).origin));
    const ids = await Promise.all(tabs.map(tab => tab.evaluate(found, server.url)));
    assert.deepEqual(new Set(ids), new Set((await listVaults(place)).map(({ id }) => id)));

    for (let round = 0; round < BACKUP_COUNT; round++) {
      const confirmed = await Promise.all(
        tabs.map(tab => tab.evaluate(() => (window as unknown as InPage).group)),
      );
      const state = { isDone: false };
      const writing = tabs.map(async tab => {
        do await tab.evaluate(() => (window as unknown as InPage).work(4));
        while (!state.isDone);
      });
      await Promise.all([
        runGuide(backUp, place, backup).finally(() => (state.isDone = true)),
        ...writing,
      ]);
      assert.equal((await checkVaults(backup)).vaults, GROUP_COUNT);

      const restored = await newPlace();
      await (await startSignaling({ ...options, vaults: restored })).close(); // It has created its tables.
      await runGuide(restore, restored, backup);
      if (!restored.includes('://')) {
        const paths = ids.flatMap(id =>
          readdirSync(join(restored, id!)).map(name => join(restored, id!, name)),
        );
        assert.deepEqual(
          new Set(paths.map(path => statSync(path).uid)),
          new Set([statSync(restored).uid]),
        );
      }
      const second = await startSignaling({ ...options, vaults: restored });
      try {
        for (const [i, tab] of tabs.entries()) {
          const { secrets } = await tab.evaluate(() => (window as unknown as InPage).group);
          const before = confirmed[i]!;
          const device = await deployment.device(new URL(site).origin);
          const links = secrets.slice(before.secrets.length - 1);
          const seen = await device.evaluate(readBack, {
            ...before,
            secrets: links,
            signaling: second.url,
          });
          await device.close();
          assert.deepEqual(seen, {
            rows: before.count,
            fileBytes: 300_000 * before.fileIds.length,
          });
        }
      } finally {
        await second.close();
      }
    }
  } finally {
    await server.close();
  }
}

describe("the guide's backup of a running server", () => {
  it('restores a folder behind a symbolic link', () =>
    Deployment.run(deployment =>
      assertBackups(deployment, {
        backUp: '--from /var/lib/tabring-vaults',
        restore: '--to /var/lib/tabring-vaults',
        newPlace: linkedFolder,
      }),
    ));

  long(it)('restores a database', { skip: postgresSkipReason }, () =>
    Deployment.run(async deployment => {
      const postgres = await deployment.postgres();
      await assertBackups(deployment, {
        backUp: 'copy-vaults --to',
        restore: 'copy-vaults --from /var/backups/tabring\n',
        newPlace: () => postgres.newDatabase(),
      });
    }),
  );
});
