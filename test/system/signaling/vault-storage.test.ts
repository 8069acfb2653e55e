import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { blobNameOf, recordOf } from '../../../scripts/lab/vault-client.ts';
import { copyVaults } from '../../../signaling/vaults/operator/copy.ts';
import { hashOf } from '../../../signaling/vaults/files.ts';
import { SimulatedLog, unopened } from '../../../src/simulation/world/simulated-vault.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { stopClock } from './clients.ts';
import { describeAccess } from './vault-access.ts';
import {
  A,
  commit,
  contentsOf,
  describeStorage,
  describeStoredLog,
  DURABLE,
  fill,
  logIn,
  NEXT,
  RECORDS,
  setupOf,
  storageAt,
  TOKENS,
} from './vault-conformance.ts';
import { describeOperator } from './vault-operator.ts';

const ROOT = temporaryFolder();
const newFolder = (): string => join(fs.mkdtempSync(join(ROOT, 'place-')), 'vaults');

describeStoredLog('memory', async () => {
  const log = new SimulatedLog();
  return async () => {
    await log.abandon(); // As with the other storages, the process ends and the power stays.
    return unopened(log);
  };
});
describeStoredLog('files', setupOf(newFolder));
describeStorage('files', newFolder);
describeAccess('files', newFolder);
describeOperator('files', newFolder);

async function setUp(t: TestContext, options: Parameters<typeof storageAt>[2] = {}) {
  const place = newFolder();
  const storage = await storageAt(t, place, options);
  const log = await fill(await logIn(storage));
  const folder = join(place, hashOf('home'));
  return { place, storage, log, folder, segment: join(folder, '0001-000000000001.log') };
}

describe("a vault's folder", () => {
  it('confirms nothing once it is deleted', async t => {
    const { log, folder } = await setUp(t);
    fs.rmSync(folder, { recursive: true });
    await assert.rejects(log.confirm(), /changed or deleted/);
    await assert.rejects(log.stage(), /changed or deleted/);
  });

  for (const finder of ['open', 'read'] as const) {
    it(`stages over a log whose damage \`${finder}\` has found`, async t => {
      const { log, segment } = await setUp(t);
      fs.utimesSync(segment, 1, 1);
      await log.open(2);
      fs.writeFileSync(segment, fs.readFileSync(segment).fill(0, 50, 60));
      if (finder === 'read') fs.utimesSync(segment, 1, 1); // The disk has done it.
      await assert.rejects(log[finder](1), { code: 'damaged' });
      await (await log.stage()).append(NEXT, DURABLE);
      await assert.rejects(log.open(2), { code: 'damaged' });
      await log.confirm();
      await log.commit();
      assert.deepEqual((await contentsOf(log)).records, [NEXT]);
    });
  }

  it('keeps a log that is put back while its replacement is staged', async t => {
    const { log, folder } = await setUp(t);
    fs.renameSync(folder, `${folder}.away`);
    await log.open(2);
    await (await log.stage()).append(NEXT, DURABLE);
    fs.rmSync(folder, { recursive: true });
    fs.renameSync(`${folder}.away`, folder);
    await log.refresh();
    await assert.rejects(log.confirm(), /changed or deleted/);
    await assert.rejects(log.open(2), /changed or deleted/);
    await assert.rejects(log.commit());
    await log.abandon();
    await log.open(2);
    assert.deepEqual((await contentsOf(log)).records, RECORDS);
  });

  it('is followed as it was put back, while its runner must open it again', async t => {
    const { log, folder } = await setUp(t);
    fs.cpSync(folder, `${folder}.old`, { recursive: true });
    await log.append(NEXT, DURABLE);
    fs.rmSync(folder, { recursive: true });
    fs.renameSync(`${folder}.old`, folder);
    assert.deepEqual(await log.follow(1), { first: 1, last: 4, records: RECORDS });
    await assert.rejects(log.append(NEXT, DURABLE), /changed or deleted/);
  });

  it('opens with the segments of an earlier copy, but not with a gap after them', async t => {
    const { storage, log, place, folder } = await setUp(t);
    const copy = newFolder();
    const backUp = () => fs.cpSync(folder, join(copy, hashOf('home')), { recursive: true });
    for (const first of [6, 8]) {
      backUp();
      for (const beginsSegment of [false, true]) {
        await log.append(NEXT, { ...DURABLE, beginsSegment });
      }
      await log.trim(first);
    }
    for (let i = 0; i < 2; i++) await log.append(NEXT, { ...DURABLE, beginsSegment: true });
    backUp();
    const restored = await logIn(await storageAt(t, copy));
    await restored.open(2);
    assert.deepEqual(await contentsOf(restored), await contentsOf(log));
    assert.deepEqual(fs.readdirSync(join(copy, hashOf('home'))), fs.readdirSync(folder));

    await storage.close();
    fs.rmSync(join(folder, '0001-000000000009.log'));
    await assert.rejects((await logIn(await storageAt(t, place))).open(2), { code: 'damaged' });
  });

  it('is created again after all vaults were deleted', async t => {
    const { log, place } = await setUp(t);
    fs.rmSync(place, { recursive: true });
    await log.open(2);
    await (await log.stage()).append(NEXT, DURABLE);
    await log.confirm();
    await log.open(2);
    await log.commit();
    assert.deepEqual((await contentsOf(log)).records, [NEXT]);
  });

  it('names an empty blob as damaged', async t => {
    const { log, folder } = await setUp(t);
    await log.putBlob(A, NEXT);
    fs.truncateSync(join(folder, '0001.blobs', A));
    await assert.rejects(log.getBlob(A), { code: 'damaged', message: `blob ${A} has 0 bytes` });
  });

  it('is refused while its tokens are damaged, and no other takes its network', async t => {
    const { storage, log, place, folder } = await setUp(t);
    await commit(log, [TOKENS[1]!]);
    await storage.close();
    fs.truncateSync(join(folder, '0002.tokens'));
    const again = await storageAt(t, place, { onError: () => {} });
    assert.equal((await again.vaultOf(log.network))?.id, hashOf('home'));
    await assert.rejects(logIn(again), /tokens is damaged/);
  });

  it('takes an empty piece for a missing one, and notices deleted files', async t => {
    const { storage, log, folder } = await setUp(t);
    await log.files.put(A + A, NEXT);
    fs.truncateSync(join(folder, 'files', A, A));
    assert.equal(await log.files.get(A + A), null);
    await log.files.put(A + A, NEXT);
    assert.deepEqual(await log.files.get(A + A), NEXT);
    fs.rmSync(join(folder, 'files', A), { recursive: true });
    await storage.survey();
    assert.equal(storage.status.vaultFileBytes, 0);
  });

  it('lists 1,024 pieces at a time', async t => {
    const { log, folder } = await setUp(t);
    const names = Array.from(
      { length: 1_030 },
      (_, i) => `${i % 3}`.repeat(32) + blobNameOf(i),
    ).sort();
    for (const name of names) {
      fs.mkdirSync(join(folder, 'files', name.slice(0, 32)), { recursive: true });
      fs.writeFileSync(join(folder, 'files', name.slice(0, 32), name.slice(32)), 'x');
    }
    assert.deepEqual(await log.files.list('', ''), names.slice(0, 1_024));
    assert.deepEqual(await log.files.list('', names[1_023]!), names.slice(1_024));
  });

  it('lists the pieces of more than 1,024 files', async t => {
    const { log, folder } = await setUp(t);
    const files = Array.from({ length: 1_100 }, (_, i) => blobNameOf(i)).sort();
    for (const file of files) fs.mkdirSync(join(folder, 'files', file), { recursive: true });
    const names = [files[0]!, files[1_099]!].map(file => file + file);
    for (const name of names) await log.files.put(name, NEXT);
    assert.deepEqual(await log.files.list('', ''), names);
    assert.deepEqual(await log.files.list('', names[0]!), names.slice(1));
  });

  it('keeps only 1,024 names of blobs in memory for a list', async t => {
    const { log, folder } = await setUp(t);
    const names = Array.from({ length: 2_300 }, (_, i) => blobNameOf(i)).sort();
    fs.mkdirSync(join(folder, '0001.blobs'), { recursive: true });
    for (const name of names) fs.writeFileSync(join(folder, '0001.blobs', name), 'x');
    assert.deepEqual(await log.listBlobs(names[9]), names.slice(10, 1_034));
  });

  it('has at most 32 segments, and loses no record for that', async t => {
    const { log, folder } = await setUp(t);
    const from = log.last + 1;
    const records = Array.from({ length: 40 }, (_, i) => recordOf(i));
    for (const record of records) {
      await log.append(record, { beginsSegment: true, isDurable: false });
    }
    assert.equal(fs.readdirSync(folder).filter(name => name.endsWith('.log')).length, 32);
    assert.deepEqual(await log.read(from), records);
  });

  it('fails the health check until a trial write works', async t => {
    const advance = stopClock(t);
    const { storage, log, folder } = await setUp(t, { onError: () => {} });
    fs.renameSync(folder, `${folder}.away`);
    fs.writeFileSync(folder, '');
    await assert.rejects(log.append(NEXT, DURABLE), /ENOTDIR/);
    advance(60_000);
    assert.match((await storage.fault())!, /a write .* has failed/);
    fs.rmSync(folder);
    fs.renameSync(`${folder}.away`, folder);
    advance(60_000);
    assert.equal(await storage.fault(), null);
  });
});

describe('copyVaults', () => {
  it('refuses a source that does not exist, and a target that is in use', async t => {
    await assert.rejects(copyVaults(newFolder(), newFolder()), /does not exist/);
    await assert.rejects(
      copyVaults((await setUp(t)).place, (await setUp(t)).place),
      /another signaling/,
    );
  });

  it('overwrites nothing, and copies the other vaults beside a damaged one', async t => {
    const [from, to] = [await setUp(t), await setUp(t)];
    await to.log.append(NEXT, DURABLE);
    for (const name of ['damaged', 'whole']) await fill(await logIn(from.storage, name));
    fs.truncateSync(join(from.place, hashOf('damaged'), '0001-000000000001.log'), 150);
    await Promise.all([from.storage.close(), to.storage.close()]);
    await assert.rejects(copyVaults(from.place, to.place), ({ message }: Error) => {
      assert.match(message, /^2 of 3 vaults were not copied/);
      assert.ok(
        message.includes(`${hashOf('home')}: the target has this vault with other contents`),
      );
      return message.includes(`${hashOf('damaged')}: record 2 is incomplete`);
    });
    const target = await storageAt(t, to.place);
    const expected = { home: [...RECORDS, NEXT], whole: RECORDS, damaged: [] };
    for (const [name, records] of Object.entries(expected)) {
      const log = await logIn(target, name);
      await log.open(1);
      assert.deepEqual((await contentsOf(log)).records, records);
    }
  });
});
