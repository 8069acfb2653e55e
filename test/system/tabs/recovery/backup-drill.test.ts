import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import type { Status } from '../../../../member/status/status.ts';
import { startSignaling, type SignalingServer } from '../../../../signaling/server.ts';
import { long } from '../../../support/scale.ts';
import { Operator, type Run } from '../operator.ts';

/* Goal: `backup` without optional flags saves a whole application. Each test builds on the one before. */

/** Fills an empty network. In one with data, it prints what a member of the group and a worker find. */
const CLUB = `import { collection } from 'tabring/collections';
import { allow, serve } from 'tabring/gateway';
import { queue } from 'tabring/queues';
const open = store => collection(store, 'bills', { files: ['receipt'], indexes: { byTeam: ['team'] } });
export default async (ring, files) => {
  const [bills, mails] = [open(ring), queue(ring, 'mails')];
  const gateway = await serve(ring, { rules: [allow(bills, { group: 'team', read: 'reader' })] });
  if (!(await bills.get(1))) {
    await gateway.create();
    const ann = await gateway.connect({ device: 'ann' });
    await ann.accept(await gateway.invite({ level: 'reader' }));
    const { id: team } = await gateway.groups.create({ label: 'Garden' });
    await gateway.groups.setLevel(team, ann.user.id, 'writer');
    await bills.insert({ id: 1, team, receipt: await files.add('seeds '.repeat(100_000)) });
    await mails.send('remind');
    return console.log('filled');
  }
  await gateway.resume();
  const { team } = await bills.get(1);
  const [{ level }] = await gateway.groups.members(team);
  const bob = await gateway.connect({ device: 'bob' });
  await bob.accept(await gateway.invite({ level: 'reader' }));
  await gateway.groups.setLevel(team, bob.user.id, 'reader');
  const text = await (await open(bob).file(1, 'receipt')).text();
  const [{ label }] = await gateway.groups.list({ all: true });
  mails.work(({ body }) => console.log('found', label, level, text === 'seeds '.repeat(100_000), body));
};`;

describe('a default backup', () => {
  let signaling: SignalingServer;
  let operator: Operator;
  let peer: Run;

  before(async () => {
    signaling = await startSignaling({ port: 0, rendezvous: { graceMs: 0 } });
    operator = new Operator(signaling.url, 'a secret that is long enough for a gateway');
    writeFileSync(operator.path('club.js'), CLUB);
  });
  after(async () => {
    await operator.stopAll();
    await signaling.close();
  });

  it('brings back rows, groups, attachments and queues after the disk is lost', async () => {
    peer = operator.run('--network club --module club.js --space 1G --data lost');
    await peer.said(/filled/);
    await operator.run('backup --network club --out club.tabring').ends(0, /1 file/);
    assert.doesNotMatch(peer.output, /keeps no files/);
    await peer.stop();
    rmSync(operator.path('lost'), { recursive: true });
    mkdirSync(operator.path('new/partial-restore-killed'), { recursive: true });
    await operator.run('--network club --data new').ends(1, /has not finished/);
    await operator.run('restore club.tabring --network club --data new --replace --yes').ends(0);
    peer = operator.run('--network club --module club.js --space 1G --data new');
    await peer.said(/found Garden writer true remind/);
  });

  long(it)(
    'is written without a file that nobody serves, and is a problem, and keeps the complete one',
    async () => {
      await peer.stop();
      peer = operator.run('--network club --data new --serve-status 0');
      await peer.said(/warning: rows have attachments, but this peer keeps no files/);
      const complete = readFileSync(operator.path('club.tabring'));
      const backup = 'backup --network club --out club.tabring';
      await operator.run(backup).ends(0, /lacks 1 pinned file[^]*\(away\)/);
      await operator.run(`${backup} --files`).ends(1, /lacks 1 pinned file/);
      await operator.run('verify club.tabring').ends(1, /lacks 1 pinned file/);
      assert.deepEqual(readFileSync(operator.path('club.tabring.kept')), complete);
      await peer.said(/problem: the last backup lacks 1 file/);
      const response = await fetch((await peer.said(/http:\S+\/health/))[0]);
      const { problems } = (await response.json()) as Status;
      assert.deepEqual([response.status, problems.map(({ code }) => code)], [503, ['backup']]);

      await operator.run(`${backup} --no-files`).ends(0, /WITHOUT files/);
      assert.ok(existsSync(operator.path('club.tabring.kept')));
    },
  );
});
