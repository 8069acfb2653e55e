import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { codeOf } from '../../../src/kit/errors.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { idsIn, People } from './people.ts';

type Item = { id: string; shelf?: number; text?: string };

const listOf = (ring: Tabring, onError?: (error: unknown) => void) =>
  collection<Item>(ring, 'list', { indexes: { byShelf: ['shelf'] }, onError });

const failureOf = (call: Promise<unknown>): Promise<unknown> => call.then(() => 'none', codeOf);

/** Ann has the only copy of the list. The others have been guests, and are members from their next visit on. */
async function begin(people: People, guests: readonly string[]): Promise<void> {
  await listOf(await people.come('ann')).insert({ id: 'milk', shelf: 1, text: 'a litre' });
  for (const who of guests) await people.come(who, { role: 'guest' });
  await people.go(...guests, 'ann');
}

async function continueAs(people: People, who: string): Promise<Tabring> {
  const ring = await people.come(who);
  ring.setRole('member');
  await people.until(() => ring.missing?.canContinue, 60_000);
  await ring.continueWithout();
  await people.until(() => ring.missing?.reason === 'no-copy');
  return ring;
}

describe('a collection in a continuation without any copy (simulated)', function () {
  this.timeout(120_000);

  it('shows and changes the rows of that continuation, and merges them later', () => {
    const people = new People();
    return people.play(async () => {
      await begin(people, ['eve']);
      const ring = await continueAs(people, 'eve');
      const list = listOf(ring);
      let shown: string[] | undefined;
      list.where({ shelf: 1 }).observe(rows => (shown = rows.map(({ id }) => id)));
      await people.until(() => shown?.length === 0);
      for (const id of ['jam', 'tea']) await list.insert({ id, shelf: 2 });
      await list.update('tea', { shelf: 1 });
      expect(await list.delete('jam')).to.equal(true);
      // Enough rows to split the runs.
      await list.insertAll(Array.from({ length: 250 }, (_, at) => ({ id: `#${at}`, shelf: 3 })));
      await list.ready();
      expect([await list.where({}).count(), await list.conflicts()]).to.deep.equal([251, []]);
      await people.until(() => shown?.join() === 'tea');
      expect(await failureOf(list.delete('milk'))).to.equal('no-majority');
      expect(await failureOf(ring.partition('other').range())).to.equal('no-majority');

      const ann = await people.come('ann');
      await people.until(() => shown?.join() === 'milk,tea', 60_000);
      await list.insert({ id: 'rice' });
      expect([await listOf(ann).where({}).count(), await ann.conflicts()]).to.deep.equal([253, []]);
      expect(await list.delete('jam')).to.equal(false);
    });
  });

  it('lists a row whose key the continued network has too', () => {
    const people = new People();
    return people.play(async () => {
      await begin(people, ['eve']);
      await listOf(await continueAs(people, 'eve')).insert({ id: 'milk', text: 'a cup' });
      await people.go('eve');
      const ann = await people.come('ann');
      await people.returnTo(ann, 'eve');
      const [conflict] = await listOf(ann).conflicts();
      expect([conflict?.kept?.text, conflict?.row.text]).to.deep.equal(['a litre', 'a cup']);
    });
  });

  it('delivers the rows of a continuation whose majority never returns', () => {
    const people = new People();
    return people.play(async () => {
      await begin(people, ['eve', 'fay']);
      const eve = await continueAs(people, 'eve');
      await listOf(eve).insertAll([{ id: 'jam' }, { id: 'tea' }]);
      const fay = await people.come('fay');
      fay.setRole('member');
      await people.until(() => fay.lineage.id === eve.lineage.id, 60_000);
      await people.sim.sleep(20_000);
      people.sim.crash(eve);
      await people.until(() => fay.missing?.canContinue, 60_000);
      await fay.continueWithout();
      await listOf(fay).update('tea', { text: 'green' });
      const ann = await people.come('ann');
      await people.until(() => fay.lineage.id === ann.lineage.id, 60_000);
      const list = listOf(ann);
      await list.ready();
      expect(await idsIn(list)).to.deep.equal(['jam', 'milk', 'tea']);
      expect([(await list.get('tea'))?.text, await ann.conflicts()]).to.deep.equal(['green', []]);
    });
  });

  it('reports its gap if the network continues for good', () => {
    const people = new People();
    return people.play(async () => {
      await begin(people, ['eve']);
      const ring = await continueAs(people, 'eve');
      const codes: unknown[] = [];
      const list = listOf(ring, error => codes.push(codeOf(error)));
      await list.insert({ id: 'tea' });
      await ring.continueWithout({ forGood: true });
      const gaps = (await list.gaps()).map(({ from, to }) => [from, to]);
      expect([gaps, codes]).to.deep.equal([[[null, null]], ['rows-lost']]);
      expect([await idsIn(list), await list.delete('milk')]).to.deep.equal([['tea'], false]);
    });
  });

  it('keeps a row that it has never seen, although it has used its key before continuing for good', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      await begin(people, ['eve']);
      const ring = await continueAs(people, 'eve');
      const list = listOf(ring, () => {});
      await list.insert({ id: 'milk', text: 'a cup' });
      await list.delete('milk');
      await ring.continueWithout({ forGood: true });
      await list.ready();
      await people.returnTo(ring, 'ann');
      await list.ready();
      expect([(await list.get('milk'))?.text, await ring.conflicts()]).to.eql(['a litre', []]);
    });
  });

  it('leaves an offline copy and its edits alone', () => {
    const people = new People();
    const offlineOf = (ring: Tabring) => collection<Item>(ring, 'list', { offline: true });
    return people.play(async () => {
      await listOf(await people.come('ann')).insert({ id: 'milk' });
      await idsIn(offlineOf(await people.come('eve', { role: 'guest' })));
      await people.go('eve', 'ann');
      const ring = await continueAs(people, 'eve');
      await listOf(ring).insert({ id: 'tea' });
      const offline = offlineOf(ring);
      await offline.update('milk', { text: 'a cup' });
      await people.sim.sleep(30_000);
      expect(await offline.get('milk')).to.deep.equal({ id: 'milk', text: 'a cup' });
      const list = listOf(await people.come('ann'));
      await people.until(async () => (await list.get('milk'))?.text === 'a cup', 90_000);
      expect(await idsIn(list)).to.deep.equal(['milk', 'tea']);
    });
  });
});
