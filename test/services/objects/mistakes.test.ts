import { expect } from 'chai';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { refTo, type Ref, type Space } from '../../../src/services/objects/index.ts';
import { queue, topic } from '../../../src/services/queues/index.ts';
import { Counter } from './classes.ts';
import { codeOf, failureOf, inWorld } from './world.ts';

type Work = (self: Careless, other: Ref<Counter>) => unknown;

let work: Work;

/** Adds 1 to itself, and then does what the test says. */
class Careless extends Counter {
  act(other: Ref<Counter>): unknown {
    this.add(1);
    return work(this, other);
  }
}

const TAB = { classes: [Careless] };
const [A, B] = [refTo(Careless, 'a'), refTo(Careless, 'b')];

/** The outcome of the call, and the counts of both objects after it. */
async function outcomeOf(space: Space, given: Work): Promise<unknown[]> {
  work = given;
  const code = await codeOf(space.get(A).act(B));
  return [code, await space.get(A).value(), await space.get(B).value()];
}

describe('a call of this.in that is not awaited', () => {
  const failing: Record<string, readonly [code: string, Work]> = {
    'the method returns at once': ['short', (self, other) => void self.in(other).take(5)],
    'a later call is awaited': [
      'short',
      async (self, other) => {
        void self.in(other).take(5);
        await self.in(other).add(1);
      },
    ],
    'only a callback awaits it': [
      'short',
      (self, other) => {
        const steps = async (): Promise<void> => {
          await self.in(other).add(1);
          await self.in(other).take(5);
        };
        steps().catch(() => undefined);
      },
    ],
    'its arguments are refused': [
      'invalid-argument',
      (self, other) => void self.in(other).echo(new Date(0)),
    ],
    'it makes a cycle': ['cycle', self => void self.in(self.ref).add(1)],
  };
  for (const [name, [code, given]] of Object.entries(failing)) {
    it(`fails the outer call if ${name}`, () =>
      inWorld([TAB], async ([space]) => {
        expect(await outcomeOf(space, given)).to.deep.equal([code, 0, 0]);
      }));
  }

  it('commits with the outer call if it succeeds, and so does a failure that is caught', () =>
    inWorld([TAB], async ([space]) => {
      const adding: Work = (self, other) => void self.in(other).add(2);
      expect(await outcomeOf(space, adding)).to.deep.equal(['no error', 1, 2]);
      const catching: Work = (self, other) => self.tryTake(other, 5);
      expect(await outcomeOf(space, catching)).to.deep.equal(['no error', 2, 2]);
    }));
});

describe('a call of a layer that is not awaited', () => {
  const row = v.object({ id: v.string() });

  it('fails the method or the transaction that returns meanwhile', () =>
    inWorld([TAB], async ([space]) => {
      const { ring } = space;
      const rows = collection(ring, 'rows', { row });
      const inserting: Work = self => void rows.in(self.tx).insert({ id: 'a' });
      expect(await outcomeOf(space, inserting)).to.deep.equal(['invalid-argument', 0, 0]);
      const halves = [
        ring.transaction(tx => void (tx.put('half', 1), space.in(tx, A).add(1))),
        ring.transaction(tx => void (tx.put('half', 1), rows.in(tx).insert({ id: 'a' }))),
        ring.transaction(
          tx => void (tx.put('half', 1), queue(ring, 'q').in(tx).send(1, { id: 'a' })),
        ),
        ring.transaction(tx => void (tx.put('half', 1), topic(ring, 't').in(tx).publish('s', 1))),
      ];
      for (const error of await Promise.all(halves.map(failureOf))) {
        expect(error.message).to.contain('must await all its calls');
      }
      expect([await ring.get('half'), await rows.get('a')]).to.deep.equal([undefined, undefined]);
    }));
});

describe('a method that outlasts its timeout', () => {
  it('changes nothing afterwards', () =>
    inWorld([TAB], async ([space], { sim }) => {
      const late: unknown[] = [];
      const slow: Work = async (self, other) => {
        await sim.sleep(6_000);
        self.add(10);
        self.post(other).add(10);
        late.push(await codeOf(self.in(other).add(10)), await codeOf(() => self.tx));
      };
      expect(await outcomeOf(space, slow)).to.deep.equal(['timeout', 0, 0]);
      const beside: Work = () => sim.sleep(2_000);
      expect(await outcomeOf(space, beside)).to.deep.equal(['no error', 1, 0]);
      await sim.sleep(1_000);
      expect(late).to.deep.equal(['invalid-argument', 'invalid-argument']);
      expect(await space.get(B).value()).to.equal(0);
    }));
});

describe('the error of a method', () => {
  it('reaches another tab with its class, fields, cause and stack', () =>
    inWorld([TAB, { ...TAB, host: false }], async ([, caller]) => {
      work = function explode() {
        throw Object.assign(new RangeError('no', { cause: new Error('why') }), { left: 3 });
      };
      const error = await failureOf(caller.get(A).act(B));
      expect(error).to.be.instanceOf(RangeError).and.include({ left: 3 });
      expect(error.cause).to.include({ message: 'why' });
      expect(error.stack).to.contain('explode');
    }));
});
