import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { FileMarks } from '../../../signaling/marks/file-marks.ts';
import { HEADER, lineOf, parseMarks } from '../../../signaling/marks/format.ts';
import { startSignaling } from '../../../signaling/server.ts';
import type { Mark } from '../../../src/runtime/rendezvous/mark-store.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { Page, request, withServer } from './clients.ts';
import { claim, isMarked, markOf, write } from './mark-clients.ts';

const SEED = { seed: 1 };

const newFile = (): string => join(temporaryFolder(), 'marks');
const openFile = (path: string) => FileMarks.open(path, { prepare: () => Promise.resolve() });

describe('a network of --always-on', () => {
  const away = { keeperCount: 0, isCrowd: false, forMs: null, isAlwaysOn: true };
  const AWAY = {
    protocol: 1,
    type: 'wait',
    waitMs: 1_000,
    isAlwaysOnAway: true,
    isMarked: true,
    away,
  };

  it('makes new devices wait together until the always-on peer has founded', () =>
    withServer({ alwaysOn: ['net'] }, async server => {
      const [a, b] = [await Page.open(server, 'a'), await Page.open(server, 'b')];
      for (const page of [a, b, a]) assert.deepEqual(await page.introduce(), AWAY);
      const peer = await Page.open(server, 'peer');
      const answer = await peer.ask('introduce', { holdsStore: false, isAlwaysOn: true });
      assert.equal(answer['type'], 'found');
      assert.deepEqual(await a.introduce(), { protocol: 1, type: 'wait', waitMs: 200 });
      await peer.ask('register');
      assert.deepEqual((await b.introduce())['members'], ['peer']);
      assert.equal(await isMarked(server, 'another'), false);
    }));

  it('lets a page with a store found', () =>
    withServer({ alwaysOn: ['net'] }, async server => {
      assert.deepEqual(await (await Page.open(server, 'a')).introduce(), AWAY);
      assert.equal((await (await Page.open(server, 'b')).introduce(true))['type'], 'found');
    }));

  it('does not call the peer away while members may still reconnect', () =>
    withServer({ alwaysOn: ['net'], rendezvous: { graceMs: 60_000 } }, async server => {
      const answer = await (await Page.open(server, 'a')).introduce();
      assert.deepEqual(answer, { protocol: 1, type: 'wait', waitMs: 1_000 });
    }));

  it('needs a valid name', async () => {
    await assert.rejects(startSignaling({ port: 0, alwaysOn: [''] }), /1 to 128 characters/);
  });
});

describe('the file of marks', () => {
  for (const place of ['marksFile', 'vaults']) {
    it(`outlasts restarts until the keeper drops its data, with ${place}`, async () => {
      const options = { [place]: newFile() };
      await withServer(options, server => write(server, 'the club'));
      await withServer(options, async server => {
        assert.equal(server.marks?.count, 1);
        assert.doesNotMatch(readFileSync(server.marks.place, 'utf8'), /club/);
        assert.equal(await isMarked(server, 'the club'), true);
        assert.match(await (await fetch(`${server.url}/metrics`)).text(), /_marks 1\n/);

        const body = JSON.stringify({ action: 'drop', network: 'the club', keeper: 'writer' });
        const { json } = await request(`${server.url}/rendezvous`, { method: 'POST', body });
        assert.equal(json['type'], 'dropped');
      });
      await withServer(options, async server => assert.equal(server.marks?.count, 0));
    });
  }

  it('is converted from that of 0.9.0', async () => {
    const marksFile = newFile();
    writeFileSync(marksFile, `${JSON.stringify(['closed shop'], null, 2)}\n`);
    for (let start = 0; start < 2; start++) {
      await withServer({ marksFile }, async server => {
        assert.equal(await isMarked(server, 'closed shop'), true);
        assert.doesNotMatch(readFileSync(marksFile, 'utf8'), /shop/);
      });
    }
  });

  it('loses only a last line that a crash has cut off', async () => {
    const marksFile = newFile();
    await withServer({ marksFile }, server => write(server, 'first'));
    appendFileSync(marksFile, lineOf('torn', markOf('ann')).slice(0, 30));
    await withServer({ marksFile }, server => write(server, 'second'));
    await withServer({ marksFile }, async server => assert.equal(server.marks?.count, 2));
  });

  it('stops the start, and stays as it is, if it is damaged or is something else', async () => {
    const marksFile = newFile();
    const damaged = HEADER + lineOf('net', markOf('ann')).replace('net', 'met');
    for (const [text, message] of [
      [damaged, /line 2 is damaged/],
      ['{"name": "my-app"}', /no file of marks/],
    ] as const) {
      writeFileSync(marksFile, text);
      await assert.rejects(startSignaling({ port: 0, marksFile }), message);
      assert.equal(readFileSync(marksFile, 'utf8'), text);
    }
  });

  it('grants no first write on a full disk, still serves keepers, and recovers', async t => {
    const marksFile = newFile();
    const any = await open(import.meta.filename);
    await any.close();

    await withServer({ marksFile, onError: () => {} }, async server => {
      await write(server, 'earlier');
      const full = t.mock.method(
        Object.getPrototypeOf(any) as FileHandle,
        'appendFile',
        async function (this: FileHandle, text: string) {
          await this.write(text.slice(0, 10));
          throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
        },
      );

      const [ann, bob] = await Page.openAll(server, 'ann', 'bob');
      assert.equal(await claim(ann, 'new', 'wanted'), 'marks-failed');
      assert.equal(await claim(ann, 'new', 'wanted'), 'marks-failed');
      assert.equal(await claim(bob, 'old', 'kept'), 'own');
      assert.equal(await isMarked(server, 'earlier'), true);
      assert.equal((await request(`${server.url}/health`)).status, 503);

      full.mock.restore();
      assert.equal((await request(`${server.url}/health`)).status, 200);
      assert.equal(await claim(ann, 'new', 'wanted'), 'own');
    });
    await withServer({ marksFile }, async server => assert.equal(server.marks?.count, 3));
  });

  it('is compacted while the server runs, and loses no change meanwhile', async () => {
    const path = newFile();
    const marks = await openFile(path);
    const networks = Array.from({ length: 600 }, (_, i) => `net${i}`);
    for (let round = 0; round < 12; round++) {
      const changes: Promise<unknown>[] = [];
      for (const [index, network] of networks.entries()) {
        changes.push(marks.update(network, () => markOf(`round${round}`)));
        if (index % 100 === 0) await new Promise(setImmediate);
      }
      await Promise.all(changes);
    }

    const stored = parseMarks(readFileSync(path, 'utf8'));
    assert.ok(stored.lineCount <= 2_800, `${stored.lineCount} lines`);
    assert.deepEqual(stored.marks, new Map(networks.map(one => [one, markOf('round11')])));
  });

  it('is written again after it was removed, and keeps what the former server has added', async () => {
    const path = newFile();
    const [former, next] = [await openFile(path), await openFile(path)];
    await next.update('a', () => markOf('ann'));
    rmSync(path);
    await former.update('b', () => markOf('bob'));
    await next.expire(0);
    assert.deepEqual([...parseMarks(readFileSync(path, 'utf8')).marks.keys()], ['a', 'b']);
  });
});

describe('the parser of that file', () => {
  const text = fc.string({ unit: 'binary', maxLength: 8 });
  const time = fc.option(fc.nat());
  const keeper = fc.record({ id: text, lineage: text, untilMs: time }, { noNullPrototype: true });
  const keepers = fc.array(keeper, { minLength: 1, maxLength: 3 });
  const mark = fc.record(
    { keepers, isCrowd: fc.boolean(), seenAtMs: time, source: text },
    { noNullPrototype: true },
  );
  const changes = fc.array(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.option(mark)));

  type Changes = readonly (readonly [string, Mark | null])[];
  const fileOf = (all: Changes): string => HEADER + all.map(one => lineOf(...one)).join('');
  const marksOf = (all: Changes) => new Map([...new Map(all)].filter(([, one]) => one !== null));

  it('reads every complete line of a file that is cut anywhere', async () => {
    const property = fc.property(changes, fc.nat(), (all, at) => {
      const whole = fileOf(all);
      const cut = whole.slice(0, whole.length - (at % (whole.length - HEADER.length + 1)));
      const lineCount = cut.split('\n').length - 2;
      const marks = marksOf(all.slice(0, lineCount));
      assert.deepEqual(parseMarks(cut), { marks, lineCount, isComplete: cut.endsWith('\n') });
    });
    await fc.assert(property, SEED);
  });

  it('refuses a file with any changed character before its last line end', async () => {
    const property = fc.property(changes, fc.nat(), fc.nat(127), (all, at, code) => {
      const whole = fileOf(all);
      const index = at % (whole.length - 1);
      const changed = whole.slice(0, index) + String.fromCharCode(code) + whole.slice(index + 1);
      fc.pre(changed !== whole);
      assert.throws(() => parseMarks(changed), /is damaged|no file of marks/);
    });
    await fc.assert(property, SEED);
  });
});
