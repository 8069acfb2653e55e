import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { startSignaling, type SignalingOptions } from '../../../signaling/server.ts';
import { fileOf, hashOf, withFile } from '../../../signaling/vaults/files.ts';
import { Ledger } from '../../../signaling/vaults/ledger.ts';
import { frameRecord } from '../../../signaling/vaults/records.ts';
import { RECORD_BYTES_MAX, REQUEST_BYTES_MAX } from '../../../src/runtime/vault/frames.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { Page, request, stopClock, until } from './clients.ts';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';

const ROOT = temporaryFolder();
const HOME = helloOf('home');
const RECORDS = [1, 2, 3, 4, 5, 6].map(number => recordOf(number));
const NEXT = recordOf(7);
const LARGE = recordOf('large', RECORD_BYTES_MAX);
const STORED_BYTES = frameRecord(NEXT, 1).length;
const MIB = 2 ** 20;
const FILE = await withFile(
  process.execPath,
  'r',
  async file => Object.getPrototypeOf(file) as FileHandle,
);

/** A server whose vault `home` has `RECORDS` in three segments, and its runner. */
async function setUp(t: TestContext, options: Partial<SignalingOptions>) {
  const advance = stopClock(t);
  const vaults = fs.mkdtempSync(join(ROOT, 'vaults-'));
  const errors: unknown[] = [];
  const start = async (further: Partial<SignalingOptions> = {}) => {
    const rendezvous = { graceMs: 0, collectMs: 0 };
    const started = await startSignaling({
      port: 0,
      vaults,
      rendezvous,
      onError: error => errors.push(error),
      ...options,
      ...further,
    });
    t.after(() => started.close());
    return started;
  };
  const server = await start();
  const tab = await VaultClient.join(server);
  for (const [i, record] of RECORDS.entries()) {
    await (i === 0
      ? tab.replace(record)
      : tab.append(i + 1, record, { beginsSegment: i % 2 === 0 }));
  }
  const folder = join(vaults, hashOf(HOME.token));
  const segment = (first: number): string =>
    join(folder, fileOf({ generation: 1, first, isEnd: false }));
  const restart = () => server.close().then(() => start());
  return { t, server, tab, vaults, folder, segment, start, restart, advance, errors };
}

type Setup = Awaited<ReturnType<typeof setUp>>;

function test(
  name: string,
  body: (setup: Setup) => Promise<void>,
  options: Partial<SignalingOptions> = {},
): void {
  it(name, { timeout: 20_000 }, async t => {
    const setup = await setUp(t, options);
    await body(setup);
    assert.deepEqual(setup.errors, []);
  });
}

function edit(path: string, change: (bytes: Buffer) => Uint8Array): void {
  fs.writeFileSync(path, change(fs.readFileSync(path)));
}

const flip = (index: number) => (bytes: Buffer) => bytes.with(index, bytes.at(index)! ^ 1);

describe("a vault's files", () => {
  test('are read from any number, also after a restart', async ({ tab, restart }) => {
    const added = Array.from({ length: 14 }, (_, i) => recordOf(i, RECORD_BYTES_MAX));
    await Promise.all(added.map((record, i) => tab.append(7 + i, record)));
    assert.deepEqual((await tab.load()).records, [...RECORDS, ...added]);
    const next = await VaultClient.join(await restart());
    await next.ask({ type: 'open' });
    for (const i of added.keys()) {
      assert.deepEqual(
        (await next.ask({ type: 'read', from: 7 + i })).records,
        added.slice(i, i + 4),
      );
    }
  });

  test('are trimmed by whole segments', async ({ tab, server }) => {
    assert.equal((await tab.ask({ type: 'trim', first: 4 })).first, 3);
    assert.deepEqual((await tab.load()).records, RECORDS.slice(2));
    const { json } = await request(server.url);
    assert.deepEqual([json['vaults'], json['vaultBytes']], [1, 4 * STORED_BYTES]);
  });

  test('keep a replaced log, and delete an ended one', async ({ tab, server }) => {
    for (const isEnd of [false, true]) {
      await tab.replace(NEXT, isEnd);
      assert.deepEqual((await tab.load()).records, [NEXT]);
      assert.equal((await request(server.url)).json['vaultBytes'], 7 * STORED_BYTES);
    }
  });

  const torn = frameRecord(LARGE, 7);
  for (const [name, tail] of Object.entries({
    'a torn header': torn.subarray(0, 9),
    'a torn record': torn.subarray(0, -1),
    'a tail of zeros': Buffer.alloc(MIB),
  })) {
    test(`drop ${name}`, async ({ tab, segment }) => {
      fs.appendFileSync(segment(5), tail);
      await tab.ask({ type: 'open' });
      await tab.append(7, NEXT);
      assert.deepEqual((await tab.load()).records, [...RECORDS, NEXT]);
    });
  }

  const swap = (bytes: Buffer) =>
    Buffer.concat([bytes.subarray(STORED_BYTES), bytes.subarray(0, STORED_BYTES)]);
  const damages: Record<string, (segment: Setup['segment']) => void> = {
    'record 1 has a wrong checksum': segment => edit(segment(1), flip(50)),
    'record 6 has a wrong checksum': segment => edit(segment(5), flip(-1)),
    'the header of record 6 has a wrong checksum': segment =>
      edit(segment(5), flip(STORED_BYTES + 2)),
    'records are out of order: expected 3, got 4': segment => edit(segment(3), swap),
    'records 3 to 4 are missing': segment => fs.rmSync(segment(3)),
    'record 4 is incomplete': segment => fs.truncateSync(segment(3), STORED_BYTES + 50),
    'record 6 is incomplete': segment =>
      edit(segment(5), bytes => bytes.fill(0, STORED_BYTES, STORED_BYTES + 50)),
  };
  for (const [message, damage] of Object.entries(damages)) {
    test(`report "${message}", and can be replaced`, async ({ segment, restart }) => {
      damage(segment);
      const tab = await VaultClient.join(await restart());
      await assert.rejects(tab.ask({ type: 'open' }), { code: 'damaged', message });
      await tab.replace(NEXT);
      assert.deepEqual((await tab.load()).records, [NEXT]);
    });
  }

  test('are not read again for a new runner', async ({ t, tab, server }) => {
    const read = t.mock.method(FILE, 'read');
    const next = await VaultClient.join(server);
    await tab.close();
    await next.state();
    assert.equal((await next.ask({ type: 'open' })).last, 6);
    assert.equal(read.mock.callCount(), 0);
  });

  test('are synced for a durable record, a new segment, a trim and a new runner', async ({
    t,
    tab,
  }) => {
    const [files, folders] = [t.mock.method(FILE, 'datasync'), t.mock.method(FILE, 'sync')];
    const counts = () => [files.mock.callCount(), folders.mock.callCount()];
    await tab.append(7, NEXT, { isDurable: false });
    assert.deepEqual(counts(), [0, 0]);
    await tab.append(8, NEXT);
    assert.deepEqual(counts(), [1, 0]);
    await tab.ask({ type: 'trim', first: 5 });
    assert.deepEqual(counts(), [3, 3]);
    await tab.ask({ type: 'open' });
    assert.deepEqual(counts(), [4, 4]);
    await tab.append(9, NEXT, { beginsSegment: true, isDurable: false });
    assert.deepEqual(counts(), [6, 5]);
  });

  test('can be deleted and put back while the server runs', async ({ tab, folder }) => {
    fs.cpSync(folder, `${folder}.copy`, { recursive: true });
    await tab.append(7, NEXT);
    fs.rmSync(folder, { recursive: true });
    await assert.rejects(tab.append(8, NEXT), { code: 'failed', message: /changed or deleted/ });
    assert.equal((await tab.load()).last, 0);
    assert.equal((await tab.renew()).hasLog, false);
    await tab.replace(NEXT);
    fs.rmSync(folder, { recursive: true });
    fs.renameSync(`${folder}.copy`, folder);
    await assert.rejects(tab.append(2, NEXT), /changed or deleted/);
    assert.deepEqual((await tab.load()).records, RECORDS);
  });

  test('acknowledge no record whose file is deleted during the write', async ({
    t,
    tab,
    segment,
  }) => {
    t.mock.method(FILE, 'datasync', async () => fs.rmSync(segment(5)));
    await assert.rejects(tab.append(7, NEXT), /changed or deleted/);
  });

  test('stay consistent after a failed write, which fails the health check', async ({
    t,
    tab,
    server,
    errors,
  }) => {
    const error = Object.assign(new Error('no space'), { code: 'ENOSPC' });
    t.mock.method(FILE, 'datasync', () => Promise.reject(error), { times: 1 });
    await assert.rejects(tab.append(7, LARGE), { code: 'failed', message: /ENOSPC/ });
    await assert.rejects(tab.ask({ type: 'trim', first: 5 }), { code: 'failed' });
    assert.deepEqual(errors.splice(0), [error]);
    assert.equal((await request(`${server.url}/health`)).status, 503);
    assert.deepEqual((await tab.load()).records, RECORDS);
    await tab.append(7, NEXT);
    assert.equal((await request(`${server.url}/health`)).status, 200);
  });

  test('are cut back after a failed write on Windows, where a handle that appends cannot truncate', async ({
    t,
    tab,
    errors,
    segment,
  }) => {
    const appending = new WeakSet<object>();
    const { appendFile, truncate } = FILE;
    t.mock.method(FILE, 'appendFile', function (this: typeof FILE, data: Uint8Array) {
      appending.add(this);
      return appendFile.call(this, data);
    });
    t.mock.method(FILE, 'truncate', function (this: typeof FILE, size: number) {
      const refusal = Object.assign(new Error('not permitted'), { code: 'EPERM' });
      return appending.has(this) ? Promise.reject(refusal) : truncate.call(this, size);
    });
    const error = Object.assign(new Error('no space'), { code: 'ENOSPC' });
    t.mock.method(FILE, 'datasync', () => Promise.reject(error), { times: 1 });
    const { size } = fs.statSync(segment(5));

    await assert.rejects(tab.append(7, NEXT), { code: 'failed', message: /ENOSPC/ });
    assert.deepEqual(errors.splice(0), [error]);
    assert.equal(fs.statSync(segment(5)).size, size);
  });

  test("contain neither the token nor the network's name", async ({ folder }) => {
    const files = fs
      .readdirSync(folder)
      .map(name => name + fs.readFileSync(join(folder, name), 'latin1'));
    const token = Buffer.from(HOME.token);
    for (const text of [token.toString('hex'), token.toString('latin1'), HOME.network.slice(-64)]) {
      assert.ok(![folder, ...files].join().includes(text));
    }
  });
});

describe('the folder of vaults', () => {
  test('has one server', async ({ start }) => {
    await assert.rejects(start(), /another signaling server uses this folder/);
  });

  test('is served although one vault has a later format, and one is unreadable', async ({
    vaults,
    folder,
    restart,
    errors,
  }) => {
    fs.writeFileSync(join(folder, 'format-3'), '');
    fs.writeFileSync(join(vaults, hashOf(helloOf('file').token)), '');
    const server = await restart();
    assert.match(errors.splice(0).map(String).sort().join(), /ENOTDIR.*has format 3/);
    await assert.rejects(VaultClient.join(server), { code: 'failed', message: /has format 3/ });
    await assert.rejects(VaultClient.join(server, helloOf('file')), /ENOTDIR/);
    await (await VaultClient.join(server, helloOf('other'))).replace(NEXT);
    assert.equal((await request(`${server.url}/health`)).status, 200);
  });

  test('fails the health check while it is gone', async ({ vaults, server }) => {
    fs.renameSync(vaults, `${vaults}.away`);
    assert.deepEqual(await request(`${server.url}/health`), {
      status: 503,
      json: { status: 'cannot-write', cause: 'ENOENT' },
    });
    fs.renameSync(`${vaults}.away`, vaults);
    assert.equal((await request(`${server.url}/health`)).status, 200);
  });

  test('is searched for vaults that were put back', async ({ t, folder, restart }) => {
    const intervals = t.mock.method(globalThis, 'setInterval');
    fs.renameSync(folder, `${folder}.away`);
    const { url } = await restart();
    fs.renameSync(`${folder}.away`, folder);
    const [survey] = intervals.mock.calls[0]!.arguments;
    survey();
    await until(
      () => request(url),
      ({ json }) => json['vaults'] === 1,
    );
  });

  test('marks a network after a restart, until its log is ended', async ({ restart }) => {
    const server = await restart();
    const page = await Page.open(server, 'a');
    const introduce = async () => {
      const { type, hasVault } = await page.ask('introduce', {
        network: HOME.network,
        holdsStore: false,
      });
      return [type, hasVault];
    };
    assert.deepEqual(await introduce(), ['wait', true]);
    assert.equal((await page.ask('find', { network: HOME.network }))['hasVault'], true);
    await (await VaultClient.join(server)).replace(NEXT, true);
    assert.deepEqual(await introduce(), ['found', undefined]);
  });
});

describe('the limits of vaults', () => {
  test(
    'hold for concurrent new vaults',
    async ({ server }) => {
      const tabs = await Promise.all(
        ['a', 'b', 'c'].map(name => VaultClient.join(server, helloOf(name))),
      );
      const results = await Promise.allSettled(tabs.map(tab => tab.replace(NEXT)));
      const refused = tabs.filter((_, i) => results[i]!.status === 'rejected');
      assert.equal(refused.length, 2);
      assert.match((await refused[0]!.renew()).noRoom!, /--vault-count/);
    },
    { vaultCount: 2 },
  );

  test(
    'slow down new vaults',
    async ({ server, advance }) => {
      const tab = await VaultClient.join(server, helloOf('other'));
      await assert.rejects(tab.replace(NEXT), { code: 'full', message: /--vault-rate/ });
      advance(3_600_001);
      await (await VaultClient.join(server, helloOf('later'))).replace(NEXT);
    },
    { vaultRate: 1 },
  );

  test(
    'let compaction go on above the total',
    async ({ tab, server }) => {
      const other = await VaultClient.join(server, helloOf('other'));
      await tab.append(7, LARGE);
      const { dataBytesMax, quotaBytes } = await tab.renew();
      assert.deepEqual([dataBytesMax, quotaBytes], [100, MIB]);
      assert.equal((await other.renew()).noRoom, null);
      assert.deepEqual(await request(`${server.url}/health`), {
        status: 200,
        json: { status: 'ok', reached: ['vaults-size'] },
      });
      const metrics = await (await fetch(`${server.url}/metrics`)).text();
      assert.match(metrics, /limit_reached\{reason="vaults-size"\} 1/);
      await tab.append(8, NEXT, { beginsSegment: true });
      await tab.ask({ type: 'trim', first: 8 });
      assert.equal((await tab.renew()).dataBytesMax, MIB);
    },
    { vaultSize: MIB, vaultsSize: 100_000 },
  );

  test(
    'count a replaced log towards the hard stop, and allow an end record',
    async ({ tab, segment }) => {
      await tab.replace(NEXT);
      fs.truncateSync(segment(1), 70 * MIB);
      await tab.ask({ type: 'open' });
      await assert.rejects(tab.append(2, NEXT), { code: 'full', message: /--vault-size/ });
      await assert.rejects(tab.replace(NEXT), { code: 'full' });
      await tab.replace(NEXT, true);
    },
    { vaultSize: MIB },
  );

  it('include the free space', () => {
    const ledger = new Ledger({ vaultSize: MIB, vaultsSize: 10 * MIB });
    ledger.freeBytes = MIB;
    assert.deepEqual(
      [ledger.dataBytesMax, ledger.quotaBytes, ledger.noRoom('', '')],
      [0, MIB, "the server's disk is nearly full"],
    );
  });
});

describe("a vault's websocket", () => {
  test('elects by rank after the lease or a close, and refuses the former runner', async ({
    tab,
    server,
    advance,
  }) => {
    await tab.renew();
    const [low, high] = [await VaultClient.join(server), await VaultClient.join(server)];
    advance(3_400);
    assert.equal((await high.renew(2)).term, null);
    advance(200);
    assert.equal((await low.renew(1)).term, null);
    assert.equal((await high.state()).term, tab.term + 1);
    await assert.rejects(tab.append(7, NEXT), { code: 'superseded' });
    await assert.rejects(tab.ask({ type: 'confirm' }), { code: 'superseded' });
    await high.close();
    assert.equal((await low.state()).term, tab.term + 2);
    assert.deepEqual((await low.load()).records, RECORDS);
  });

  test('is refused by a server without vaults', async ({ start }) => {
    await assert.rejects(VaultClient.join(await start({ vaults: undefined })), {
      code: 'no-vaults',
      message: /--vaults/,
    });
  });

  test('is refused if the token and the network do not match', async ({ server }) => {
    const { token, network } = helloOf('other');
    for (const wrong of [{ token }, { network }]) {
      await assert.rejects(VaultClient.join(server, { ...HOME, ...wrong }), {
        code: 'wrong-token',
      });
    }
  });

  test('is refused for a malformed, early or oversized frame', async ({ server, tab }) => {
    await assert.rejects(tab.append(9, NEXT), { code: 'malformed' });
    await assert.rejects(tab.append(7, Buffer.alloc(RECORD_BYTES_MAX + 1)), { code: 'malformed' });
    await assert.rejects((await VaultClient.connect(server)).renew(), /must be a hello/);
    const [text, large] = [await VaultClient.connect(server), await VaultClient.connect(server)];
    text.socket.send('hello');
    await assert.rejects(text.state(), { code: 'malformed' });
    large.socket.send(Buffer.alloc(REQUEST_BYTES_MAX + 1));
    assert.equal(await large.closed, 1009);
  });

  test('is refused without a hello, and after silence', async ({ server, tab, advance }) => {
    const mute = await VaultClient.connect(server);
    advance(5_000);
    await assert.rejects(mute.state(), /hello did not arrive/);
    await tab.renew();
    advance(60_000);
    await assert.rejects(tab.state(), /silent/);
  });

  test(
    'is refused above the limit of connections',
    async ({ server }) => {
      await assert.rejects(VaultClient.join(server), /connection limit/);
    },
    { clientCountMax: 1 },
  );

  test('is refused with too many requests under way', async ({ tab }) => {
    for (let id = 0; id < 200; id++) tab.send({ type: 'open', id, term: tab.term });
    await assert.rejects(tab.state(), /too many requests/);
  });

  test('is closed if the tab does not read', async ({ tab, server }) => {
    for (const number of [7, 8, 9, 10]) await tab.append(number, LARGE);
    const other = await VaultClient.join(server);
    tab.socket.pause();
    for (let id = 0; id < 64; id++) tab.send({ type: 'read', id, term: tab.term, from: 7 });
    await other.state();
    tab.socket.resume();
    assert.equal(await tab.closed, 1006);
  });
});
