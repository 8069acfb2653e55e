/*
 * Goal: whenever the server is killed, the old log or the new one is whole, and nothing staged stays. Method: a tab raises
 * the format and replaces the log by a staged generation. The real server is killed before its first step, then before
 * its second, and so on, until the tab finishes.
 */

import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Postgres, postgresSkipReason, sql } from '../../../scripts/lab/postgres.ts';
import { Disconnected, helloOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { hashOf } from '../../../signaling/vaults/files.ts';
import type { Storage, VaultLog } from '../../../signaling/vaults/storage.ts';
import { TAG_BYTES } from '../../../src/runtime/vault/frames.ts';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { long } from '../../support/scale.ts';
import { changeToken, NEW as CHANGED } from './vault-access.ts';
import { A, B, contentsOf, fill, NEXT, RECORDS, storageAt } from './vault-conformance.ts';

const HELLO = helloOf('home');
const ID = hashOf(HELLO.token);
const NEW = { first: 1, records: [NEXT, NEXT, NEXT], blobs: { [A]: NEXT, [B]: NEXT } };
const command = [
  '--import',
  new URL('vault-steps-hook.mjs', import.meta.url).href,
  await builtSignaling(),
];

type Place = {
  create(): string | Promise<string>;
  /** The number of generations of which anything is stored. */
  countGenerations(place: string): Promise<number>;
};

const ROOT = temporaryFolder();
const newFolder = (): string => mkdtempSync(join(ROOT, 'vaults-'));

const FOLDER: Place = {
  create: newFolder,
  async countGenerations(place) {
    const files = existsSync(join(place, ID)) ? readdirSync(join(place, ID)) : [];
    return new Set(files.filter(name => /^\d/.test(name)).map(name => parseInt(name))).size;
  },
};

/** Starts a server that is killed before this step. Null if the step is part of the start, as the first three are with a database. */
async function startUntil(
  step: number,
  kind: Place,
  place: string,
): Promise<SignalingProcess | null> {
  const options = { port: 0, host: '127.0.0.1', args: ['--vaults', place], command };
  try {
    return await SignalingProcess.start({ ...options, env: { KILL_AT: String(step) } });
  } catch (error) {
    if (kind === FOLDER || step > 3) throw error;
    return null;
  }
}

async function replaceLog(server: SignalingProcess, onCommit: () => void): Promise<void> {
  const tab = await VaultClient.join(server, HELLO);
  const replaces = (await tab.load()).records.at(-1)?.subarray(-TAG_BYTES) ?? null;
  await tab.ask({ type: 'stage' });
  for (const name of [A, B]) await tab.ask({ type: 'putBlob', name, bytes: NEXT, isStaged: true });
  for (const number of [1, 2, 3]) {
    await tab.append(number, NEXT, {
      beginsSegment: number === 3,
      isDurable: false,
      isStaged: true,
    });
  }
  onCommit();
  await tab.ask({ type: 'commit', replaces });
}

async function visit<Result>(
  storage: Storage,
  use: (log: VaultLog) => Promise<Result>,
): Promise<Result> {
  const result = await storage.use(ID, async log => {
    await log.refresh();
    log.network = hashOf(HELLO.network);
    await log.open(1);
    return use(log);
  });
  await storage.close();
  return result;
}

async function killAtEachStep(t: TestContext, kind: Place, hasLog: boolean): Promise<void> {
  const old = { first: 1, records: hasLog ? RECORDS : [], blobs: {} };
  for (let step = 1; step < 40; step++) {
    const place = await kind.create();
    await visit(await storageAt(t, place), async log => hasLog && fill(log, 1));
    let [isCommitting, isCommitted] = [false, false];
    const server = await startUntil(step, kind, place);
    if (!server) continue;
    try {
      await replaceLog(server, () => (isCommitting = true));
      isCommitted = true;
    } catch (error) {
      if (!(error instanceof Disconnected)) throw error;
    } finally {
      await server.stop('SIGKILL');
    }
    const [format, contents] = await visit(
      await storageAt(t, place),
      async log => [log.format, await contentsOf(log)] as const,
    );
    const isNew = isCommitted || (isCommitting && isDeepStrictEqual(contents, NEW));
    assert.deepEqual(contents, isNew ? NEW : old, `killed before step ${step}`);
    if (isNew) assert.equal(format, 2);
    assert.equal(await kind.countGenerations(place), Number(hasLog) + Number(isNew));
    if (isCommitted) return assert.ok(step > 8, `only ${step} steps`);
  }
  assert.fail('the tab never finished');
}

/** What is left of a vault with one record and one piece: the answers to both tokens, and the numbers of generations and pieces. */
const ACCESS = {
  before: [[undefined, 'wrong-token'], 1, 1],
  changed: [['secret-changed', undefined], 1, 1],
  deleted: [['vault-deleted', 'wrong-token'], 0, 0],
};

async function killEachChange(
  t: TestContext,
  kind: Place,
  end: 'changed' | 'deleted',
): Promise<void> {
  for (let step = 1; step < 40; step++) {
    const place = await kind.create();
    const record = await visit(await storageAt(t, place), async log => {
      await log.replace(NEXT, { isEnd: false, format: 2 });
      await log.files.put(A + A, NEXT);
      return log.read(1);
    });
    const server = await startUntil(step, kind, place);
    if (!server) continue;
    let isDone = false;
    try {
      const tab = await VaultClient.join(server, HELLO);
      await tab.load();
      await (end === 'changed' ? changeToken(tab) : tab.ask({ type: 'deleteVault' }));
      isDone = true;
    } catch (error) {
      if (!(error instanceof Disconnected)) throw error;
    } finally {
      await server.stop('SIGKILL');
    }
    const left = await visit(await storageAt(t, place), async log => {
      if (log.exists) assert.deepEqual(await log.read(1), record);
      const answers = [HELLO, CHANGED].map(({ token }) => log.refusalOf(token)?.code);
      return [answers, await kind.countGenerations(place), (await log.files.list('', '')).length];
    });
    const isBefore = !isDone && isDeepStrictEqual(left, ACCESS.before);
    assert.deepEqual(left, isBefore ? ACCESS.before : ACCESS[end], `killed before step ${step}`);
    if (isDone) return assert.ok(step > 3, `only ${step} steps`);
  }
  assert.fail('the tab never finished');
}

describe('a server that is killed at each step', () => {
  it('replaces a log of format 1 in a folder', t => killAtEachStep(t, FOLDER, true));
  long(it)('creates a log in a folder', t => killAtEachStep(t, FOLDER, false));
  it('has one token that works', t => killEachChange(t, FOLDER, 'changed'));
  long(it)('has deleted all of a vault, or nothing', t => killEachChange(t, FOLDER, 'deleted'));

  describe('with PostgreSQL', { skip: postgresSkipReason }, () => {
    let postgres: Postgres;
    before(async () => void (postgres = await Postgres.start()));
    after(() => postgres.stop());
    const generations =
      'select generation from tabring_records union select generation from tabring_blobs';
    const database: Place = {
      create: () => postgres.newDatabase(),
      countGenerations: async url => (await sql(url, generations)).length,
    };
    it('replaces a log of format 1', t => killAtEachStep(t, database, true));
    long(it)('creates a log', t => killAtEachStep(t, database, false));
    long(it)('has one token that works', t => killEachChange(t, database, 'changed'));
    long(it)('has deleted all, or nothing', t => killEachChange(t, database, 'deleted'));
  });
});
