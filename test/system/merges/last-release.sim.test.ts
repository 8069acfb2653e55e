import { expect } from 'chai';
import { isNotice } from '../../../src/core/replication/lineage/changes/former.ts';
import { readTrail, type Trail } from '../../../src/core/replication/lineage/changes/steps.ts';
import type { Tabring } from '../../../src/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { People } from './people.ts';

/** Gus's browser runs the core of release 0.6.0. */
const withGus = (): People =>
  new People({
    epochMs: EPOCH_MS,
    coreOf: olderCores('68aefb55', host => host.profile.label === 'gus'),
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

describe('a tab of release 0.6.0 and the trails of a later one (simulated)', function () {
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
