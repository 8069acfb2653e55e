import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { inspect } from 'node:util';
import pg from 'pg';
import {
  Postgres,
  POSTGRES_PASSWORD,
  postgresSkipReason,
  sql,
} from '../../../scripts/lab/postgres.ts';
import { blobNameOf, helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { startSignaling } from '../../../signaling/server.ts';
import { copyVaults } from '../../../signaling/vaults/operator/copy.ts';
import { hashOf } from '../../../signaling/vaults/files.ts';
import { Database } from '../../../signaling/vaults/postgres/database.ts';
import { Vaults } from '../../../signaling/vaults/vaults.ts';
import { BLOB_BYTES_MAX } from '../../../src/runtime/vault/frames.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { long } from '../../support/scale.ts';
import { restoreFolder } from '../releases/stored.ts';
import { changeToken, describeAccess, NEW, OLD, runnerAt, serverAt } from './vault-access.ts';
import {
  A,
  answersOf,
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

const TAKEN = { code: 'failed', message: /another server has opened/ };

let postgres: Postgres;

/** Dropping the tables is much quicker than creating a database. */
async function emptyDatabase(): Promise<string> {
  await sql(postgres.url, 'drop schema public cascade; create schema public');
  return postgres.url;
}

/** Two processes that start together. */
async function setUp(t: TestContext, options: Parameters<typeof storageAt>[2] = {}) {
  const url = await emptyDatabase();
  const [one, two] = await Promise.all([storageAt(t, url, options), storageAt(t, url, options)]);
  return { url, one, two, first: await logIn(one), second: await logIn(two) };
}

const countOf = async (table: string) => (await sql(postgres.url, `select from ${table}`)).length;

describe('PostgreSQL', { skip: postgresSkipReason }, () => {
  before(async () => void (postgres = await Postgres.start()));
  after(() => postgres.stop());

  // The plain steps also reopen the log, and `describeAccess` restarts the server before each request of a visitor.
  describeStoredLog('PostgreSQL', setupOf(emptyDatabase), long(describe));
  describeStorage('PostgreSQL', emptyDatabase);
  describeAccess('PostgreSQL', emptyDatabase);
  describeOperator('PostgreSQL', emptyDatabase);

  it('fails the health check while a trial write hangs', async t => {
    const url = await emptyDatabase();
    const vaults = await Vaults.open(url, {});
    const blocker = new pg.Client(url);
    await blocker.connect();
    t.after(() => blocker.end().then(() => vaults.close()));
    const { rows } = await blocker.query(
      `select tablename from pg_tables where schemaname = 'public'`,
    );
    await blocker.query(`begin; lock table ${rows.map(row => row.tablename).join()}`);
    assert.equal(await vaults.fault(), 'the storage does not answer');
  });

  describe('with two processes', () => {
    it('serves only the one that has opened the vault last', async t => {
      const { first, second } = await setUp(t);
      await (await fill(first)).putBlob(A, NEXT);
      const onSuperseded = (first.onSuperseded = t.mock.fn());
      await second.open(2);
      const calls = [
        () => first.confirm(),
        () => first.read(1),
        () => first.append(NEXT, DURABLE),
        () => first.trim(3),
        () => first.putBlob(blobNameOf('late'), NEXT),
        () => first.deleteBlobs([A]),
        () => first.replace(NEXT, { isEnd: true, format: 2 }),
        () => first.stage(),
      ];
      for (const call of calls) await assert.rejects(call(), TAKEN);
      assert.equal(onSuperseded.mock.callCount(), calls.length);
      await second.append(NEXT, DURABLE);
      await first.open(2);
      const expected = { first: 1, records: [...RECORDS, NEXT], blobs: { [A]: NEXT } };
      assert.deepEqual(await contentsOf(first), expected);
      await assert.rejects(second.confirm(), TAKEN);
    });

    it("lets the other follow the log, which leaves the runner's fence alone", async t => {
      const { first, second } = await setUp(t);
      await fill(first);
      assert.deepEqual(await second.follow(1), { first: 1, last: 4, records: RECORDS });
      await first.append(NEXT, DURABLE);
      assert.deepEqual(await second.follow(5), { first: 1, last: 5, records: [NEXT] });
      await first.confirm();
    });

    it('tells the other of a new vault, which it cannot create again', async t => {
      const { two, first, second } = await setUp(t);
      await second.open(2);
      await fill(first);
      assert.equal((await two.vaultOf(first.network))?.isInUse, true);
      await assert.rejects(second.confirm(), TAKEN);
      await assert.rejects(second.stage(), TAKEN);
      await two.survey();
      assert.equal(second.exists, true);
      const forged = Object.assign(await logIn(two, 'other'), { network: first.network });
      await assert.rejects(forged.stage(), /a vault with another token/);
    });

    it("removes the other's staged generation, whose commit then takes nothing back", async t => {
      const { first, second } = await setUp(t);
      const staged = await (await fill(first)).stage();
      await staged.append(NEXT, DURABLE);
      await staged.putBlob(A, NEXT);
      await second.open(2);
      await assert.rejects(first.open(2), TAKEN);
      await assert.rejects(staged.putBlob(A, NEXT), TAKEN);
      await assert.rejects(first.commit());
      await second.confirm();
      assert.deepEqual([await countOf('tabring_records'), await countOf('tabring_blobs')], [4, 0]);
    });

    it('removes a staged generation that has stopped growing', async t => {
      const { url, two, first } = await setUp(t);
      await (await first.stage()).putBlob(A, NEXT);
      await two.survey();
      assert.equal(await countOf('tabring_blobs'), 1);
      await sql(url, `update tabring_vaults set written_at = now() - interval '11 minutes'`);
      await two.survey();
      assert.deepEqual([await countOf('tabring_vaults'), await countOf('tabring_blobs')], [0, 0]);
    });

    for (const limits of [{ vaultCount: 3 }, { vaultRate: 3 }]) {
      it(`holds ${Object.keys(limits).join()} for concurrent new vaults`, async t => {
        const { one, two } = await setUp(t, limits);
        const logs = await Promise.all(
          Array.from({ length: 12 }, (_, i) => logIn(i % 2 ? one : two, `${i}`)),
        );
        await Promise.allSettled(logs.map(log => log.stage()));
        assert.equal(await countOf('tabring_vaults'), 3);
      });
    }

    it('stops at the total that the other has filled', async t => {
      const { url, two, first } = await setUp(t, { vaultSize: 0, vaultsSize: 2 ** 20 });
      await fill(first);
      const other = await fill(await logIn(two, 'other'));
      await sql(url, `update tabring_vaults set cost = 65 << 20 where id = '${hashOf('home')}'`);
      const blob = recordOf('large', BLOB_BYTES_MAX);
      const puts = async (): Promise<void> => {
        for (let i = 0; i < 100; i++) await other.putBlob(blobNameOf(i), blob);
      };
      await assert.rejects(puts(), { code: 'full', message: /--vaults-size/ });
    });

    it('lets an earlier token change nothing at a process that has not heard of the change', async t => {
      const url = await emptyDatabase();
      const runner = await runnerAt(await serverAt(t, url));
      const requests = [
        { type: 'open' },
        { type: 'follow', from: 1 },
        { type: 'deleteVault' },
        { type: 'putPiece', name: A + A, bytes: NEXT },
        { type: 'putBlob', name: A, bytes: NEXT },
      ] as const;
      const tabs: VaultClient[] = [];
      for (const _ of requests) tabs.push(await VaultClient.join(await serverAt(t, url), OLD));
      await changeToken(runner);
      const rowsOf = () =>
        sql(url, 'select *, (select count(*) from tabring_blobs) from tabring_vaults');
      const before = await rowsOf();
      for (const [i, request] of requests.entries()) await assert.rejects(tabs[i]!.ask(request));
      await assert.rejects(tabs[0]!.renew(), { code: 'secret-changed' });
      assert.deepEqual(await rowsOf(), before);
      assert.equal((await (await VaultClient.join(await serverAt(t, url), NEW)).load()).last, 1);
    });

    it('dismisses a silent tab of an earlier token at the next survey', async t => {
      const url = await emptyDatabase();
      const [runner, vaults] = [await runnerAt(await serverAt(t, url)), await Vaults.open(url, {})];
      t.after(() => vaults.close());
      const frames: object[] = [];
      await vaults.visit(OLD, { ...OLD, send: frame => frames.push(frame) }, async () => {
        await changeToken(runner);
        await vaults.survey();
      });
      assert.match(inspect(frames), /secret-changed/);
    });

    it('names the network whose tabs must connect again', async t => {
      const [url, hello, networks] = [await emptyDatabase(), helloOf('home'), [] as string[]];
      const vaults = await Vaults.open(url, { onSuperseded: network => networks.push(network) });
      const other = await startSignaling({ port: 0, vaults: url });
      t.after(() => Promise.all([vaults.close(), other.close()]));
      const tab = { ...hello, send: () => {} };
      await vaults.visit(hello, tab, async server => {
        await server.receive(tab, { type: 'renew', rank: 0, note: null });
        await server.receive(tab, { type: 'open', id: 0, term: 1 });
        assert.equal(await vaults.vaultOf(hello.network), null);
        await (await VaultClient.join(other, hello)).replace(NEXT);
        assert.equal((await vaults.vaultOf(hello.network))?.isInUse, true);
        await server.receive(tab, { type: 'confirm', id: 1, term: 1 });
      });
      assert.deepEqual(networks, [hello.network]);
    });
  });

  describe('after a mishap', () => {
    it('has lost no write in a crash, although the default is an asynchronous commit', async t => {
      const url = await emptyDatabase();
      await sql(url, 'alter role tabring set synchronous_commit = off');
      t.after(() => sql(url, 'alter role tabring reset synchronous_commit'));
      const errors: unknown[] = [];
      const storage = await storageAt(t, url, { onError: error => errors.push(error) });
      const log = await fill(await logIn(storage));
      const writes = [
        () => log.append(NEXT, DURABLE),
        () => log.putBlob(A, NEXT),
        () => log.trim(3),
      ];
      for (const write of writes) {
        await write();
        await postgres.kill();
        await assert.rejects(log.confirm(), { code: 'failed' });
        await assert.rejects(storage.vaultOf(log.network), { code: 'failed' });
        assert.match((await storage.fault())!, /cannot use its database: ECONNREFUSED/);
        await postgres.start();
        await log.confirm();
        assert.equal(await storage.fault(), null);
      }
      await log.open(2);
      const expected = { first: 3, records: [...RECORDS.slice(2), NEXT], blobs: { [A]: NEXT } };
      assert.deepEqual(await contentsOf(log), expected);
      assert.match(inspect(errors), /ECONNREFUSED/);
      assert.ok(!inspect(errors).includes(POSTGRES_PASSWORD));
    });

    it('confirms and appends nothing if the last record was rolled back', async t => {
      const { url, first } = await setUp(t);
      await fill(first);
      await sql(url, 'delete from tabring_records where number = 4');
      await assert.rejects(first.confirm(), TAKEN);
      await assert.rejects(first.append(NEXT, DURABLE), TAKEN);
    });

    it('stages over a log with a gap', async t => {
      const { url, first, second } = await setUp(t);
      await fill(first);
      await sql(url, 'delete from tabring_records where number = 2');
      await assert.rejects(first.read(2), { code: 'damaged' });
      await assert.rejects(second.open(2), { code: 'damaged' });
      await second.confirm();
      await (await second.stage()).append(NEXT, DURABLE);
      await assert.rejects(second.open(2), { code: 'damaged' });
      await second.confirm();
      await second.commit();
      assert.deepEqual((await contentsOf(second)).records, [NEXT]);
    });

    it("loses only replaced logs to the manual's statements", async t => {
      const { url, one, first } = await setUp(t);
      await (await fill(first)).putBlob(A, NEXT);
      await (await fill(first)).putBlob(A, NEXT);
      await (await first.stage()).append(NEXT, DURABLE);
      const manual = readFileSync(new URL('../../../signaling/README.md', import.meta.url), 'utf8');
      await sql(url, /```sql\n([^`]*)/.exec(manual)![1]!);
      await first.open(2);
      assert.deepEqual(await contentsOf(first), {
        first: 1,
        records: RECORDS,
        blobs: { [A]: NEXT },
      });
      assert.equal(one.status.vaultBytes, 600);
    });

    it('fails the health check after a write to a full disk', async t => {
      const { url, one, first } = await setUp(t, { onError: () => {} });
      await fill(first);
      await sql(
        url,
        `create function fail() returns trigger language plpgsql as 'begin raise disk_full; end';
        create trigger full_disk before insert on tabring_records execute function fail()`,
      );
      await assert.rejects(first.append(NEXT, DURABLE), { code: 'failed' });
      assert.match((await one.fault())!, /disk is full/);
    });
  });

  it('says that it is read-only', async () => {
    const url = await emptyDatabase();
    const { query } = new Database(
      `${url}?options=-c%20default_transaction_read_only%3Don`,
      () => {},
    );
    await assert.rejects(query('create table t ()'), /it is read-only \(25006\)/);
    const address = `${url}?options=-c%20default_transaction_read_only%3Don`;
    await assert.rejects(Vaults.open(address, {}), /is read-only. The address must name a primary/);
  });

  describe('at the start', () => {
    it('upgrades tables without files and tokens', async t => {
      const { url, first } = await setUp(t);
      await fill(first);
      const columns = ['tokens', 'is_deleted', 'idle_days', 'idle_day', 'file_bytes', 'file_cost'];
      await sql(
        url,
        `update tabring_server set version = 1; drop table tabring_pieces;
        alter table tabring_vaults ${[...columns, 'base'].map(name => `drop ${name}`).join()}`,
      );
      const log = await logIn(await storageAt(t, url));
      await log.open(2);
      await log.files.put(A + A, NEXT);
      assert.deepEqual((await contentsOf(log)).records, RECORDS);
    });

    it('refuses tables of a later version', async t => {
      const { url } = await setUp(t);
      await sql(url, 'update tabring_server set version = 4');
      await assert.rejects(Vaults.open(url, {}), /the tables have version 4/);
    });

    it('gives errors without the password', async () => {
      const { url } = postgres;
      const addresses: [string, RegExp][] = [
        [url.replace(POSTGRES_PASSWORD, `${POSTGRES_PASSWORD}-wrong`), /authentication failed/],
        [`${url}_unknown`, /does not exist/],
        [url.replace(POSTGRES_PASSWORD, `1/${POSTGRES_PASSWORD}`), /%2F/],
        [url.replace(/:\d+\//, ':port/'), /Invalid URL/],
        [url.replace('postgres', 'postgre'), /must be a folder, or/],
      ];
      for (const [address, message] of addresses) {
        const error = await Vaults.open(address, {}).then(
          () => assert.fail(),
          (cause: Error) => cause,
        );
        assert.match(error.message, message);
        assert.ok(!inspect(error, { depth: 9 }).includes(POSTGRES_PASSWORD));
      }
    });
  });

  describe('as the target and the source of a copy', () => {
    it('keeps numbers, blobs, formats and ends, and takes no place of new vaults', async t => {
      const [from, url, back] = [temporaryFolder(), await emptyDatabase(), temporaryFolder()];
      const source = await storageAt(t, from);
      const home = await fill(await logIn(source));
      await home.putBlob(A, NEXT);
      await home.trim(3);
      await fill(await logIn(source, 'old'), 1);
      await (await fill(await logIn(source, 'ended'))).replace(NEXT, { isEnd: true, format: 2 });
      await source.close();
      for (const [a, b] of [
        [from, url],
        [from, url],
        [url, back],
      ] as const) {
        assert.deepEqual(await copyVaults(a, b), { vaults: 3, bytes: 800 });
      }
      for (const place of [url, back]) {
        const storage = await storageAt(t, place, { vaultRate: 2 });
        const seen = async (name: string) => {
          const log = await logIn(storage, name);
          await log.open(1);
          return [log.format, (await storage.vaultOf(log.network))?.isInUse, await contentsOf(log)];
        };
        const trimmed = { first: 3, records: RECORDS.slice(2), blobs: { [A]: NEXT } };
        assert.deepEqual(await seen('home'), [2, true, trimmed]);
        assert.deepEqual(await seen('old'), [1, true, { first: 1, records: RECORDS, blobs: {} }]);
        assert.deepEqual(await seen('ended'), [2, false, { first: 1, records: [NEXT], blobs: {} }]);
        await fill(await logIn(storage, 'new'));
      }
    });

    it('keeps files, tokens and markers', async t => {
      const [from, url, back] = [temporaryFolder(), await emptyDatabase(), temporaryFolder()];
      const source = await storageAt(t, from);
      const [home, expired] = [await fill(await logIn(source)), await logIn(source, 'second')];
      await home.files.put(A + A, NEXT);
      await commit(home, [TOKENS[1]!]);
      await commit(await fill(expired), [TOKENS[2]!]);
      for (const day of [1, 2]) await expired.age(day, 0);
      await (await fill(await logIn(source, 'third'))).delete();
      await source.close();
      for (const [a, b] of [
        [from, url],
        [from, url],
        [url, back],
      ] as const) {
        assert.deepEqual(await copyVaults(a, b), { vaults: 3, bytes: 200 });
      }
      const storage = await storageAt(t, back);
      assert.deepEqual(await (await logIn(storage)).files.get(A + A), NEXT);
      assert.deepEqual(answersOf(await logIn(storage)), ['secret-changed', 'ok', 'wrong-token']);
      assert.deepEqual(answersOf(await logIn(storage, 'second')), [
        'wrong-token',
        'secret-changed',
        'ok',
      ]);
      assert.equal(answersOf(await logIn(storage, 'third'))[2], 'vault-deleted');
      assert.equal(storage.status.vaults, 1);
    });

    it('gives back the label and the bytes of a folder of release 68aefb55', async () => {
      const [from, url, back] = [temporaryFolder(), await emptyDatabase(), temporaryFolder()];
      restoreFolder('68aefb55', from);
      const id = readdirSync(from).find(name => name.length === 64)!;
      const filesOf = (folder: string) => {
        const names = readdirSync(join(folder, id)).sort();
        const bytes = Buffer.concat(names.map(name => readFileSync(join(folder, id, name))));
        return [names.filter(name => !name.endsWith('.log')), bytes];
      };
      const original = filesOf(from);
      await copyVaults(from, url);
      await copyVaults(url, back);
      assert.deepEqual([filesOf(from), filesOf(back)], [original, original]);
    });
  });
});
