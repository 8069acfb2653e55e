import { expect } from 'chai';
import { isNotice } from '../../../src/core/replication/lineage/changes/former.ts';
import { readTrail, type Trail } from '../../../src/core/replication/lineage/changes/steps.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { CONTINUING, World, type WorldOptions } from '../../support/world.ts';
import { People } from './people.ts';

/** Gus's browser runs the core of release 0.9.0. */
const withGus = (): People =>
  new People({
    epochMs: EPOCH_MS,
    coreOf: olderCores('20463286', host => host.profile.label === 'gus'),
  });

/** The trail of the key in the replicas of this tab. */
function trailIn({ sim }: People, ring: Tabring): Trail | undefined {
  return [...sim.tabOf(ring).peer!.keeper!.items.all()]
    .map(({ item }) => readTrail(item.value as Uint8Array | null, []))
    .find(({ subject }) => subject[0] === 'key');
}

/** Bob's continuation inserts the key. The other person keeps a part of it, and so can deliver the key again. */
async function insertApart(people: People, other: string): Promise<void> {
  const continuation = await people.come('bob');
  await continuation.continueWithout();
  await people.come(other, { label: other });
  await continuation.put('key', 'Bob');
  await people.crash('bob', other);
}

/** Bob is cut off from Ann and Cem, and continues. Both sides write, and then the cut ends. */
async function workApart(world: World, forGood: boolean): Promise<[Tabring, Tabring]> {
  const [ann, , bob] = await world.joinAll(3);
  for (const key of ['changed', 'deleted', 'disputed']) await ann.put(key, 'first');
  await collection(ann, 'cards').insertAll([{ id: 1 }, { id: 2 }]);
  await world.sim.sleep(10_000);

  world.cut(bob);
  await world.until(() => bob.missing?.canContinue);
  await bob.continueWithout({ forGood });
  await Promise.all([bob.put('changed', 'Bob'), bob.delete('deleted'), bob.put('disputed', 'Bob')]);
  await Promise.all([ann.put('disputed', 'Ann'), collection(ann, 'cards').delete(1)]);
  await collection(bob, 'cards').put({ id: 2, by: 'Bob' });

  world.sim.heal();
  return [ann, bob];
}

/** Waits for the merge after `workApart`, and checks that it has the changes of both sides. */
async function expectMerged(world: World, [ann, bob]: [Tabring, Tabring]): Promise<void> {
  await world.until(() => bob.lineage.id === ann.lineage.id, 120_000);
  expect([await ann.get('changed'), await ann.get('deleted')]).to.eql(['Bob', undefined]);

  const cards = collection(ann, 'cards');
  await cards.ready();
  expect([await cards.get(1), await cards.get(2)]).to.eql([undefined, { id: 2, by: 'Bob' }]);

  const conflicts = await ann.conflicts();
  expect(conflicts.flatMap(({ kept, other }) => [kept, other])).to.have.members(['Ann', 'Bob']);
}

describe('a merge with tabs of release 0.9.0 (simulated)', function () {
  this.timeout(60_000);

  // The first three peers are those of the former network. Bob's browser keeps one of them.
  const SIDES = {
    'the former network': olderCores('20463286', ({ number }) => number <= 3),
    'the continuation': olderCores('20463286', ({ number }) => number === 4),
  };

  for (const [side, coreOf] of Object.entries(SIDES)) {
    for (const forGood of [false, true]) {
      it(`loses no change if they are ${side}${forGood ? ', and Bob continues for good' : ''}`, () => {
        const world = new World({ join: CONTINUING, coreOf, hasCodec: true });
        const story = async () => expectMerged(world, await workApart(world, forGood));
        return world.sim.drive(story, { withinMs: 900_000 });
      });
    }
  }
});

describe('a merge with a tab that is too old to list conflicts (simulated)', function () {
  this.timeout(60_000);

  for (const [type, field] of [
    ['lineage.askOk', 'shape'],
    ['lineage.settle', 'way'],
  ] as const) {
    it(`waits while its ${type} has no ${field}, and ends after the reload`, () => {
      let isOld = true;
      let strippedCount = 0;
      const tamper: WorldOptions['tamper'] = (_host, _to, message) => {
        if (!isOld || message.type !== type) return message;
        strippedCount += 1;
        const rest = Object.entries(message).filter(([name]) => name !== field);
        return Object.fromEntries(rest) as PeerMessage;
      };
      const world = new World({ join: CONTINUING, tamper, hasCodec: true });

      const story = async (): Promise<void> => {
        const [ann, bob] = await workApart(world, false);
        await world.sim.sleep(60_000);
        expect(strippedCount).to.be.above(1);
        expect(bob.lineage.id).to.not.equal(ann.lineage.id);
        // A lineage that has not begun to merge stays usable.
        if (field === 'shape') await bob.put('later', 'Bob');

        isOld = false;
        await expectMerged(world, [ann, bob]);
      };
      return world.sim.drive(story, { withinMs: 900_000 });
    });
  }
});

describe('a tab of release 0.9.0 and the trails of a later one (simulated)', function () {
  this.timeout(120_000);

  it('finds the receipts in a trail that has a past', () => {
    const people = withGus();
    return people.play(async () => {
      for (const who of ['ann', 'bob']) await people.come(who);
      await people.crash('ann', 'bob');
      await insertApart(people, 'gus');
      const ann = await people.come('ann');
      await people.returnTo(ann, 'bob');
      await ann.delete('key');
      expect(trailIn(people, ann)?.past.results).to.have.length(1);
      await people.returnTo(ann, 'gus');
      expect([await ann.get('key'), await ann.conflicts()]).to.deep.equal([undefined, []]);
    });
  });

  it('passes a notice on, so that an insertion does not undo its deletion', () => {
    const people = withGus();
    return people.play(async () => {
      for (const who of ['ann', 'cem', 'bob', 'dia']) await people.come(who);
      await people.crash('ann', 'cem', 'bob', 'dia');
      await (await people.come('dia')).continueWithout({ forGood: true });
      for (const who of ['fay', 'hal', 'ivy']) await people.come(who);
      await people.crash('dia', 'fay', 'hal', 'ivy');
      await people.continueAlone('dia', async () => {});
      await insertApart(people, 'eve');
      await people.come('cem');
      const root = await people.come('ann');
      await people.returnTo(root, 'bob');
      await root.put('key', 'Ann');
      const dia = await people.come('dia');
      await people.until(() => root.lineage.id === dia.lineage.id, 120_000);
      await people.go('bob', 'cem', 'ann');
      await people.come('gus', { label: 'gus' });
      await people.crash('dia', 'gus');
      await people.continueAlone('gus', async gus => {
        expect(trailIn(people, gus)?.steps.some(({ id }) => isNotice(id))).to.equal(true);
        await gus.delete('key');
      });
      for (const who of ['hal', 'ivy']) await people.come(who);
      const fay = await people.come('fay');
      await people.returnTo(fay, 'gus');
      expect([await fay.get('key'), await fay.conflicts()]).to.deep.equal([undefined, []]);
      await people.go('gus');
      await people.returnTo(fay, 'eve');
      const listed = (await fay.conflicts()).map(({ other }) => other);
      expect([await fay.get('key'), listed]).to.deep.equal([undefined, ['Bob']]);
    });
  });
});
