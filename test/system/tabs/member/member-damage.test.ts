import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { DamagedFolders } from '../../../../bench/member/damages.ts';
import { DATABASES, levelDbsOf, namesIn } from '../../../../member/store/layout.ts';
import { logsAmong } from '../../../../member/store/leveldb.ts';
import { NOTES, readNotes } from '../../../../member/store/store-notes.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { buildPackage } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { PATIENCE_MS } from '../operator.ts';

/* `npm run bench -- damages` runs a hundred such starts. */

const REPAIRED = 'refused, and complete after `repair`';

const inStore = (names: readonly string[], end: string): string =>
  names.findLast(name => name.startsWith(DATABASES) && name.endsWith(end))!;

const flipped = (bytes: Buffer): Buffer => {
  bytes[bytes.length >> 1]! ^= 8;
  return bytes;
};

describe('tabring-member with a damaged folder', () => {
  const folders = new DamagedFolders();
  const { peer } = folders;
  const data = join(peer.folder, 'data');

  before(() => (buildPackage(), folders.fill()));
  after(() => peer.remove());

  it('starts by itself after a torn last write', async () => {
    const outcome = await folders.start('killed', (names, change) =>
      change(inStore(names, '.log'), bytes => bytes.fill(0, bytes.length - 20)),
    );
    assert.match(outcome, /^complete/, peer.log);
    assert.match(peer.log, /dropped a torn last write/);
  });

  it('refuses flipped bits in a log and a table, which `repair` corrects', async () => {
    const outcome = await folders.start('stopped', (names, change) => {
      for (const end of ['.log', '.ldb']) change(inStore(names, end), flipped);
    });
    assert.equal(outcome, REPAIRED, peer.log);
  });

  it('refuses an emptied log, and discards no write unless that is confirmed', async () => {
    const outcome = await folders.start('stopped', (names, change) =>
      change(inStore(names, '.log'), () => Buffer.alloc(0)),
    );
    assert.equal(outcome, 'refused');
    assert.match(peer.log, /has 0 readable bytes[^]*DISCARDED[^]*Nothing was changed/);
  });

  it('refuses a folder over which an earlier copy was put', async () => {
    const outcome = await folders.start('stopped', () =>
      cpSync(folders.imageOf('earlier'), data, { recursive: true }),
    );
    assert.equal(outcome, 'refused');
    assert.match(peer.log, /does not follow[^]*DISCARDED/);
  });

  it('refuses a folder of a later Chromium, also at the second attempt', async () => {
    await folders.start('stopped', (_, change) => {
      rmSync(join(data, NOTES));
      change('Last Version', () => Buffer.from('9999.0.0.0'));
    });
    peer.start('');
    await peer.said(/written by Chromium 9999/);
    await peer.stop();
  });

  // `test/member/repair.test.ts` erases and repairs a database.
  long(it)(
    'keeps the files that the running browser loses, and `repair` puts them back',
    async () => {
      assert.equal(await folders.start('stopped', () => {}), 'complete');
      peer.start(
        `export default ring => ring.put('last', 'Zq7#Vx9').then(() => console.log('wrote'));`,
      );
      await peer.said(/wrote/);
      const [name = ''] = levelDbsOf(data, {});
      const log = logsAmong(namesIn(join(data, DATABASES, name))).at(-1);
      const noted = () => readNotes(data).reached[name]?.log;
      assert.equal(await untilTrue(noted, number => number === log, PATIENCE_MS), log);
      rmSync(join(data, DATABASES), { recursive: true });
      await peer.said(/the browser has erased/);
      await peer.stop();
      assert.equal(await peer.run('repair', '--yes'), 0, peer.log);
      peer.start(`export default async ring => console.log('has', await ring.get('last'));`);
      await peer.said(/has Zq7#Vx9/);
    },
  );
});
