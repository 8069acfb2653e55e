import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Postgres, postgresSkipReason } from '../scripts/lab/postgres.ts';
import { blobNameOf, helloOf, recordOf, VaultClient } from '../scripts/lab/vault-client.ts';
import { ROOT } from '../scripts/root.ts';
import { startSignalingProcess, type SignalingProcess } from '../scripts/signaling-process.ts';
import {
  RECORD_BYTES_MAX,
  REQUEST_BYTES_MAX,
  REQUEST_COUNT_MAX,
} from '../src/runtime/vault/frames.ts';
import { table, tell, whole, type Row } from './table.ts';

const VAULT_COUNT = 1_000;
const BUSY_COUNT = 100;
const BUSY_MS = 20_000;
const APPEND_MS = 5_000;
const SMALL = recordOf('small', 1_000);
const LARGE = recordOf('large', RECORD_BYTES_MAX);

/** What one of `BUSY_COUNT` concurrent tabs does. */
type Load = (server: SignalingProcess, index: number) => Promise<void>;

const creating =
  (from: number, to: number): Load =>
  async (server, index) => {
    for (let vault = from + index; vault < to; vault += BUSY_COUNT) {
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
    tab.socket.send(Buffer.alloc(REQUEST_BYTES_MAX + 1));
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

const neverReadBlobs: Load = async (server, index) => {
  const tab = await VaultClient.join(server, helloOf(`${index}`));
  const name = blobNameOf('large');
  await tab.ask({ type: 'putBlob', name, bytes: LARGE });
  tab.socket.pause();
  const names = [name, name, name, name];
  for (let id = 0; id < 60; id++) tab.send({ type: 'getBlobs', id, names });
  await sleep(BUSY_MS);
  tab.socket.terminate();
};

const LOADS: readonly (readonly [what: string, load: Load, target?: string])[] = [
  ['while they are created', creating(0, VAULT_COUNT)],
  ['at rest', async () => {}],
  ['100 write 1 kB up to ten times a second', write, '150 MB'],
  ['100 compact and read 1 MiB at once, twice', compact, '150 MB'],
  ['3,000 refusals: wrong token, too many vaults, oversized frame', getRefused],
  ['100 tabs ask for 15 MiB each, and do not read', neverRead],
  ['the same with blobs', neverReadBlobs],
];

/** The peak resident memory of the built signaling server, which is restarted for each load. Needs Linux. */
export async function measure(): Promise<string> {
  const folder = newFolder();
  const rows: Row[] = [];
  for (const [what, load, target = ''] of LOADS) {
    tell(what);
    await withServer(folder, VAULT_COUNT, async server => {
      await times(BUSY_COUNT, index => load(server, index));
      rows.push([what, peakMemoryOf(server), target]);
    });
  }
  return table(['a signaling server with 1,000 vaults', 'peak memory', 'target'], rows);
}

/** Durable appends and the server's memory, with 1,000 and 10,000 vaults in a folder and in PostgreSQL. Needs Linux. */
export async function measureStorages(): Promise<string> {
  const rows = await measureStorage('folder', newFolder());
  if (postgresSkipReason) tell(`PostgreSQL is left out: ${postgresSkipReason}`);
  else {
    const postgres = await Postgres.start();
    try {
      rows.push(...(await measureStorage('PostgreSQL', postgres.url)));
    } finally {
      await postgres.stop();
    }
  }
  const appends = ['appends/s, 1 runner', `${BUSY_COUNT} runners`];
  return table(['storage', 'vaults', 'start', 'memory at rest', ...appends, 'peak memory'], rows);
}

async function measureStorage(name: string, place: string): Promise<string[][]> {
  const rows: string[][] = [];
  for (const [from, count] of [
    [0, VAULT_COUNT],
    [VAULT_COUNT, 10 * VAULT_COUNT],
  ] as const) {
    tell(`${name}: ${count} vaults`);
    await withServer(place, count, server =>
      times(BUSY_COUNT, i => creating(from, count)(server, i)),
    );
    const startMs = performance.now();
    await withServer(place, count, async server => {
      const atRest = [
        `${((performance.now() - startMs) / 1_000).toFixed(1)} s`,
        peakMemoryOf(server),
      ];
      const rates = [await appendRate(server, 1), await appendRate(server, BUSY_COUNT)];
      rows.push([name, whole(count), ...atRest, ...rates.map(whole), peakMemoryOf(server)]);
    });
  }
  return rows;
}

/** Each runner has a vault of its own, and waits for one durable record of 1 kB before it sends the next. */
async function appendRate(server: SignalingProcess, runnerCount: number): Promise<number> {
  const runners = await times(runnerCount, async index => {
    const tab = await VaultClient.join(server, helloOf(`${index}`));
    return { tab, last: (await tab.ask({ type: 'open' })).last };
  });
  const startMs = performance.now();
  let count = 0;
  const keepAppending = async ({ tab, last }: (typeof runners)[number]): Promise<void> => {
    for (let number = last + 1; performance.now() < startMs + APPEND_MS; number++) {
      await tab.append(number, SMALL);
      count += 1;
    }
    await tab.close();
  };
  await Promise.all(runners.map(keepAppending));
  return count / ((performance.now() - startMs) / 1_000);
}

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function withServer(
  place: string,
  vaultCount: number,
  use: (server: SignalingProcess) => Promise<unknown>,
): Promise<void> {
  const script = join(ROOT, 'dist/tabring-signaling.js');
  if (!existsSync(script)) throw new Error('The server is not built: run npm run build first.');
  const args = ['--vaults', place, `--vault-count=${vaultCount}`, `--vault-rate=${vaultCount}`];
  const server = await startSignalingProcess({ port: 0, host: '127.0.0.1', script, args });
  try {
    await use(server);
  } finally {
    await server.stop();
  }
}

function peakMemoryOf({ pid }: SignalingProcess): string {
  const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return `${whole((Number(peak?.[1]) * 1024) / 1e6)} MB`;
}

function times<Result>(count: number, task: (index: number) => Promise<Result>): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => task(index)));
}
