import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';
import { WebSocket } from 'ws';
import { ONLY_THIS_MACHINE } from '../scripts/chromium.ts';
import { untilTrue, within } from '../scripts/lab/processes.ts';
import { ROOT } from '../scripts/root.ts';
import { Deferred } from '../src/kit/waiting.ts';
import { connect, type Client } from '../src/services/access/client/index.ts';
import { CURVE } from '../src/services/access/protocol/proof.ts';
import { collection } from '../src/services/collections/index.ts';
import { medianAndMost } from './quantile.ts';
import { tell, whole, type Row } from './table.ts';

const [CLIENT_COUNT, AT_ONCE, CHANGE_COUNT] = [2_000, 20, 7];
const WAIT_MS = 60_000;

const MODULE = `import { collection } from 'tabring/collections';
import { allow, serve } from 'tabring/gateway';
export default async ring => {
  const row = { '~standard': { version: 1, vendor: 'bench', validate: value => ({ value }) } };
  const rules = [allow(collection(ring, 'news', { row }), { read: 'reader', insert: 'writer' })];
  const gateway = await serve(ring, { rules });
  const { address } = await gateway.create();
  console.log('serving', address, (await gateway.invite({ level: 'writer', uses: ${CLIENT_COUNT} })).secret);
};`;

const newsOf = (client: Client) =>
  collection(client, 'news', { row: v.object({ id: v.number() }) });

/** One change for the WebSocket clients of a real always-on peer. All clients run in this process. */
export async function measureSockets(): Promise<Row> {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  writeFileSync(join(folder, 'peer.js'), MODULE);
  const member = spawn(
    process.execPath,
    [
      ...'--import tsx scripts/member.ts --network bench --serve-signaling 0 --serve-clients 0'.split(
        ' ',
      ),
      `--module=${join(folder, 'peer.js')}`,
      `--data=${join(folder, 'data')}`,
      `--browser-flag=${ONLY_THIS_MACHINE}`,
    ],
    { cwd: ROOT, env: { ...process.env, TABRING_SECRET: 'bench' } },
  );
  const [ended, clients] = [once(member, 'close'), [] as Client[]];
  let log = '';
  for (const stream of [member.stdout, member.stderr]) stream.on('data', text => (log += text));
  try {
    const read = () => /clients: (\S+)[^]*serving (\w+) (\w+)/.exec(log);
    const [, url, address, secret] = (await untilTrue(read, Boolean, WAIT_MS)) ?? [];
    if (!address || !secret) throw new Error(`the always-on peer does not serve:\n${log}`);
    const admit = async (): Promise<void> => {
      const keys = await crypto.subtle.generateKey(CURVE, false, ['sign']);
      const client = await connect({ network: 'bench', address, url, keys, WebSocket });
      clients.push(client);
      await client.accept(secret);
    };
    tell('the always-on peer serves');
    while (clients.length < CLIENT_COUNT) await Promise.all(Array.from({ length: AT_ONCE }, admit));
    tell(`${CLIENT_COUNT} people are admitted`);
    const what = `one change for ${whole(CLIENT_COUNT)} WebSocket clients`;
    return [what, medianAndMost(await timeChanges(clients)), '2 s'];
  } finally {
    await Promise.all(clients.map(client => client.close()));
    member.kill();
    await ended;
    rmSync(folder, { recursive: true });
  }
}

/** From one client's `insert` until the live query of each client has the row. */
async function timeChanges(clients: readonly Client[]): Promise<number[]> {
  const rounds = Array.from({ length: CHANGE_COUNT + 1 }, () => ({
    told: new Set<Client>(),
    done: new Deferred<void>(),
  }));
  for (const client of clients) {
    newsOf(client)
      .where({})
      .observe(({ length }) => {
        if (rounds[length]?.told.add(client).size === clients.length) rounds[length].done.reach();
      });
  }
  const times: number[] = [];
  for (const [id, { done }] of rounds.entries()) {
    const startMs = performance.now();
    if (id > 0) await newsOf(clients[0] as Client).insert({ id });
    await within('the change', WAIT_MS, done.reached);
    if (id > 0) times.push(performance.now() - startMs);
    await sleep(500);
  }
  return times;
}
