import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { withLab } from '../harness.ts';
import { get, openPeer, put, putCode } from '../rings.ts';

/** Chromium keeps a value of this size in a file of its own. */
const LARGE_BYTES = 300_000;

/** Deletes the files of large records, as a program that cleans up the disk may. Returns their number. */
function deleteRecordFiles(profile: string): number {
  const entries = readdirSync(join(profile, 'Default/IndexedDB'), {
    recursive: true,
    withFileTypes: true,
  });
  const files = entries.filter(entry => entry.isFile() && entry.parentPath.includes('.blob'));

  for (const { parentPath, name } of files) rmSync(join(parentPath, name));
  return files.length;
}

describe('a lone browser that has lost the file of a large value', () => {
  it('exports its store, and continues with all other values', () =>
    withLab({}, async lab => {
      const yesterday = await lab.launch({ profile: true });
      const writer = await openPeer(yesterday);
      assert.equal(await putCode(writer, 'large', LARGE_BYTES), 'done');
      // The large value is still in its transaction. It gets a record of its own with the next write.
      await put(writer, 'small', 'stays');
      await yesterday.close();

      const profile = yesterday.profile!;
      assert.ok(deleteRecordFiles(profile) > 0, 'the value has no file');

      const tab = await openPeer(await lab.launch({ profile }), { mayContinue: '' });
      assert.ok((await tab.evaluate(async () => (await window.ring!.export()).size)) > 0);

      await tab.evaluate(() => void window.ring!.get('large').catch(() => {})); // It finds the damage.
      await tab.waitFor(() => window.ring?.missing?.canContinue);
      await tab.evaluate(() => window.ring!.continueWithout({ forGood: true }));

      assert.equal(await get(tab, 'small'), 'stays');
      assert.equal(await tab.evaluate(() => window.ring!.get('large')), undefined);
      await put(tab, 'large', 'again');
    }));
});
