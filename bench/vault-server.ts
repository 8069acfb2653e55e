import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { helloOf, recordOf, VaultClient } from '../scripts/lab/vault-client.ts';
import { ROOT } from '../scripts/root.ts';
import { startSignalingProcess, type SignalingProcess } from '../scripts/signaling-process.ts';
import { RECORD_BYTES_MAX, REQUEST_COUNT_MAX } from '../src/runtime/vault/frames.ts';
import { table, tell, whole, type Row } from './table.ts';

const VAULT_COUNT = 1_000;
const BUSY_COUNT = 100;
const BUSY_MS = 20_000;
const SMALL = recordOf('small', 1_000);
const LARGE = recordOf('large', RECORD_BYTES_MAX);

/** What one of `BUSY_COUNT` concurrent tabs does. */
type Load = (server: SignalingProcess, index: number) => Promise<void>;

const create: Load = async (server, index) => {
  for (let vault = index; vault < VAULT_COUNT; vault += BUSY_COUNT) {
    const tab = await VaultClient.join(server, helloOf(`${vault}`));
    await tab.replace(SMALL);
    await tab.close();
  }
};

const write: Load = async (server, index) => {
  const tab = await VaultClient.join(server, helloOf(`${index}`));
  let { last } = await tab.load();
  for (const endMs = performance.now() + BUSY_MS; performance.now() < endMs;) {
    await Promise.all([tab.append(++last, SMALL), sleep(100)]);
    if (last % 10 === 0) await tab.renew();
  }
  if (index === 0) tell(`one runner wrote ${last - 1} records in ${BUSY_MS / 1_000} s`);
};

const compact: Load = async (server, index) => {
  const tab = await VaultClient.join(server, helloOf(`${index}`));
  for (let round = 0; round < 2; round++) {
    const first = (await tab.ask({ type: 'open' })).last + 1;
    await times(REQUEST_COUNT_MAX, i =>
      tab.append(first + i, LARGE, { beginsSegment: i === 0, isDurable: false }),
    );
    await tab.ask({ type: 'trim', first });
    await tab.load();
  }
};

const getRefused: Load = async (server, index) => {
  for (let round = 0; round < 10; round++) {
    const hello = helloOf(`new ${index} ${round}`);
    await assert.rejects(VaultClient.join(server, { ...hello, network: helloOf('0').network }), {
      code: 'wrong-token',
    });
    const tab = await VaultClient.join(server, hello);
    await assert.rejects(tab.replace(LARGE), { code: 'full' });
    tab.socket.send(Buffer.alloc(2 * RECORD_BYTES_MAX));
    assert.equal(await tab.closed, 1009);
  }
};

const neverRead: Load = async (server, index) => {
  const tab = await VaultClient.join(server, helloOf(`${index}`));
  const { first: from } = await tab.ask({ type: 'open' });
  tab.socket.pause();
  for (let id = 0; id < 60; id++) tab.send({ type: 'read', id, term: tab.term, from });
  await sleep(BUSY_MS);
  tab.socket.terminate();
};

const LOADS: readonly (readonly [what: string, load: Load, target?: string])[] = [
  ['while they are created', create],
  ['at rest', async () => {}],
  ['100 write 1 kB up to ten times a second', write, '150 MB'],
  ['100 compact and read 1 MiB at once, twice', compact, '150 MB'],
  ['3,000 refusals: wrong token, too many vaults, oversized frame', getRefused],
  ['100 tabs ask for 15 MiB each, and do not read', neverRead],
];

/** The peak resident memory of the built signaling server, which is restarted for each load. Needs Linux. */
export async function measure(): Promise<string> {
  const script = join(ROOT, 'dist/tabring-signaling.js');
  if (!existsSync(script)) throw new Error('The server is not built: run npm run build first.');
  const folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const args = ['--vaults', folder, '--vault-rate', `${VAULT_COUNT}`];
  const rows: Row[] = [];
  for (const [what, load, target = ''] of LOADS) {
    tell(what);
    const server = await startSignalingProcess({ port: 0, host: '127.0.0.1', script, args });
    try {
      await times(BUSY_COUNT, index => load(server, index));
      const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'));
      rows.push([what, `${whole((Number(peak?.[1]) * 1024) / 1e6)} MB`, target]);
    } finally {
      await server.stop();
    }
  }
  return table(['a signaling server with 1,000 vaults', 'peak memory', 'target'], rows);
}

function times(count: number, task: (index: number) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, index) => task(index)));
}
