import { expect } from 'chai';
import { type Tabring, TabringError, type Transaction, type Value } from '../../src/index.ts';
import { nameOfTransaction } from '../../src/api/data/transaction-name.ts';
import { sleep } from '../support/promises.ts';
import { errorOf, expectCode, tabringCodeOf } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

describe('transactions in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('writes several keys at once, and gives back what its function gives', async () => {
    const ring = await join();
    await ring.put('alice', 30);
    const given = await ring.transaction(async tx => {
      const [alice, bob] = await tx.getAll(['alice', 'bob']);
      expect(bob).to.equal(undefined);
      tx.put('alice', Number(alice) - 10);
      tx.put('bob', 10);
      tx.put('gone', 1);
      tx.delete('gone');
      expect(await tx.get('bob'), 'its own write').to.equal(10);
      return 'done';
    });
    expect(given).to.equal('done');
    const values = await Promise.all(['alice', 'bob', 'gone'].map(key => ring.get(key)));
    expect(values).to.deep.equal([20, 10, undefined]);
  });

  it('writes nothing when its function throws, and rejects with that', async () => {
    const ring = await join();
    const reason = new RangeError('not enough');
    const running = ring.transaction(tx => {
      tx.put('a', 1);
      throw reason;
    });
    expect(await errorOf(running)).to.equal(reason);
    expect(await ring.get('a')).to.equal(undefined);
  });

  it('runs again when others have written what it had read', async () => {
    const [a, b] = await pair();
    const add = (ring: Tabring): Promise<void> =>
      ring.transaction(async tx => tx.put('count', Number((await tx.get('count')) ?? 0) + 1));
    await Promise.all(Array.from({ length: 12 }, (_, i) => add(i % 2 === 0 ? a : b)));
    expect(await a.get('count')).to.equal(12);
    let runCount = 0;
    const always = b.transaction(
      async tx => {
        runCount += 1;
        // A set is never read from the tab's own copy, so each run counts.
        await tx.set('runs').values();
        await a.set('runs').add(runCount, { outside: true });
        tx.put('count', -1);
      },
      { attempts: 3 },
    );
    await expectCode(always, 'conflict');
    expect(runCount).to.equal(3);
    expect(await a.get('count')).to.equal(12);
  });

  it('refuses to be begun inside another one, or used after its end', async () => {
    const ring = await join();
    const nested = ring.transaction(() => ring.transaction(tx => tx.put('a', 1)));
    await expectCode(nested, 'invalid-argument');
    let kept: Transaction | undefined;
    await ring.transaction(tx => void (kept = tx));
    await expectCode(kept!.get('a'), 'invalid-argument');
    expect(() => kept!.put('a', 1)).to.throw(TabringError, 'has already finished');
    const unwaited = ring.transaction(tx => void tx.get('a').catch(() => undefined));
    await expectCode(unwaited, 'invalid-argument');
    expect(await ring.get('a')).to.equal(undefined);
  });

  it('refuses what is no function, no key or no value', async () => {
    const ring = await join();
    await expectCode(ring.transaction(7 as never), 'invalid-argument');
    await expectCode(
      ring.transaction(() => 1, { attempts: 0 }),
      'invalid-argument',
    );
    const wrong = [new Map(), () => 1, undefined, NaN, { at: new Date(0) }] as unknown as Value[];
    for (const value of wrong) {
      const running = ring.transaction(tx => tx.put('a', value));
      await expectCode(running, 'invalid-argument', String(value));
    }
    await expectCode(
      ring.transaction(tx => tx.get('')),
      'invalid-argument',
    );
  });

  it('writes nothing of what it has refused', async () => {
    const ring = await join();
    await ring.transaction(tx => {
      for (let i = 0; i < 4; i++) tx.put(`a ${i}`, new Uint8Array(900_000));
      expect(() => tx.put('b', new Uint8Array(900_000))).to.throw(TabringError, '4 MiB');
      tx.put('c', 1);
      for (let i = 0; i < 15_995; i++) tx.put(`key ${i}`, i);
      expect(() => tx.put('d', 1)).to.throw(TabringError, '16,000 keys');
      tx.put('c', 2); // One that is there already.
    });
    const values = await Promise.all(['b', 'c', 'd'].map(key => ring.get(key)));
    expect(values).to.deep.equal([undefined, 2, undefined]);
  });

  it('ends by its deadline, however long its function takes, and has written nothing', async () => {
    const ring = await join();
    let goOn = (): void => undefined;
    const held = new Promise<void>(resolve => (goOn = resolve));
    const slow = ring.transaction(
      async tx => {
        tx.put('a', 1);
        await held;
      },
      { timeoutMs: 100 },
    );
    const never = ring.transaction(() => new Promise(() => undefined), { timeoutMs: 100 });
    expect(await Promise.all([tabringCodeOf(slow), tabringCodeOf(never)])).to.deep.equal([
      'timeout',
      'timeout',
    ]);
    goOn();
    await sleep(700);
    expect(await ring.get('a')).to.equal(undefined);
  });

  it('ends as soon as its signal fires, and has written nothing', async () => {
    const ring = await join();
    const abort = new AbortController();
    let goOn = (): void => undefined;
    const running = ring.transaction(
      async tx => {
        tx.put('a', 1);
        await new Promise<void>(resolve => (goOn = resolve));
      },
      { signal: abort.signal },
    );
    abort.abort();
    await expectCode(running, 'aborted');
    goOn();
    await sleep(50);
    expect(await ring.get('a')).to.equal(undefined);
    let hasRun = false;
    const late = ring.transaction(() => void (hasRun = true), { signal: abort.signal });
    await expectCode(late, 'aborted');
    expect(hasRun).to.equal(false);
  });

  it('tells the outcome of a transaction by its name, and refuses what is none', async () => {
    const ring = await join();
    await expectCode(ring.outcome('no such thing'), 'invalid-argument');
    const names: string[] = [];
    const stop = ring.on('transaction', ({ commit: { id, replicatedManagers } }) =>
      names.push(nameOfTransaction(id, replicatedManagers)),
    );
    await ring.put('a', 1);
    stop();
    expect(await ring.outcome(names[0]!)).to.equal('committed');
  });
});
