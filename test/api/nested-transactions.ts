import { expect } from 'chai';
import type { Tabring, Transaction } from '../../src/index.ts';
import { codeOf } from '../support/errors.ts';

type WithRing = (test: (ring: Tabring) => Promise<void>) => Promise<void>;
type Call = () => Promise<unknown>;

const wait = (ring: Tabring): Promise<void> => new Promise(resolve => ring.after(1, resolve));

/** Ways in which a transaction's function can reach a call. */
export const PATHS: Record<string, (ring: Tabring, tx: Transaction, call: Call) => unknown> = {
  'at once': (_ring, _tx, call) => call(),
  'after a read': async (_ring, tx, call) => {
    await tx.get('a');
    await call();
  },
  'in a callback of then': (_ring, tx, call) => tx.get('a').then(call),
  'in Promise.all': (ring, tx, call) => Promise.all([tx.get('a'), wait(ring).then(call)]),
  'below forty helpers that each wait': (ring, _tx, call) => {
    const helper = async (depth: number): Promise<void> => {
      await wait(ring);
      await (depth === 0 ? call() : helper(depth - 1));
    };
    return helper(40);
  },
};

/** The same cases run on the simulator and in a page, whose engines make the stack traces. */
export function describeNesting(withRing: WithRing): void {
  for (const [name, path] of Object.entries(PATHS)) {
    it(`is refused if it writes, and runs if it only reads: ${name}`, () =>
      withRing(async ring => {
        const nest = (work: (tx: Transaction) => unknown): Promise<unknown> =>
          codeOf(ring.transaction(tx => path(ring, tx, () => ring.transaction(work))));
        expect(await nest(inner => inner.put('b', 1))).to.equal('invalid-argument');
        expect(await ring.get('b')).to.equal(undefined);
        expect(await nest(inner => inner.getAll(['a', 'b']))).to.equal('no error');
        expect(await nest(() => ring.partition('rows').range())).to.equal('no error');
      }));
  }

  it('is not one that is only concurrent, even if the function waits for it', () =>
    withRing(async ring => {
      const write = (key: string): Promise<void> => ring.transaction(tx => tx.put(key, 1));
      const before = write('before');
      let fromTimer: Promise<void> | undefined;
      const outer = ring.transaction(async tx => {
        await before;
        await new Promise(resolve => ring.after(1, () => resolve((fromTimer ??= write('timer')))));
        tx.put('outer', 1);
      });
      await Promise.all([outer, write('beside'), wait(ring).then(() => write('later'))]);
      const keys = ['before', 'timer', 'outer', 'beside', 'later'];
      expect(await ring.transaction(tx => tx.getAll(keys))).to.deep.equal([1, 1, 1, 1, 1]);
    }));

  it('runs with the option `outside`, and leaves the settings of stack traces alone', () =>
    withRing(async ring => {
      const settings = (): unknown[] => [Error.stackTraceLimit, Error.prepareStackTrace];
      const before = settings();
      await ring.transaction(async tx => {
        await tx.get('a');
        expect(ring.isInTransaction).to.equal(true);
        await ring.transaction(inner => inner.put('b', 1), { outside: true });
      });
      expect([await ring.get('b'), ring.isInTransaction]).to.deep.equal([1, false]);
      expect(settings()).to.deep.equal(before);
    }));
}
