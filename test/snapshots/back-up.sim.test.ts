import assert from 'node:assert/strict';
import type { PeerMessage } from '../../src/core/peer/protocol.ts';
import type { Tabring } from '../../src/index.ts';
import type { Simulation } from '../../src/simulation/index.ts';
import { backUp, verifySnapshot, type SnapshotProgress } from '../../src/snapshots/index.ts';
import { codeOf, errorOf } from '../support/errors.ts';
import { CONTINUING, FORKING, until, untilWhole, withRings, World } from '../support/world.ts';
import { bytesOf, captureCount, keysOf } from './world.ts';

const KIB = 1_024;
const ON_DISK = {
  journalBytes: 2 ** 23,
  blockBytes: 32 * KIB,
  largeBytes: 16 * KIB,
  cacheBytes: 0,
};

const typeOf = (message: PeerMessage): string =>
  'payload' in message ? message.payload.type : message.type;

async function putAll(ring: Tabring, count: number, valueOf: (i: number) => number | Uint8Array) {
  const values = new Map(Array.from({ length: count }, (_, i) => [`key ${i}`, valueOf(i)]));
  await Promise.all([...values].map(([key, value]) => ring.put(key, value)));
  return values;
}

/** Takes the cut. The returned function reads the rest. */
async function begin(ring: Tabring, signal?: AbortSignal): Promise<() => Promise<Uint8Array>> {
  const stream = backUp(ring, { signal });
  const reader = stream.getReader();
  const { value: header } = await reader.read();
  reader.releaseLock();
  return async () => new Uint8Array(Buffer.concat([header!, await bytesOf(stream)]));
}

const untilFreed = (sim: Simulation, withinMs = 1_000): Promise<void> =>
  until(sim, () => captureCount(sim) === 0, { withinMs });

describe('backUp', () => {
  it('streams 1,024 slots and values on disk in small pages, as they were, while all are overwritten', async () => {
    const world = new World({ slotCount: 1_024, hasCodec: true, layout: ON_DISK });
    const { sim } = world;
    await sim.drive(async () => {
      const server = await world.join({ role: 'always-on' });
      const guest = await world.join({ role: 'guest' });
      const large = (fill: number) => new Uint8Array(40 * KIB).fill(fill);
      const before = await putAll(server, 300, i => (i % 10 === 0 ? large(i) : i));
      const pageBytes: number[] = [];
      sim.onSend.push((_, message) => {
        if (message.type !== 'route.answer' || message.payload.type !== 'snapshot.readOk') return;
        if (!message.payload.items) return; // The answer to the probe for an owner's release.
        const values = message.payload.items.map(([, , , value]) => value?.length ?? 0);
        pageBytes.push(values.reduce((a, b) => a + b, 0));
      });
      const finish = await begin(guest);
      await putAll(server, 320, i => (i % 5 === 0 ? large(255) : -1));
      await Promise.all([server.delete('key 10'), server.delete('key 11')]);
      assert.deepEqual(pageBytes, [], 'nothing is fetched ahead of the reader');
      assert.deepEqual(await keysOf(await finish()), before);
      assert.ok(pageBytes.length > 4 && Math.max(...pageBytes) < 300 * KIB, pageBytes.join());
      await untilFreed(sim);
    });
  });

  it('reports its progress and a summary that agrees with the file', () =>
    withRings({ count: 2, config: { replicas: { portionBytes: KIB } } }, async ([ring]) => {
      await putAll(ring, 60, i => i);
      const progress: SnapshotProgress[] = [];
      const stream = backUp(ring, { onProgress: step => progress.push(step) });
      const bytes = await bytesOf(stream);
      const summary = await stream.summary;
      assert.deepEqual(summary, await verifySnapshot(bytes));
      assert.deepEqual(
        [summary.network, summary.lineage, summary.itemCount, summary.bytes, summary.hasFiles],
        [ring.network, ring.lineage.id, 60, bytes.length, true],
      );
      const shares = progress.map(({ share }) => share!);
      assert.deepEqual(
        shares,
        shares.toSorted((a, b) => a - b),
      );
      assert.ok(shares.length > 4 && shares[0] === 0 && shares.at(-1) === 1, shares.join());
    }));

  it('refuses writes for at most a second if the coordinator crashes, and lets reads pass', () =>
    withRings({ count: 5 }, async ([coordinator, writer], sim) => {
      await writer.put('key', 1);
      sim.onSend.push((_, message) => {
        if (typeOf(message) === 'snapshot.cells') sim.after(0, () => sim.crash(coordinator));
      });
      void backUp(coordinator).getReader().read();
      await until(sim, () => !sim.isOpen(coordinator), { everyMs: 5 });
      const fencedMs = sim.nowMs;
      await sim.sleep(50);
      const once = () => writer.transaction(tx => tx.put('key', 2), { attempts: 1 });
      assert.equal(await codeOf(once()), 'conflict');
      assert.equal(await writer.get('key'), 1);
      await sim.sleep(fencedMs + 1_050 - sim.nowMs);
      await once();
      await untilFreed(sim, 200);
    }));

  it('fails with busy if the stream is not read for a minute', () =>
    withRings({ count: 1 }, async ([ring], sim) => {
      await ring.put('key', 1);
      const finish = await begin(ring);
      await sim.sleep(59_000);
      assert.equal(captureCount(sim), 1);
      await untilFreed(sim, 10_000);
      assert.equal(await codeOf(finish()), 'busy');
    }));

  it('fails with busy once 64 MiB have been overwritten, and writes go on', () =>
    withRings({ count: 1 }, async ([ring], sim) => {
      const value = new Uint8Array(KIB * KIB - 16);
      for (let i = 0; i < 65; i++) await ring.put(`key ${i}`, value);
      const finish = await begin(ring);
      for (let i = 0; i < 63; i++) await ring.delete(`key ${i}`);
      assert.equal(captureCount(sim), 1);
      await Promise.all([ring.delete('key 63'), ring.delete('key 64')]);
      await untilFreed(sim);
      assert.match((await errorOf(finish())).message, /64 MiB/);
    }));

  it('reads the rest from another owner when its source crashes', () =>
    withRings({ count: 4, config: { replicas: { portionBytes: KIB } } }, async ([ring], sim) => {
      await untilWhole(sim);
      const before = await putAll(ring, 100, i => i);
      const guest = await sim.join({ network: ring.network, role: 'guest' });
      let pageCount = 0;
      sim.onSend.push((host, message) => {
        const isPage = typeOf(message) === 'snapshot.readOk' && ++pageCount === 3;
        if (isPage) sim.after(0, () => sim.crash(host));
      });
      assert.deepEqual(await keysOf(await bytesOf(backUp(guest))), before);
      assert.equal(sim.liveCount, 4);
    }));

  it('ends with aborted by its signal or by a cancel, and frees the captures', () =>
    withRings({ count: 2 }, async ([ring], sim) => {
      await ring.put('key', 1);
      const controller = new AbortController();
      const finish = await begin(ring, controller.signal);
      controller.abort();
      await untilFreed(sim);
      assert.equal(await codeOf(finish()), 'aborted');
      const stream = backUp(ring);
      const reader = stream.getReader();
      void reader.read();
      await until(sim, () => captureCount(sim) > 0, { everyMs: 1 });
      await reader.cancel();
      await untilFreed(sim, 200);
      assert.equal(await codeOf(stream.summary), 'aborted');
    }));

  it('fences nothing without a majority, and works again after continuing', () =>
    withRings({ count: 4, join: CONTINUING }, async ([ring, ...others], sim) => {
      await untilWhole(sim);
      for (const other of others) sim.crash(other);
      const failing = codeOf(bytesOf(backUp(ring, { timeoutMs: 8_000 })));
      sim.onStep.push(() => assert.equal(captureCount(sim), 0));
      assert.equal(await failing, 'no-majority');
      sim.onStep.length = 0;
      await ring.continueWithout();
      await verifySnapshot(await bytesOf(backUp(ring)));
      await ring.continueWithout({ forGood: true });
      await verifySnapshot(await bytesOf(backUp(ring)));
    }));

  it('is busy while another network is merged into this one', async () => {
    const world = new World({ hasManyFounders: true, join: FORKING });
    const { sim } = world;
    await sim.drive(async () => {
      const older = await world.join();
      sim.partition([[older.id], []]); // The next tab is in the empty group.
      const younger = await world.join();
      assert.notEqual(younger.lineage.id, older.lineage.id);
      const values = await putAll(younger, 400, i => i);
      sim.heal();
      await until(sim, () => (sim.tabOf(older).peer?.keeper?.items.size ?? 0) > 10, { everyMs: 5 });
      const { code, message } = await errorOf(bytesOf(backUp(older, { timeoutMs: 1 })));
      assert.deepEqual([code, /merged/.test(message)], ['busy', true]);
      assert.deepEqual(await keysOf(await bytesOf(backUp(older))), values);
    });
  });

  it('refuses wrong arguments at once', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const wrong = [{ files: {} }, { timeoutMs: 0 }, { onProgress: 1 }, { signal: 1 }, null];
      for (const options of wrong) {
        assert.equal(await codeOf(() => backUp(ring, options as never)), 'invalid-argument');
      }
      assert.equal(await codeOf(() => backUp({} as never)), 'invalid-argument');
    }));
});
