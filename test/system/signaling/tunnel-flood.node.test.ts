import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import type { SignalingServer } from '../../../signaling/server.ts';
import { builtSignaling } from '../../support/runner/built.ts';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { request } from './clients.ts';
import { pairOf, type TunnelClient } from './tunnel-clients.ts';

const MIB = 2 ** 20;
const BLOCK = 'x'.repeat(16 * 1024);
const ON_LINUX = { skip: process.platform !== 'linux' && 'reads the memory from /proc' };

function peakBytes(pid: number): number {
  return 1024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
}

/** Writes into this many tunnels in turn, and returns the server's first frame. */
async function floodUntilTold(caller: TunnelClient, tunnelCount: number) {
  const told: Record<string, unknown>[] = [];
  void caller.next().then(frame => told.push(frame));
  for (let count = 0; told.length === 0; count++) {
    assert.ok(count < 4_000, 'the server has taken 62 MiB for a page that does not read');
    await caller.write(count % tunnelCount, BLOCK);
  }
  return told[0]!;
}

/** Runs a flood, while a tunnel of another network must deliver every frame. Resolves to the growth of memory. */
async function besideFlood(flood: (server: SignalingServer) => Promise<unknown>): Promise<number> {
  const command = [await builtSignaling()];
  const started = await SignalingProcess.start({ port: 0, host: '127.0.0.1', command });
  const server = { url: started.url, port: started.port, close: () => started.stop() };
  try {
    const { caller, called } = await pairOf(server, 'other');
    const before = peakBytes(started.pid);
    const state = { isOver: false };
    const flooding = flood(server).finally(() => (state.isOver = true));
    let count = 0;
    for (; !state.isOver; count++) {
      await caller.write(0, `vote ${count}`);
      assert.deepEqual(await called.next(), { type: 'data', id: 1000, body: `vote ${count}` });
    }
    await flooding;
    assert.ok(count > 1, 'the flood was over before the other network had sent');
    return peakBytes(started.pid) - before;
  } finally {
    await server.close();
  }
}

describe('the tunnels of a signaling server', () => {
  it('drop pages that never read, under a cap on memory', ON_LINUX, async () => {
    const neverRead = async (server: SignalingServer, network: string): Promise<void> => {
      const { caller, called } = await pairOf(server, network, 40);
      called.socket.pause();
      assert.equal((await floodUntilTold(caller, 40))['isBroken'], true);
      for (const { socket } of [caller, called]) socket.terminate();
    };
    const networks = Array.from({ length: 16 }, (_, at) => `flooded-${at}`);
    const grownBytes = await besideFlood(server =>
      Promise.all(networks.map(network => neverRead(server, network))),
    );
    // Without the limit for all pages together, their queues alone would take 256 MiB.
    assert.ok(grownBytes < 220 * MIB, `the server has grown by ${grownBytes / MIB} MiB`);
  });

  it('end only the tunnel whose receiver is behind', ON_LINUX, () =>
    besideFlood(async server => {
      const { caller, called } = await pairOf(server, 'flooded', 2);
      called.socket.pause();
      assert.deepEqual(await floodUntilTold(caller, 1), { type: 'end', id: 0, isBroken: true });
      await called.write(1001, 'still open');
      assert.deepEqual(await caller.next(), { type: 'data', id: 1, body: 'still open' });
    }).then(() => {}),
  );

  it('slow a flood down to the rate of its network', ON_LINUX, () =>
    besideFlood(async server => {
      const { caller, called } = await pairOf(server, 'flooded');
      const beganMs = performance.now();
      for (let round = 0; round < 40; round++) {
        for (let count = 0; count < 32; count++) void caller.write(0, BLOCK);
        for (let count = 0; count < 32; count++) {
          assert.equal((await called.next())['type'], 'data');
        }
      }
      // 20 MiB, of which less than 2 are the burst. A slow machine only takes longer.
      assert.ok(performance.now() - beganMs > 2_000, 'the flood was faster than 8 MiB a second');
      assert.equal((await request(server.url)).json['tunnels'], 2);
    }).then(() => {}),
  );
});
