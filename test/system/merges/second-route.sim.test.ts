import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { long } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { idsIn, People, type Work } from './people.ts';

const cardsOf = (ring: Tabring) => collection(ring, 'cards');

const write = (text: string) => (ring: Tabring) =>
  Promise.all([ring.put('key', text), cardsOf(ring).put({ id: 1, text })]);

const remove = (ring: Tabring) => Promise.all([ring.delete('key'), cardsOf(ring).delete(1)]);

interface Story {
  readonly inRoot: Work<Tabring>;
  /** What Dia does when the root has merged into her network. */
  readonly afterMerge?: Work<Tabring>;
  /** The root merges into a continuation of Dia's network. */
  readonly isContinued?: boolean;
}

/**
 * Dia continues for good. Bob's continuation inserts a key and a row, which reach Dia through the root. Then Eve brings
 * her part of that continuation.
 */
function insertTwice({ inRoot, afterMerge, isContinued = false }: Story): Promise<unknown> {
  const people = new People({ epochMs: EPOCH_MS });
  return people.play(async () => {
    const first = await people.come('ann');
    for (const who of ['cem', 'bob', 'dia']) await people.come(who);
    await cardsOf(first).insert({ id: 0 });
    await people.crash('ann', 'cem', 'bob', 'dia');
    await (await people.come('dia')).continueWithout({ forGood: true });
    if (isContinued) await people.come('fay');
    await people.crash('dia', ...(isContinued ? ['fay'] : []));
    if (isContinued) await people.continueAlone('dia', async () => {});
    const continuation = await people.come('bob');
    await continuation.continueWithout();
    await people.come('eve');
    await write('Bob')(continuation);
    await people.crash('bob', 'eve');
    await people.come('cem');
    const root = await people.come('ann');
    await people.returnTo(root, 'bob');
    await inRoot(root);
    const ring = await people.come('dia');
    await people.until(() => root.lineage.id === ring.lineage.id, 120_000);
    expect(ring.lineage.isContinuation).to.equal(isContinued);
    await cardsOf(ring).ready();
    await afterMerge?.(ring);
    if (isContinued) await people.come('fay');
    await people.until(() => !ring.lineage.isContinuation, 120_000);
    await people.returnTo(ring, 'eve');
    await cardsOf(ring).ready();
    expect([await ring.get('key'), await idsIn(cardsOf(ring))]).to.deep.equal([undefined, [0]]);
  });
}

describe('an insertion that arrives again after the former network has brought it (simulated)', function () {
  this.timeout(120_000);

  it('stays deleted if that network has deleted it', () => insertTwice({ inRoot: remove }));

  // "passes a notice on" in previous-release.sim.test.ts takes the same route.
  long(it)('stays deleted if that network has edited it, and has merged into a continuation', () =>
    insertTwice({ inRoot: write('Ann'), afterMerge: remove, isContinued: true }),
  );
});

describe('an insertion that its continuation has taken back (simulated)', function () {
  this.timeout(120_000);

  it('is deleted in a network that has continued for good from an older copy of that continuation', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'bob', 'dia']) await people.come(who);
      await cardsOf(first).insert({ id: 0 });
      await people.crash('ann', 'cem', 'bob', 'dia');
      const continuation = await people.come('bob');
      await continuation.continueWithout();
      await people.come('eve');
      await write('Bob')(continuation);
      await people.crash('eve');
      await remove(continuation);
      await people.crash('bob');
      await people.continueAlone('eve', async () => {}, true);

      await people.come('cem');
      const root = await people.come('ann');
      await people.returnTo(root, 'bob');
      await cardsOf(root).ready();
      const ring = await people.come('eve');
      await people.until(() => root.lineage.id === ring.lineage.id, 120_000);
      await cardsOf(ring).ready();
      expect([await ring.get('key'), await idsIn(cardsOf(ring))]).to.deep.equal([undefined, [0]]);
      expect(await ring.conflicts()).to.deep.equal([]);
    });
  });
});
