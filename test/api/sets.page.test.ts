import { expect } from 'chai';
import { type Tabring, type Value } from '../../src/index.ts';
import { expectCode } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

describe('sets in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('hold what several peers add and remove at once, each value once', async () => {
    const [a, b] = await pair();
    expect(await a.set('tags').values()).to.deep.equal([]);
    await Promise.all([
      ...[1, 2, 3].map(value => a.set('tags').add(value)),
      ...[3, 4, 5].map(value => b.set('tags').add(value)),
      b.set('others').add('elsewhere'),
    ]);
    await Promise.all([a.set('tags').remove(4), b.set('tags').remove(1), b.set('tags').remove(9)]);
    for (const ring of [a, b]) {
      expect(await ring.set('tags').values()).to.have.members([2, 3, 5]);
      expect(await ring.get('tags'), 'the key of that name').to.equal(undefined);
    }
  });

  it('have values that are the same when their content is', async () => {
    const set = (await join()).set('x'.repeat(1_024));
    await set.add({ a: 1, b: new Uint8Array([1]) });
    await set.add({ b: new Uint8Array([1]), a: 1 });
    await set.add(null);
    const both = [{ a: 1, b: new Uint8Array([1]) }, null];
    expect(await set.values()).to.have.deep.members(both);
    await set.remove({ b: new Uint8Array([1]), a: 1 });
    expect(await set.values()).to.deep.equal([null]);
  });

  it('are read and changed in transactions, all at one moment', async () => {
    const [a, b] = await pair();
    await a.set('open').add('task');
    const seen: Value[][] = [];
    await a.transaction(async tx => {
      tx.set('open').remove('task');
      tx.set('done').add('task');
      tx.set('done').add('more');
      seen.push(await tx.set('open').values(), await tx.set('done').values());
    });
    expect(seen[0]).to.deep.equal([]);
    expect(seen[1]).to.have.members(['task', 'more']);
    expect(await b.set('open').values()).to.deep.equal([]);
    expect(await b.set('done').values()).to.have.members(['task', 'more']);
    // Each takes the next number, by what the others have taken: nobody may miss one of them.
    const take = (ring: Tabring): Promise<number> =>
      ring.transaction(async tx => {
        const numbers = tx.set('numbers');
        const next = (await numbers.values()).length;
        numbers.add(next);
        return next;
      });
    const taken = await Promise.all([a, b, a, b, a, b].map(take));
    expect(taken).to.have.members([0, 1, 2, 3, 4, 5]);
  });

  it('refuse what makes no sense', async () => {
    const ring = await join();
    const set = ring.set('tags');
    await expectCode(() => ring.set(''), 'invalid-argument');
    await expectCode(() => ring.set(1 as unknown as string), 'invalid-argument');
    await expectCode(() => set.add(undefined as unknown as Value), 'invalid-argument');
    await expectCode(() => set.add(new Date() as unknown as Value), 'invalid-argument');
    const addMany = (count: number) =>
      ring.transaction(tx => {
        for (let i = 0; i < count; i++) tx.set('many').add(i);
      });
    await expectCode(() => addMany(16_001), 'invalid-argument');
    expect(await set.values()).to.deep.equal([]);
    await addMany(300);
    expect(await ring.set('many').values()).to.have.length(300);
    let late: (() => void) | undefined;
    await ring.transaction(tx => {
      const own = tx.set('tags');
      late = () => own.add(1);
    });
    await expectCode(() => late?.(), 'invalid-argument');
  });
});
