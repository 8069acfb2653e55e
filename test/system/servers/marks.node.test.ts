import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { Postgres, postgresSkipReason, sql } from '../../../scripts/lab/postgres.ts';
import { PgMarks } from '../../../signaling/marks/pg-marks.ts';
import type { SignalingServer } from '../../../signaling/server.ts';
import { Database } from '../../../signaling/vaults/postgres/database.ts';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { Page } from '../signaling/clients.ts';
import { claim, isMarked, markOf } from '../signaling/mark-clients.ts';

const COMMAND = await builtSignaling();
const TEST = { timeout: 60_000 };

/** Kills the server just before it answers that a first write is granted. */
const KILL_BEFORE_GRANT = `data:text/javascript,${encodeURIComponent(`
  import { ServerResponse } from 'node:http';
  const { end } = ServerResponse.prototype;
  ServerResponse.prototype.end = function (body) {
    if (String(body).includes('"mark":"own"')) process.kill(process.pid, 'SIGKILL');
    return end.call(this, body);
  };`)}`;

async function start(t: TestContext, args: readonly string[], hook?: string) {
  const running = await SignalingProcess.start({
    port: 0,
    host: '127.0.0.1',
    args: ['--grace-ms=0', ...args],
    command: hook === undefined ? [COMMAND] : ['--import', hook, COMMAND],
  });
  const close = (): Promise<void> => running.stop('SIGKILL');
  t.after(close);
  return { url: running.url, port: running.port, close } satisfies SignalingServer;
}

async function killBeforeGrant(t: TestContext, args: readonly string[]): Promise<void> {
  const first = await start(t, args, KILL_BEFORE_GRANT);
  await assert.rejects(claim(await Page.open(first, 'ann'), 'killed', 'wanted'));
  await first.close();

  const second = await start(t, args);
  assert.equal(await isMarked(second, 'killed'), true);
  const [ann, bob] = await Page.openAll(second, 'ann', 'bob');
  assert.equal(await claim(bob, 'killed', 'wanted'), 'other');
  assert.equal(await claim(ann, 'killed', 'wanted'), 'own');
}

describe('marks in a file', () => {
  it('keep a first write for its lineage if the server is killed before it answers', TEST, t =>
    killBeforeGrant(t, ['--marks', join(temporaryFolder(), 'marks')]),
  );
});

describe('marks in PostgreSQL', { skip: postgresSkipReason }, () => {
  let postgres: Postgres;
  before(async () => void (postgres = await Postgres.start()));
  after(() => postgres.stop());

  it('keep a first write for its lineage if the server is killed before it answers', TEST, t =>
    killBeforeGrant(t, ['--vaults', postgres.url]),
  );

  it('grant one first write among two processes, and outlast the kill of one', TEST, async t => {
    const args = ['--vaults', postgres.url];
    const [first, second] = await Promise.all([start(t, args), start(t, args)]);
    const [ann, bob] = [await Page.open(first, 'ann'), await Page.open(second, 'bob')];
    for (let race = 0; race < 20; race++) {
      const claims = [ann, bob].map(page => claim(page, `race${race}`, 'wanted'));
      assert.deepEqual(new Set(await Promise.all(claims)), new Set(['own', 'other']));
    }

    // Bob is reading an empty network when Ann writes at the other process.
    bob.messages.length = 0;
    assert.equal(await claim(bob, 'club', 'none'), 'free');
    assert.equal(await claim(ann, 'club', 'wanted'), 'own');
    await first.close();
    assert.deepEqual((await bob.received('MARKED'))['payload'], { lineages: ['ann'] });
    assert.equal(await isMarked(second, 'club'), true);
  });

  it('evict those of the address that has the most, and expire', TEST, async t => {
    await sql(postgres.url, 'drop table if exists tabring_marks');
    const database = new Database(postgres.url, error => assert.fail(error));
    t.after(() => database.close());
    const marks = await PgMarks.open(database, 5);

    await marks.update('club', () => markOf('ann', 'ann'));
    await marks.update('crowd', () => ({ ...markOf('eve', 'eve'), isCrowd: true }));
    for (let i = 0; i < 10; i++) await marks.update(`flood${i}`, () => markOf('eve', 'eve'));
    const keepers = [{ id: 'bob', lineage: 'L', untilMs: 1_000 }];
    await marks.update('memory', () => ({ ...markOf('bob', 'bob'), keepers }));

    await marks.expire(999);
    assert.equal(marks.count, 5);
    await marks.expire(1_000);
    const rows = await database.query('select network from tabring_marks order by 1');
    const left = ['club', 'crowd', 'flood8', 'flood9'].map(network => ({ network }));
    assert.deepEqual(rows, left);
    assert.deepEqual(await marks.read('club'), markOf('ann', 'ann'));
  });
});
