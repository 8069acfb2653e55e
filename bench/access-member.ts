import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import { ONLY_THIS_MACHINE } from '../scripts/chromium.ts';
import { untilTrue } from '../scripts/lab/processes.ts';
import { ROOT } from '../scripts/root.ts';
import { connect, type Client } from '../src/services/access/client/index.ts';
import { CURVE } from '../src/services/access/protocol/proof.ts';
import { tell } from './table.ts';

export const WAIT_MS = 60_000;
const AT_ONCE = 20;

const MODULE = `import { collection } from 'tabring/collections';
import { allow, serve } from 'tabring/gateway';
export default async ring => {
  const row = { '~standard': { version: 1, vendor: 'bench', validate: value => ({ value }) } };
  const terms = { read: 'visitor', insert: 'writer', update: 'writer' };
  const rules = ['news', 'scores'].map(name => allow(collection(ring, name, { row }), terms));
  const gateway = await serve(ring, { rules });
  const { address } = await gateway.create();
  console.log('serving', address, (await gateway.invite({ level: 'writer', uses: 10000 })).secret);
};`;

export interface Member {
  readonly pid: number;
  /** Connects clients, which all run in this process. `each` is called as soon as one is there. */
  connect(
    count: number,
    level: 'visitor' | 'writer',
    each?: (client: Client) => void,
  ): Promise<Client[]>;
}

/** Runs `work` beside a real always-on peer that serves the collections `news` and `scores` over WebSockets. */
export async function withMember<T>(work: (member: Member) => Promise<T>): Promise<T> {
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
  const [ended, all] = [once(member, 'close'), [] as Client[]];
  let log = '';
  for (const stream of [member.stdout, member.stderr]) stream.on('data', text => (log += text));
  try {
    const read = () => /clients: (\S+)[^]*serving (\w+) (\w+)/.exec(log);
    const [, url, address, secret] = (await untilTrue(read, Boolean, WAIT_MS)) ?? [];
    if (!address || !secret) throw new Error(`the always-on peer does not serve:\n${log}`);
    tell('the always-on peer serves');
    const connectAll: Member['connect'] = async (count, level, each) => {
      const start = all.length;
      const add = async (): Promise<void> => {
        const keys = await crypto.subtle.generateKey(CURVE, false, ['sign']);
        const client = await connect({ network: 'bench', address, url, keys, WebSocket });
        all.push(client);
        if (level !== 'visitor') await client.accept(secret);
        each?.(client);
      };
      for (let left = count; left > 0; left -= AT_ONCE) {
        await Promise.all(Array.from({ length: Math.min(left, AT_ONCE) }, add));
      }
      tell(`${count} ${level}s are there`);
      return all.slice(start);
    };
    return await work({ pid: member.pid ?? 0, connect: connectAll });
  } finally {
    await Promise.all(all.map(client => client.close()));
    member.kill();
    await ended;
    rmSync(folder, { recursive: true });
  }
}
