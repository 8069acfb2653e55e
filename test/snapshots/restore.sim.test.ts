import assert from 'node:assert/strict';
import * as v from 'valibot';
import { drive } from '../../src/apps/drive/index.ts';
import { lineageOf, nameOf } from '../../src/core/replication/lineage/lineage-tag.ts';
import type { Tabring } from '../../src/index.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { collection, outbox } from '../../src/services/collections/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { objects, RingObject } from '../../src/services/objects/index.ts';
import { queue } from '../../src/services/queues/index.ts';
import { SimulatedStore, type SimulatedPeer } from '../../src/simulation/index.ts';
import { backUp, restore, restoreFiles, verifySnapshot } from '../../src/snapshots/index.ts';
import { codeOf } from '../support/errors.ts';
import { seedsTo } from '../support/scale.ts';
import { JOIN, untilWhole, withRings, World } from '../support/world.ts';
import { bytesOf, entriesOf, restoredTab } from './world.ts';

class Counter extends RingObject<{ n: number }> {
  static readonly type = 'counter';
  static create = (): { n: number } => ({ n: 0 });
  add(): number {
    return ++this.state.n;
  }
}

/** Longer than a key has room for. */
const CUSTOMERS = 'customers/of the northern region';

async function app(ring: Tabring) {
  const row = v.object({ id: v.number(), name: v.string() });
  const indexes = { name: ['folded(name)'] } as const;
  const files = await openFiles(ring);
  return {
    files,
    drive: drive(files, 'team'),
    rows: collection(ring, CUSTOMERS, { row, indexes, version: 2 }),
    mails: queue<string>(ring, 'mails'),
    counter: objects(ring, { classes: [Counter] }).get(Counter, 'c'),
  };
}

const content = (fill: number, size = 300_000): Uint8Array => new Uint8Array(size).fill(fill);

const networkOf = ({ peer }: SimulatedPeer): string => nameOf(lineageOf(peer!.ring.state.terms!));

function run(seed: number, test: (world: World) => Promise<void>): Promise<void> {
  // Without the wait for its age, a larger network would displace one that is merely older.
  const world = new World({ seed, hasManyFounders: true, config: { settledMs: 0 } });
  return world.sim.drive(() => test(world), { withinMs: 900_000 });
}

describe('a restored network', () => {
  it('has the collections, objects, queues, drive and pinned files of the snapshot', () =>
    run(1, async world => {
      const { sim } = world;
      const server = await world.join({ role: 'always-on' });
      const old = await app(server);
      const rows = Array.from({ length: 300 }, (_, id) => ({ id, name: `Näme ${id}` }));
      await old.rows.insertAll(rows);
      await old.counter.add();
      await old.mails.send('before');
      await old.drive.write('/plan.bin', content(1));
      await old.drive.write('/note.txt', 'small');
      const pinned = await old.files.add(content(2));
      await old.files.pin(pinned.id, 'mine');
      await server.set('tags').add('red');
      await server.partition('log').put('a/b', 1);
      const guest = await world.join({ role: 'guest' });
      const bytes = await bytesOf(backUp(guest, { files: await openFiles(guest, { space: 0 }) }));
      await Promise.all([old.counter.add(), old.rows.delete(7), old.mails.send('after')]);
      await old.drive.write('/plan.bin', content(3));
      for (const ring of [server, guest]) sim.destroy(ring);

      const entries = await entriesOf(bytes);
      const listed = entries.flatMap(one =>
        one.type === 'row' && one.collection === CUSTOMERS ? [one.row] : [],
      );
      assert.deepEqual(
        listed.sort((a, b) => Number(a['id']) - Number(b['id'])),
        rows,
      );
      const others = entries.filter(
        one => one.type === 'set' || JSON.stringify(one).includes('"log"'),
      );
      assert.deepEqual(
        others.sort((a, b) => a.type.localeCompare(b.type)),
        [
          { type: 'partition', partition: 'log', sortKey: 'a/b', value: 1 },
          { type: 'set', set: 'tags', value: 'red' },
        ],
      );

      const { tab, lineage } = await restoredTab(sim, bytes);
      const ring = await sim.join({ ...JOIN, role: 'always-on' }, { tab });
      assert.deepEqual([ring.lineage.id, ring.lineage.isContinuation], [lineage, false]);
      await openFiles(ring);
      const now = await app(await world.join());
      assert.deepEqual(await now.rows.where({}).all(), rows);
      assert.deepEqual(await now.rows.where({ 'folded(name)': 'name 7' }).all(), [rows[7]]);
      assert.equal(await now.counter.add(), 2);
      const mails: string[] = [];
      now.mails.work(({ body }) => void mails.push(body));
      await now.mails.send('new');
      await world.until(() => mails.length === 2, 60_000);
      assert.deepEqual(mails.sort(), ['before', 'new']);
      assert.deepEqual(await bytesOf(await now.drive.read('/plan.bin')), content(1));
      assert.equal(
        Buffer.from(await bytesOf(await now.drive.read('/note.txt'))).toString(),
        'small',
      );
      assert.deepEqual(await bytesOf(now.files.read(pinned.id)), content(2));
      const record = (await ring.partition('tabring/recoveries').get(lineage)) as object;
      assert.deepEqual(
        { ...record, atMs: 0 },
        { reason: 'restored', atMs: 0, former: [server.lineage.id] },
      );
    }));

  it('lacks only the files that the backup has listed as missing, and those without a pin', () =>
    run(1, async world => {
      const { sim } = world;
      const server = await world.join({ role: 'always-on' });
      const files = await openFiles(server, { space: 0, timing: { addedMs: 1_000 } });
      const owner = await world.join();
      const away = await (await openFiles(owner)).add(content(1), { copies: 1 });
      const [here] = [await files.add(content(2)), await files.add(content(3), { pin: 'draft' })];
      await files.pin(here.id, 'mine');
      sim.close(owner);
      await sim.sleep(2_000);
      const bytes = await bytesOf(backUp(server, { files }));
      const wanted = { fileCount: 1, missingFiles: [{ id: away.id, code: 'away' }] };
      const { fileCount, missingFiles } = await verifySnapshot(bytes);
      assert.deepEqual({ fileCount, missingFiles }, wanted);
      sim.destroy(server);
      const { tab } = await restoredTab(sim, bytes);
      const now = await openFiles(await sim.join(JOIN, { tab }));
      assert.deepEqual([await now.has(here.id), await now.has(away.id)], [true, false]);
      assert.deepEqual(await restoreFiles(now, bytes), wanted);
    }));

  for (const seed of seedsTo(10)) {
    for (const count of [4, 1]) {
      const which = count === 4 ? 'with their majority' : 'without a majority';
      it(`takes in old browsers that return ${which}, but none of their data (seed ${seed})`, () =>
        run(seed, async world => {
          const { sim } = world;
          const rings = await world.joinAll(4);
          const [first] = rings;
          const formerId = first.lineage.id;
          await untilWhole(sim);
          await Promise.all([first.put('changed', 'before'), first.put('deleted', 'before')]);
          const bytes = await bytesOf(backUp(first));
          await first.put('changed', 'after');
          await Promise.all([first.delete('deleted'), first.put('added', 'after')]);
          // Three tabs stay open and out of reach, or none. The fourth returns by a reload.
          const open = rings.slice(0, count === 4 ? 3 : 0);
          for (const ring of rings.slice(open.length)) sim.crash(ring);
          const { tab, lineage } = await restoredTab(sim, bytes);
          sim.partition([[tab.id]]);
          const server = await sim.join(JOIN, { tab });
          const changes: unknown[] = [];
          const listen = (ring: Tabring): Tabring => {
            ring.on('lineagechange', event => changes.push([event.reason, event.previousId]));
            return ring;
          };
          open.forEach(listen);
          sim.heal();
          const back = [...open, listen(await sim.reload(rings[3]))];
          await world.until(() => back.every(ring => ring.lineage.id === lineage), 30_000);
          await world.until(() => changes.length === count);
          assert.deepEqual(
            changes,
            Array.from(back, () => ['restored', formerId]),
          );
          for (const ring of [server, ...back]) {
            const values = await Promise.all(
              ['changed', 'deleted', 'added'].map(key => ring.get(key)),
            );
            assert.deepEqual(values, ['before', 'before', undefined]);
          }
        }));
    }
  }

  it('is not undone by tabs that have missed the end of their network, if a restarted tab reaches them first', () =>
    run(1, async world => {
      const { sim } = world;
      const rings = await world.joinAll(4);
      const [restarted, ...stale] = rings;
      await untilWhole(sim);
      await restarted.put('key', 'value');
      const bytes = await bytesOf(backUp(restarted));
      const { tab, lineage } = await restoredTab(sim, bytes);
      const ended = new Set<string>();
      const admittedTo: string[] = [];
      sim.onEvent.push((host, { type }) => {
        const { id } = host;
        if (type === 'lineage.over') ended.add(id);
        if (type === 'ring.joined' && id === restarted.id && ended.has(id)) {
          admittedTo.push(networkOf(host));
        }
        // The notices that it has just sent are lost. From now on it reaches only the stale tabs.
        if (type === 'lineage.over' && id === restarted.id) {
          sim.after(0, () => sim.partition([[tab.id]]));
        }
      });
      const former = networkOf(sim.tabOf(restarted));
      sim.partition([stale.map(({ id }) => id)]);
      await sim.sleep(20_000); // The links to the stale tabs fail.
      await sim.join(JOIN, { tab });
      await world.until(() => ended.has(restarted.id), 60_000);
      await world.until(() => admittedTo.length > 0 || ended.size === rings.length);
      assert.ok(!admittedTo.includes(former), 'it was admitted to the ended network');
      sim.heal();
      await world.until(() => rings.every(ring => ring.lineage.id === lineage), 60_000);
    }));

  it('is what an open tab shows afterwards, and commits the actions that are still pending', () =>
    run(1, async world => {
      const { sim } = world;
      const server = await world.join({ role: 'always-on' });
      const ring = await world.join();
      const { rows, counter, mails } = await app(ring);
      const notes = collection(ring, 'notes', { row: v.object({ id: v.string() }), offline: true });
      const idsOfNotes = async () => (await notes.where({}).all()).map(({ id }) => id).join();
      const untilSent = () => world.until(() => outbox(ring).state.pending.length === 0, 60_000);
      await Promise.all([
        rows.insert({ id: 0, name: 'before' }),
        counter.add(),
        mails.send('again'),
      ]);
      await notes.insert({ id: 'before' });
      await untilSent();
      const bytes = await bytesOf(backUp(server));
      // The tab learns of runs and of an index that the snapshot does not have.
      await rows.insertAll(Array.from({ length: 300 }, (_, i) => ({ id: i + 1, name: 'after' })));
      const row = v.object({ id: v.number(), name: v.string() });
      const later = collection(server, CUSTOMERS, {
        row,
        version: 2,
        indexes: { plain: ['name'] },
      });
      await later.ready();
      await Promise.all([rows.delete(0), counter.add(), notes.insert({ id: 'committed' })]);
      const handled: string[] = [];
      mails.work(({ body }) => void handled.push(body));
      await Promise.all([untilSent(), world.until(() => handled.length === 1)]);
      await sim.sleep(1_000);
      sim.destroy(server);
      await notes.insert({ id: 'pending' });

      const restored = await restoredTab(sim, bytes);
      const now = await app(await sim.join({ ...JOIN, role: 'always-on' }, restored));
      await world.until(() => ring.lineage.id === restored.lineage, 30_000);
      await untilSent();
      await world.until(async () => (await idsOfNotes()) === 'before,pending');
      await rows.insert({ id: 299, name: 'new' });
      const wanted = [
        { id: 0, name: 'before' },
        { id: 299, name: 'new' },
      ];
      assert.deepEqual(
        [await rows.where({}).all(), await now.rows.where({}).all()],
        [wanted, wanted],
      );
      assert.deepEqual(await now.rows.where({ 'folded(name)': 'new' }).all(), [wanted[1]]);
      assert.equal(await counter.add(), 2);
      await world.until(() => handled.join() === 'again,again', 60_000);
    }));

  it('retires an earlier restore that it names, and stays before the first lineage too', () =>
    run(1, async world => {
      const { sim } = world;
      const first = await world.join();
      await first.put('key', 'first');
      const bytes = await bytesOf(backUp(first));
      sim.close(first);
      const earlier = await restoredTab(sim, bytes);
      const second = await sim.join(JOIN, earlier);
      await second.put('added', 'second');
      sim.close(second);
      const later = await restoredTab(sim, bytes, { replace: true, retire: [earlier.lineage] });
      const third = await sim.join(JOIN, later);
      for (const tab of [second, first]) {
        const ring = await sim.reload(tab);
        await world.until(() => ring.lineage.id === later.lineage, 30_000);
      }
      assert.deepEqual([await third.get('key'), await third.get('added')], ['first', undefined]);
    }));
});

describe('restore', () => {
  const into = async (source: Uint8Array, options: object, disk = new MemoryDisk()) => {
    const store = new MemoryStore(disk);
    const code = await codeOf(restore(source, { network: 'copy', store, ...options }));
    return [code, disk.recordCount > 0];
  };

  it('writes nothing if it refuses the file, the options or the store', async () => {
    const bytes = await withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      await ring.put('key', 1);
      return bytesOf(backUp(ring));
    });
    const flipped = bytes.with(40, bytes[40]! ^ 1);
    assert.deepEqual(await into(bytes.subarray(0, -1), {}), ['truncated', false]);
    assert.deepEqual(await into(flipped, {}), ['damaged', false]);
    assert.deepEqual(await into(bytes, { network: JOIN.network }), ['same-network', false]);
    assert.deepEqual(await into(bytes, { signal: AbortSignal.abort() }), ['aborted', false]);
    const wrong = [
      { network: '' },
      { retire: ['1/a'] },
      { replace: true, retire: ['a'] },
      { store: {} },
    ];
    for (const options of wrong) {
      assert.deepEqual(await into(bytes, options), ['invalid-argument', false]);
    }
    assert.deepEqual(await into(bytes, { store: undefined }), ['unsupported', false]);
    const disk = new MemoryDisk();
    disk.recordCountMax = 1;
    assert.deepEqual(await into(bytes, {}, disk), ['store-full', false]);
    disk.recordCountMax = Infinity;
    const withSecret = { network: JOIN.network, secret: 'a new secret' };
    assert.deepEqual(await into(bytes, withSecret, disk), ['no error', true]);
    const before = JSON.stringify([...disk.tables.values()].map(table => [...table]));
    assert.deepEqual(await into(bytes, {}, disk), ['exists', true]);
    assert.equal(JSON.stringify([...disk.tables.values()].map(table => [...table])), before);
  });

  it('needs replace to bring a copy back to the network that it came from', async () => {
    const bytes = await withRings({ count: 1, settleMs: 0 }, ([ring]) => bytesOf(backUp(ring)));
    const { sim } = new World();
    const ofCopy = await sim.drive(async () => {
      const copy = await restoredTab(sim, bytes, { network: 'copy' });
      return bytesOf(backUp(await sim.join({ network: 'copy' }, copy)));
    });
    assert.deepEqual(await into(ofCopy, { network: JOIN.network }), ['same-network', false]);
  });

  it('leaves no data in a store if the page ends before it is complete', async () => {
    const bytes = await withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      await ring.put('key', 1);
      return bytesOf(backUp(ring));
    });
    const store = new MemoryStore();
    let image!: ReturnType<MemoryStore['read']>;
    await restore(bytes, {
      network: 'copy',
      store,
      onProgress: ({ phase }) => void (phase === 'items' && (image = store.read())),
    });
    const half = await image;
    assert.ok(half.records.some(({ key }) => key === 'key'));
    const { sim } = new World();
    await sim.drive(async () => {
      const tab = sim.addPeer({ store: new SimulatedStore(half) });
      assert.equal(await (await sim.join({ network: 'copy' }, { tab })).get('key'), undefined);
    });
  });
});
