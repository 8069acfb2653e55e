import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { allowWarning } from '../../support/warnings.ts';
import { until } from '../../support/world.ts';
import { idsIn, People } from './people.ts';

const DAY_MS = 86_400_000;

const accountsOf = (ring: Tabring) =>
  collection(ring, 'accounts', {
    row: v.object({ id: v.string(), sum: v.number() }),
    onMerge: ({ mine, theirs, base }) => ({
      ...theirs,
      sum: theirs.sum + mine.sum - (base?.sum ?? 0),
    }),
  });

/** Three people fill a network and vanish. Eve then finds nobody, and founds another one. */
async function foundTwice(people: People): Promise<Tabring> {
  const first = await people.come('ann');
  for (const who of ['cem', 'bob']) await people.come(who);
  await first.put('key', 'first');
  await accountsOf(first).insert({ id: 'first', sum: 1 });
  await people.crash('ann', 'cem', 'bob');
  await people.sim.sleep(2 * DAY_MS); // A continuation for good is dated a day before the network that it replaces.
  return people.come('eve');
}

/** Eve comes, and crashes while her network merges into Bob's. */
async function cutOffMerge(people: People, eve: Tabring, bob: Tabring): Promise<void> {
  const { sim } = people;
  const coming = people.come('eve');
  await until(sim, () => bob.get('other'), { everyMs: 5 });
  for (const peer of sim.livePeers) if (peer.peer?.keeper?.isClosing) sim.crash(peer);
  await coming;
  expect(await bob.lineage.hasMerged(eve.lineage.id)).to.equal(false);
}

describe('a later founder that meets a continuation (simulated)', function () {
  this.timeout(120_000);
  allowWarning(/rows of accounts have lost to other rows with the same keys/);

  it('gives way although it has continued for good, so deletions reach the root', () => {
    const people = new People({ hasManyFounders: true, epochMs: EPOCH_MS });
    return people.play(async () => {
      await accountsOf(await foundTwice(people)).insert({ id: 'later', sum: 1 });
      await people.come('fay');
      await people.crash('eve', 'fay');
      await people.continueAlone('eve', ring => ring.put('other', 'Eve'), true);
      const bob = await people.come('bob');
      await bob.continueWithout();
      await Promise.all([bob.delete('key'), accountsOf(bob).delete('first')]);
      const eve = await people.come('eve');
      await people.until(() => eve.lineage.id === bob.lineage.id, 120_000);
      await people.come('cem');
      const ann = await people.come('ann');
      await people.until(() => eve.lineage.id === ann.lineage.id, 120_000);
      expect([await ann.get('key'), await ann.get('other')]).to.deep.equal([undefined, 'Eve']);
      await accountsOf(ann).ready();
      expect(await idsIn(accountsOf(ann))).to.deep.equal(['later']);
    });
  });

  it('undoes no later edit or deletion of a row when it reaches the root before that continuation', () => {
    const people = new People({ hasManyFounders: true });
    const { sim } = people;
    return people.play(async () => {
      const eve = await foundTwice(people);
      await eve.put('other', 'Eve');
      await accountsOf(eve).insertAll(['deleted', 'edited'].map(id => ({ id, sum: 10 })));
      await people.go('eve');

      const bob = await people.come('bob');
      await bob.continueWithout();
      await cutOffMerge(people, eve, bob);
      const bobs = accountsOf(bob);
      await until(sim, async () => (await idsIn(bobs)).length === 3);
      await Promise.all([bobs.delete('deleted'), bobs.update('edited', { sum: 15 })]);
      await people.crash('bob', 'eve');

      await people.come('cem');
      const ann = await people.come('ann');
      await people.returnTo(ann, 'eve');
      const accounts = accountsOf(ann);
      await accounts.ready();
      expect(await idsIn(accounts)).to.deep.equal(['deleted', 'edited', 'first']);

      await people.returnTo(ann, 'bob');
      await accounts.ready();
      expect(await accounts.where({}).all()).to.deep.equal([
        { id: 'edited', sum: 15 },
        { id: 'first', sum: 1 },
      ]);
    });
  });

  it('deletes no inherited row that has won against one of its own', () => {
    const people = new People({ hasManyFounders: true });
    const withoutHook = (ring: Tabring) => collection(ring, 'accounts');
    return people.play(async () => {
      await accountsOf(await foundTwice(people)).insert({ id: 'first', sum: 10 });
      await people.go('eve');

      const bob = await people.come('bob');
      await bob.continueWithout();
      await people.returnTo(bob, 'eve');
      await withoutHook(bob).ready();

      await people.come('cem');
      const ann = await people.come('ann');
      await people.until(() => bob.lineage.id === ann.lineage.id, 120_000);
      await withoutHook(ann).ready();
      expect(await withoutHook(ann).where({}).all()).to.deep.equal([{ id: 'first', sum: 1 }]);
    });
  });

  it('does not bring its row back after a deletion, where an earlier row with that key was deleted too', () => {
    const people = new People({ hasManyFounders: true });
    return people.play(async () => {
      await accountsOf(await foundTwice(people)).insert({ id: 'first', sum: 10 });
      await people.go('eve');

      const bob = await people.come('bob');
      await bob.continueWithout();
      await accountsOf(bob).delete('first');
      await people.come('fay');
      await people.crash('bob', 'fay');

      // Fay's continuation inherits Bob's deletion, and takes Eve's row over.
      const before = await people.come('fay');
      await before.continueWithout();
      await people.returnTo(before, 'eve');
      await accountsOf(before).ready();
      await people.crash('fay', 'eve');

      // Only a further merge makes it look at what it has inherited.
      await people.continueAlone('eve', ring => ring.put('other', 'Eve'));
      const fay = await people.come('fay');
      await people.returnTo(fay, 'eve');
      await accountsOf(fay).ready();
      await accountsOf(fay).delete('first');

      await people.come('cem');
      const ann = await people.come('ann');
      await people.come('bob');
      await people.until(() => fay.lineage.id === ann.lineage.id, 120_000);
      await accountsOf(ann).ready();
      expect(await idsIn(accountsOf(ann))).to.deep.equal([]);
    });
  });

  it('undoes no later edit or deletion when it repeats a merge that was cut off', () => {
    const people = new People({ hasManyFounders: true });
    const { sim } = people;
    const ids = ['deleted early', 'deleted late', 'edited', 'unchanged'];
    return people.play(async () => {
      const eve = await foundTwice(people);
      await eve.put('other', 'Eve');
      await accountsOf(eve).insertAll(ids.map(id => ({ id, sum: 10 })));
      await people.go('eve');
      const bob = await people.come('bob');
      await bob.continueWithout();
      await cutOffMerge(people, eve, bob);
      await until(sim, async () => (await idsIn(accountsOf(bob))).length > ids.length);
      await Promise.all([bob.delete('other'), accountsOf(bob).delete('deleted early')]);
      await people.come('cem');
      const ann = await people.come('ann');
      await people.until(() => bob.lineage.id === ann.lineage.id, 120_000);
      const accounts = accountsOf(ann);
      await accounts.delete('deleted late');
      await accounts.update('edited', { sum: 15 });
      await people.returnTo(ann, 'eve');
      await accounts.ready();
      const rows = (await accounts.where({}).all()).map(({ id, sum }) => [id, sum]);
      expect({ other: await ann.get('other'), ...Object.fromEntries(rows) }).to.deep.equal({
        other: undefined,
        first: 1,
        edited: 15,
        unchanged: 10,
      });
      const listed = (await ann.conflicts()).map(({ key }) => key);
      expect(listed).to.have.members(['other', ...ids.slice(0, 3)]);
    });
  });
});
