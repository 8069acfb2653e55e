// Goal: visits and edits beside a vault take few round trips. Method: the simulator takes no time to compute, so the time
// of a step counts the round trips that follow each other.
import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { DELAY_MS, inHome, type Home } from '../../../runtime/vault/home.ts';

const itemsOf = (ring: Tabring) =>
  collection<{ name: string }>(ring, 'items', { key: 'name', offline: true });

async function tripsOf({ sim }: Home, work: () => Promise<unknown>): Promise<number> {
  const beganMs = sim.nowMs;
  await work();
  return Math.round((sim.nowMs - beganMs) / (2 * DELAY_MS));
}

/** Opens the list. The result adds items, and resolves when the outbox no longer lists them as pending. */
function editorOf(ring: Tabring): (prefix: string, count?: number) => Promise<void> {
  const items = itemsOf(ring);
  return async (prefix, count = 1) => {
    const settled = new Promise<void>(resolve => {
      let hasBegun = false;
      const stop = outbox(ring).observe(({ pending }) => {
        if (pending.length > 0) hasBegun = true;
        else if (hasBegun) resolve(stop());
      });
    });
    const names = Array.from({ length: count }, (_, at) => `${prefix} ${at}`);
    await Promise.all(names.map(name => items.insert({ name })));
    await settled;
    expect(outbox(ring).state).to.deep.include({ pending: [], rejected: [] });
  };
}

describe('the round trips of an offline collection in a vault (simulated)', () => {
  it(
    'are two for an edit',
    inHome(async home => {
      const add = editorOf(await home.open());
      await add('tea');
      await home.sim.sleep(10_000);
      expect(await tripsOf(home, () => add('rice'))).to.equal(2);
    }),
  );

  it(
    'are few for many reads, also after a transaction whose reads were answered at once',
    inHome(async home => {
      await home.night(await home.open());
      const ring = await home.open();
      await home.sim.sleep(2_000);
      await ring.transaction(async tx => tx.put('k', (await tx.get('k')) ?? 1));
      const read = (at: number) => ring.partition(`part ${at}`).range({ limit: 1 });
      const readAll = () => Promise.all(Array.from({ length: 100 }, (_, at) => read(at)));
      expect(await tripsOf(home, readAll)).to.be.below(15);
    }),
  );

  it(
    'are few for the next visitor, if a page has closed right after its commit',
    inHome(async home => {
      const ann = await home.open();
      await home.sim.sleep(2_000);
      await ann.put('k', 1);
      home.sim.crash(ann);
      await home.night();
      const bob = await home.open();
      const read = async () => expect(await bob.get('k')).to.equal(1);
      expect(await tripsOf(home, read)).to.be.below(15);
    }),
  );

  for (const isFull of [false, true]) {
    it(
      `are fewer than the rows that a new version upgrades${isFull ? ', also in a full vault' : ''}`,
      inHome(async home => {
        const ann = await home.open();
        await editorOf(ann)('tea', 90);
        if (isFull) home.sim.vault.log.dataBytesMax = 1_000;
        await home.night(ann);
        await home.open();
        const bob = await home.open();
        await home.sim.sleep(2_000);
        expect(bob.snapshot().vault?.status).to.equal(isFull ? 'full' : 'running');
        let refusalCount = 0;
        home.sim.onSend.push((_, message) => {
          refusalCount += Number(JSON.stringify(message).includes('"isFull":true'));
        });
        const upgrade = (row: object): object => ({ ...row, count: 1 });
        const items = collection(bob, 'items', { key: 'name', version: 1, upgrade });
        expect(await tripsOf(home, () => items.ready())).to.be.below(60);
        expect(refusalCount).to.equal(0);
      }),
    );
  }

  it(
    'are fewer than the edits of a long outbox, also in a tab that is not the runner',
    inHome(async home => {
      await editorOf(await home.open())('tea');
      const add = editorOf(await home.open());
      await add('rice');
      await home.sim.sleep(10_000);
      expect(await tripsOf(home, () => add('salt', 60))).to.be.below(40);
    }),
  );

  it(
    'are five from the join of a new device to its rows, and six from a return to a confirmed edit',
    inHome(async home => {
      const ann = await home.open();
      await editorOf(ann)('tea', 3);
      await home.night(ann);
      const bob = await home.open();
      const read = async () => expect(await itemsOf(bob).localRows()).to.have.length(3);
      expect(await tripsOf(home, read), 'rows').to.be.at.most(5);
      expect(await tripsOf(home, () => editorOf(bob)('rice')), 'first edit').to.be.at.most(2);
      await home.night(bob);
      const back = await home.open({}, ann);
      expect(await tripsOf(home, () => editorOf(back)('salt')), 'return').to.be.at.most(6);
    }),
  );

  it(
    'are not spent on a second socket for a list of 200 names, which takes under 80 kB',
    inHome(async home => {
      const { vault } = home.sim;
      const ann = await home.open();
      const add = editorOf(ann);
      for (let at = 0; at < 10; at++) await add(`item ${at}`, 20);
      await home.sim.sleep(2_000);
      await home.night(ann);
      const [admit, sentBytes] = [vault.server.add.bind(vault.server), vault.sentBytes];
      let socketCount = 0;
      vault.server.add = tab => (socketCount++, admit(tab));
      expect(await itemsOf(await home.open()).localRows()).to.have.length(200);
      expect(vault.sentBytes - sentBytes).to.be.below(80_000);
      expect(socketCount).to.equal(1);
    }),
  );
});
