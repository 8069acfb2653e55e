import { expect } from 'chai';
import type { KeyMerge, Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { codeOf, inContinuingHome } from '../../runtime/vault/home.ts';
import { long } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { FORKING } from '../../support/world.ts';
import { People, type Work } from './people.ts';

type Tally = { id: string; sold: number };

/** Both hooks take a missing base for zero, so they would count a common write twice. */
const addKeys = ({ mine, theirs, base = 0 }: KeyMerge) =>
  Number(mine) + Number(theirs) - Number(base);

const talliesOf = (ring: Tabring) =>
  collection<Tally>(ring, 'tallies', {
    onMerge: ({ mine, theirs, base }) => ({
      ...theirs,
      sold: mine.sold + theirs.sold - (base?.sold ?? 0),
    }),
  });

const sell = (sold: number) => (ring: Tabring) =>
  Promise.all([talliesOf(ring).put({ id: 'row', sold }), ring.put('key', sold)]);

async function outcomeIn(ring: Tabring) {
  await talliesOf(ring).ready();
  const listed = (await ring.conflicts()).map(({ key, fields }) => [key, ...fields].join('.'));
  const sold = [(await talliesOf(ring).get('row'))?.sold, await ring.get('key')];
  return { sold, listed: listed.sort() };
}

/** Ann and Cem are the majority of the first network. All its tabs have ended when the story begins, right after Bob's `before`. */
function play(story: (people: People) => Promise<Tabring>, before?: Work<Tabring>) {
  const people = new People({ epochMs: EPOCH_MS, join: { ...FORKING, onMerge: addKeys } });
  return people.play(async () => {
    const [first, cem, bob] = [
      await people.come('ann'),
      await people.come('cem'),
      await people.come('bob'),
    ];
    await talliesOf(first).ready();
    await people.sim.sleep(3_000);
    await before?.(bob);
    for (const ring of [first, cem, bob]) people.sim.crash(ring);
    return outcomeIn(await story(people));
  });
}

async function reopen(people: People): Promise<Tabring> {
  await people.come('cem');
  return people.come('ann');
}

/** The first network merges into the one that this person has continued for good. */
async function meet(people: People, root: Tabring, who: string): Promise<Tabring> {
  const { id } = (await people.come(who)).lineage;
  await people.until(() => root.lineage.id === id, 120_000);
  await talliesOf(root).ready();
  return root;
}

describe('equal numbers after a continuation for good (simulated)', function () {
  this.timeout(120_000);

  for (const isLate of [false, true]) {
    it(`are added if both sides have inserted them (${isLate ? 'before' : 'after'} it)`, async () => {
      const outcome = await play(async people => {
        const bob = await people.come('bob');
        await bob.continueWithout({ forGood: !isLate });
        await sell(1)(bob);
        if (isLate) await bob.continueWithout({ forGood: true });
        await people.go('bob');
        const root = await reopen(people);
        await sell(1)(root);
        return meet(people, root, 'bob');
      });
      expect(outcome).to.deep.equal({ sold: [2, 2], listed: [] });
    });
  }

  long(it)('are added if two such networks have inserted them', async () => {
    const outcome = await play(async people => {
      for (const who of ['bob', 'cem']) await people.continueAlone(who, sell(1), true);
      const ring = await people.come('bob');
      await people.returnTo(ring, 'cem');
      return ring;
    });
    expect(outcome).to.deep.equal({ sold: [2, 2], listed: [] });
  });

  long(it)('are added or listed if a continuation of one such network has come first', async () => {
    const outcome = await play(async people => {
      await people.continueAlone('bob', sell(1), true);
      await (await people.come('cem')).continueWithout({ forGood: true });
      const eve = await people.come('eve');
      await people.come('fay');
      await people.crash('cem');
      await sell(1)(eve);
      await people.crash('eve', 'fay');
      await people.continueAlone('cem', async () => {});
      const ring = await people.come('bob');
      await people.returnTo(ring, 'cem');
      await people.go('bob', 'cem');
      await people.come('eve');
      const other = await people.come('fay');
      await people.come('bob');
      return meet(people, other, 'cem');
    });
    expect(outcome).to.deep.equal({ sold: [2, 1], listed: ['key'] });
  });

  it('are not added if they are a write that was cut off', async () => {
    const outcome = await play(
      async people => {
        await people.continueAlone(
          'bob',
          async ring => expect(await ring.get('key')).to.eql(1),
          true,
        );
        return meet(people, await reopen(people), 'bob');
      },
      ring => ring.put('key', 1),
    );
    expect(outcome).to.deep.equal({ sold: [undefined, 1], listed: [] });
  });

  /** Both sides get one sale from Bob's continuation: Eve inherits it, and Bob brings it to Ann. */
  async function shareSale(people: People, inEach: Work<Tabring>) {
    const continuation = await people.come('bob');
    await continuation.continueWithout();
    await people.come('eve');
    await sell(1)(continuation);
    await people.crash('bob', 'eve');
    await people.continueAlone('eve', inEach, true);
    const root = await reopen(people);
    await people.returnTo(root, 'bob');
    await inEach(root);
    return meet(people, root, 'eve');
  }

  long(it)('count once if both sides have them from one continuation', async () => {
    const outcome = await play(people => shareSale(people, ring => talliesOf(ring).ready()));
    expect(outcome).to.deep.equal({ sold: [1, 1], listed: [] });
  });

  it('are listed if both sides have added to what they have from one continuation', async () => {
    const outcome = await play(people => shareSale(people, sell(2)));
    expect(outcome).to.deep.equal({ sold: [2, 2], listed: ['key', 'row.sold'] });
  });

  it('are not added if one sale arrives through the former network, and then by itself', async () => {
    const outcome = await play(async people => {
      await people.continueAlone('bob', async () => {}, true);
      const continuation = await people.come('cem');
      await continuation.continueWithout();
      await people.come('eve');
      await sell(1)(continuation);
      await people.crash('cem', 'eve');
      const root = await reopen(people);
      await people.sim.sleep(30_000);
      await talliesOf(root).ready();
      await meet(people, root, 'bob');
      await people.returnTo(root, 'eve');
      return root;
    });
    expect(outcome).to.deep.equal({ sold: [1, 1], listed: ['key', 'row.sold'] });
  });

  it('are not added if later sales arrive through the former network, and then by themselves', async () => {
    const outcome = await play(async people => {
      const continuation = await people.come('bob');
      await continuation.continueWithout();
      await people.come('eve');
      await people.come('fay');
      await sell(1)(continuation);
      await people.crash('eve');
      await sell(3)(continuation);
      await people.crash('bob', 'fay');
      await people.continueAlone('eve', ring => talliesOf(ring).ready(), true);
      const root = await reopen(people);
      await people.returnTo(root, 'bob');
      await talliesOf(root).ready();
      await meet(people, root, 'eve');
      await people.returnTo(root, 'fay');
      return root;
    });
    expect(outcome).to.deep.equal({ sold: [3, 3], listed: ['key', 'row.sold'] });
  });

  long(it)('are listed if both sides have added to an inherited row', async () => {
    const add = (ring: Tabring) => talliesOf(ring).update('row', { sold: 11 });
    const outcome = await play(
      async people => {
        await people.continueAlone('bob', add, true);
        const root = await reopen(people);
        await add(root);
        return meet(people, root, 'bob');
      },
      ring => sell(10)(ring).then(() => talliesOf(ring).ready()),
    );
    expect(outcome).to.deep.equal({ sold: [11, 10], listed: ['row.sold'] });
  });
});

describe('equal numbers after a continuation for good beside an intact vault (simulated)', function () {
  this.timeout(120_000);

  it(
    'are added or listed if both sides have inserted them',
    inContinuingHome(async home => {
      const { sim } = home;
      const first = await home.open();
      await talliesOf(first).ready();
      await sim.sleep(20_000);
      await home.night(first);
      const bob = await home.open({ onMerge: addKeys });
      await sell(1)(bob);
      await home.night(bob);
      sim.vault.cutOff.add(first.id);
      const ann = await home.open({ onMerge: addKeys }, first);
      sim.stopSignaling();
      expect(await codeOf(ann.get('key'))).to.equal('no-majority');
      await ann.continueWithout({ forGood: true });
      await sell(1)(ann);
      sim.vault.cutOff.clear();
      sim.startSignaling();
      await sim.sleep(60_000);
      expect(await outcomeIn(ann)).to.deep.equal({ sold: [2, 1], listed: ['key'] });
    }),
  );
});
