import { expect } from 'chai';
import { allow, serve } from '../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  RowsSource,
  type PartitionStore,
} from '../../src/services/collections/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { simulatedDevice } from '../../src/testing/simulation/index.ts';

const notesOf = (store: PartitionStore) =>
  collection<{ id: string }>(store, 'notes', { offline: true });

async function openWorld(simulation: Simulation) {
  const open = async (role: 'always-on' | 'member') => {
    const ring = await simulation.join({ network: 'notes', role });
    const notes = notesOf(ring);
    const rules = [allow(notes, { read: 'visitor', insert: 'writer' })];
    return { ring, notes, start: () => serve(ring, { rules }) };
  };
  const [keeper, first] = [await open('always-on'), await open('member')];
  await simulation.sleep(5_000);
  const gateway = await first.start();
  const device = simulatedDevice(simulation);
  const client = await device.connect({ network: 'notes', ...(await gateway.create()) });
  await client.accept(await gateway.invite({ level: 'writer' }));
  const ids = async () => (await keeper.notes.where({}).all()).map(({ id }) => id).join();
  return { keeper, first, device, client, ids };
}

async function crashWhileOffline(seed: number): Promise<string> {
  const simulation = new Simulation({ seed, slotCount: 4 });
  await simulation.drive(async () => {
    const { device, client, ids } = await openWorld(simulation);
    const notes = notesOf(client);
    await notes.insert({ id: 'a' });
    await outbox(client).flush();
    device.offline();
    await notes.insert({ id: 'b' });
    await simulation.sleep(30_000);
    expect([client.status, await ids()]).to.deep.equal(['offline', 'a']);

    let didRun = false;
    client.environment.after(10, () => (didRun = true));
    const reloaded = await device.reload();
    const shown = new RowsSource(notesOf(reloaded).where({}));
    shown.listen(() => {});
    await simulation.sleep(30_000);
    expect([reloaded.status, await ids(), didRun]).to.deep.equal(['offline', 'a', false]);
    expect(reloaded.user).to.deep.equal(client.user);
    expect(shown.state.rows).to.deep.equal([{ id: 'a' }, { id: 'b' }]);

    device.crash();
    device.online();
    await simulation.sleep(30_000);
    expect(await ids(), 'a crashed page sends nothing').to.equal('a');
    const last = await device.reload();
    notesOf(last);
    await outbox(last).flush();
    await simulation.sleep(1_000);
    expect([last.device, await ids()]).to.deep.equal([client.device, 'a,b']);
  });
  return simulation.traceHash;
}

describe('a simulated client', () => {
  it('sends nothing while offline or crashed, keeps its key and outbox, and repeats its run', async () => {
    expect(await crashWhileOffline(1)).to.equal(await crashWhileOffline(1));
  });

  it('commits a write once, whenever it crashes', async () => {
    const simulation = new Simulation({ seed: 2, slotCount: 4 });
    await simulation.drive(async () => {
      const world = await openWorld(simulation);
      let { client } = world;
      const written = [];
      for (let afterMs = 100; afterMs < 400; afterMs += 20) {
        await notesOf(client).insert({ id: `${afterMs}` });
        written.push(afterMs);
        await simulation.sleep(afterMs - 100);
        client = await world.device.reload();
        notesOf(client);
        await outbox(client).flush();
        expect(outbox(client).state.rejected).to.deep.equal([]);
      }
      await simulation.sleep(1_000);
      expect(await world.ids()).to.equal(written.join());
    });
  });

  it('moves to another gateway when its own crashes', async () => {
    const simulation = new Simulation({ seed: 3, slotCount: 4 });
    await simulation.drive(async () => {
      const { keeper, first, client, ids } = await openWorld(simulation);
      await keeper.start();
      simulation.crash(first.ring);
      await notesOf(client).insert({ id: 'a' });
      await outbox(client).flush();
      await simulation.sleep(1_000);
      expect(await ids()).to.equal('a');
    });
  });
});
