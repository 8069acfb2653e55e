import { expect } from 'chai';
import type { PeerId, Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { FORKING, until, World } from '../../support/world.ts';
import { idsIn, People } from './people.ts';

describe('a network whose continuation has merged into a third network (simulated)', function () {
  this.timeout(60_000);

  it('delivers only its own changes when it meets that network', () => {
    const world = new World({ join: FORKING, hasManyFounders: true });
    const { sim } = world;
    const story = async (): Promise<void> => {
      const zoe = await world.join();
      sim.partition([[zoe.id], [2, 3, 4].map(n => `peer-000${n}` as PeerId)]);
      const [ann, dia, bob] = await world.joinAll(3);
      expect(ann.lineage.id).to.not.equal(zoe.lineage.id);
      for (const key of ['deleted', 'changed']) await ann.put(key, 'first');
      await sim.sleep(10_000);
      world.cut(zoe, bob);
      await world.until(() => bob.missing?.canContinue);
      await bob.continueWithout();
      await ann.put('changed', 'Ann');
      const { id } = zoe.lineage;
      sim.partition([[ann.id, dia.id]]);
      await world.until(() => bob.lineage.id === id, 120_000);
      await zoe.delete('deleted');
      sim.heal();
      await world.until(() => ann.lineage.id === id, 120_000);
      expect([await zoe.get('deleted'), await zoe.get('changed')]).to.deep.equal([
        undefined,
        'Ann',
      ]);
      expect(await zoe.conflicts()).to.deep.equal([]);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });
});

describe('a replaced network that meets a continuation of its replacement (simulated)', function () {
  this.timeout(120_000);

  /** Bob and Dia remain in a network that Ann replaces. Cem's deletions must reach Ann through them. */
  function deleteInBetween(people: People, prepare: () => Promise<unknown>): Promise<unknown> {
    return people.play(async () => {
      await prepare();
      const first = await people.come('ann');
      await first.continueWithout({ forGood: true });
      await people.come('cem');
      await Promise.all([first.put('key', 'new'), collection(first, 'list').insert({ id: 1 })]);
      await people.crash('ann', 'cem');
      await people.continueAlone('cem', async ring => {
        await ring.delete('key');
        await collection(ring, 'list').delete(1);
      });
      const former = await people.come('bob');
      await people.come('dia');
      const cem = await people.come('cem');
      await people.until(() => cem.lineage.id === former.lineage.id, 60_000);
      const ann = await people.come('ann');
      const isUnited = (): boolean => [cem, former].every(one => one.lineage.id === ann.lineage.id);
      await people.until(isUnited, 120_000);
      const list = collection(ann, 'list');
      expect([await ann.get('key'), await idsIn(list)]).to.deep.equal([undefined, []]);
    });
  }

  it('gives way although it is larger', () => {
    const people = new People();
    return deleteInBetween(people, async () => {
      for (const who of ['ann', 'bob', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'dia');
      await people.sim.sleep(600_000);
    });
  });

  it('gives way although it has continued for good itself', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return deleteInBetween(people, async () => {
      for (const who of ['ann', 'zoe']) await people.come(who);
      await people.crash('ann', 'zoe');
      await (await people.come('ann')).continueWithout({ forGood: true });
      for (const who of ['bob', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'dia');
    });
  });
});

describe('a deletion that could come back by another way (simulated)', function () {
  this.timeout(120_000);

  it('stays if a row arrives as a copy of two networks', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'dia']) await people.come(who);
      await collection(first, 'list').insert({ id: 0 });
      await people.crash('ann', 'cem', 'dia');
      await people.continueAlone('dia', async () => {}, true);
      await people.come('ann');
      await collection(await people.come('cem'), 'list').insert({ id: 1 });
      await people.crash('ann', 'cem');
      // No page has the collection open, so the row waits in the replacement.
      const replacement = await people.come('dia');
      await people.come('ann');
      await people.returnTo(replacement, 'cem');
      await people.sim.sleep(30_000);
      await people.crash('ann', 'cem', 'dia');
      await people.continueAlone('ann', ring => collection(ring, 'list').delete(1), true);
      await people.come('dia');
      const cem = await people.come('cem');
      expect(await idsIn(collection(cem, 'list'))).to.deep.equal([0, 1]);
      const ann = await people.come('ann');
      await people.until(() => cem.lineage.id === ann.lineage.id, 120_000);
      expect(await idsIn(collection(ann, 'list'))).to.deep.equal([0]);
    });
  });

  it("stays if a later founder's copy has reached the root through a continuation", () => {
    const people = new People({ hasManyFounders: true });
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'bob']) await people.come(who);
      await collection(first, 'list').insert({ id: 0 });
      await people.crash('ann', 'cem', 'bob');
      const founded = await people.come('eve');
      for (const who of ['dia', 'fay']) await people.come(who);
      await founded.put('key', 'Eve');
      await collection(founded, 'list').insertAll([{ id: 1 }, { id: 2 }]);
      await people.crash('eve', 'dia', 'fay');
      await people.continueAlone('eve', async () => {});
      const bob = await people.come('bob');
      await bob.continueWithout();
      await people.returnTo(bob, 'eve');
      await bob.delete('key');
      await collection(bob, 'list').delete(1);
      await people.come('cem');
      const ann = await people.come('ann');
      await people.until(() => bob.lineage.id === ann.lineage.id, 120_000);
      await people.come('dia');
      await people.returnTo(ann, 'fay');
      await collection(ann, 'list').ready();
      expect(await ann.get('key')).to.equal(undefined);
      expect(await idsIn(collection(ann, 'list'))).to.deep.equal([0, 2]);
    });
  });

  it('stays if a continuation meets a later founder after its merge was cut off', () => {
    const people = new People({ hasManyFounders: true });
    const { sim } = people;
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'bob']) await people.come(who);
      await first.put('key', 'first');
      await people.crash('ann', 'cem', 'bob');
      await people.continueAlone('bob', ring => ring.put('other', 'Bob'));
      for (const who of ['ann', 'cem']) await people.come(who);
      const coming = people.come('bob');
      const isClosing = (): boolean => sim.livePeers.some(({ peer }) => peer?.keeper?.isClosing);
      await until(sim, isClosing, { withinMs: 60_000, everyMs: 5 });
      await sim.sleep(20);
      for (const peer of sim.livePeers) sim.crash(peer);
      await coming;
      const eve = await people.come('eve');
      const bob = await people.come('bob');
      if (bob.missing) await bob.continueWithout();
      await people.until(() => eve.lineage.id === bob.lineage.id, 120_000);
      await eve.delete('key');
      await people.crash('eve', 'bob');
      await people.come('cem');
      const ann = await people.come('ann');
      await people.come('eve');
      await people.returnTo(ann, 'bob');
      expect([await ann.get('key'), await ann.get('other')]).to.deep.equal([undefined, 'Bob']);
    });
  });

  it('stays if a replaced network meets a later founder after its merge was cut off', () => {
    const people = new People({ hasManyFounders: true, epochMs: EPOCH_MS });
    const { sim } = people;
    const listOf = (ring: Tabring) => collection(ring, 'list');
    return people.play(async () => {
      await listOf(await people.come('ann')).insert({ id: 1 });
      for (const who of ['cem', 'bob']) await people.come(who);
      await people.crash('ann', 'cem', 'bob');
      await people.continueAlone('bob', ring => listOf(ring).ready(), true);
      await people.come('cem');
      const root = await people.come('ann');
      await listOf(root).insert({ id: 2 });
      const coming = people.come('bob');
      let hasCrashed = false;
      sim.onSend.push((_host, message) => {
        if (hasCrashed || message.type !== 'lineage.askOk' || !message.isOver) return;
        hasCrashed = true;
        sim.after(0, () => sim.livePeers.forEach(peer => sim.crash(peer)));
      });
      await coming;
      const bob = await people.come('bob');
      await listOf(bob).delete(2);
      await sim.sleep(200_000); // The deletion is forgotten by then.
      await people.go('bob');
      await people.come('eve');
      await people.come('cem');
      const ann = await people.come('ann');
      const { id } = (await people.come('bob')).lineage;
      await people.until(() => ann.lineage.id === id, 120_000);
      await listOf(ann).ready();
      expect(await idsIn(listOf(ann))).to.deep.equal([1]);
    });
  });
});
