import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { partitionKey } from '../../../src/core/replication/content/sort-key.ts';
import type { Plan, TransactionId } from '../../../src/core/replication/locks/plan.ts';
import { Foreground } from '../../../src/core/transaction/foreground.ts';
import type {
  CommitItem,
  CommitResult,
} from '../../../src/core/transaction/transaction-contract.ts';
import { planOf } from './handmade-plans.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../replication/handmade-replicas.ts';

const VIEW = viewOf(3, 'A B C');
const OWNERS = ['A', 'B', 'C'];
const KEYS = [0, 1, 2, 3, 4].map(index => new HandmadeReplicas().keyIn(0, index));

type Call = { result: CommitResult | null };

/** A, B and C have all keys at counter 4. D owns nothing. `sent` counts messages by type. */
function group(): { world: HandmadeReplicas; sent: (type: string) => number } {
  const items = KEYS.map(key => itemOf(key, 4));
  const world = new HandmadeReplicas().addOwners(VIEW, items);
  world.add('D', { slots: [slotRecord(0, VIEW)] });
  world.run(100);
  const types: string[] = [];
  world.isLost = (_, __, { type }) => types.push(type) < 0;
  return { world, sent: type => types.filter(one => one === `transaction.${type}`).length };
}

function write(key: number, base: number | null = 4): CommitItem {
  return { key: KEYS[key]!, base, value: new Uint8Array([key]) };
}

function read(key: number, base = 4): CommitItem {
  return { key: KEYS[key]!, base, value: undefined };
}

const typesOf = (calls: Call[]): unknown[] => calls.map(({ result }) => result?.type);

function counters(world: HandmadeReplicas): unknown[] {
  const [first, ...others] = OWNERS.map(name =>
    KEYS.map(key => world.keeper(name).items.version(key)?.counter),
  );
  for (const other of others) expect(other).to.deep.equal(first);
  return first!;
}

function outcomeAt(world: HandmadeReplicas, name: string, id: TransactionId): string {
  let told = 'no answer';
  world.transactions(name).outcome(id, OWNERS as PeerId[], ({ outcome }) => (told = outcome));
  world.run(100);
  return told;
}

describe('transactions that share a plan', () => {
  it('commit with one prepare for each owner, and are separate commits for observers', () => {
    const { world, sent } = group();
    const calls = world.commitTogether('D', [
      [write(0), write(1)],
      [write(2), write(3)],
    ]);
    world.run(20);
    expect(counters(world)).to.deep.equal([5, 5, 5, 5, 4]);
    expect([sent('prepare'), sent('accept')]).to.deep.equal([3, 0]);
    const marks = calls.flatMap(({ result }) =>
      result?.type === 'committed' ? result.versions.map(version => version?.commit) : [],
    );
    expect(marks.map(mark => mark?.counter)).to.deep.equal([2, 2, 3, 3]);
    expect(marks.map(mark => mark?.itemCount)).to.deep.equal([2, 2, 2, 2]);
    const next = world.commit('D', [write(4)]);
    world.run(20);
    expect(next.result).to.have.nested.property('id.counter', 4);
  });

  it('abort a whole unit for one outdated item, and commit the others once the home has accepted that', () => {
    const { world, sent } = group();
    const calls = world.commitTogether('D', [
      [write(0), write(1, 3)],
      [write(2), write(3)],
    ]);
    world.run(20);
    expect(typesOf(calls)).to.deep.equal(['conflict', 'committed']);
    expect(counters(world)).to.deep.equal([4, 4, 5, 5, 4]);
    expect([sent('prepare'), sent('accept')]).to.deep.equal([3, 3]);
  });

  it('report no unit as committed while the home has not accepted that another one failed', () => {
    const { world } = group();
    world.isLost = (_, __, { type }) => type === 'transaction.accept';
    const calls = world.commitTogether('D', [[write(0, 3)], [write(1)]]);
    world.run(200);
    expect(typesOf(calls)).to.deep.equal([undefined, undefined]);
  });

  it('share an item that all have only read, unless they found different versions', () => {
    const { world, sent } = group();
    const calls = world.commitTogether('D', [
      [read(0), write(1)],
      [read(0), write(2)],
      [read(0, 3), write(3)],
    ]);
    world.run(20);
    expect(typesOf(calls)).to.deep.equal(['committed', 'committed', 'conflict']);
    expect(counters(world)).to.deep.equal([4, 5, 5, 4, 4]);
    expect(sent('prepare')).to.equal(6);
  });

  it('do not both commit if each writes what the other has read, and the loser sends nothing', () => {
    const { world, sent } = group();
    const calls = world.commitTogether('D', [
      [read(0), write(1)],
      [read(1), write(0)],
    ]);
    world.run(20);
    expect(typesOf(calls)).to.deep.equal(['committed', 'conflict']);
    expect(counters(world)).to.deep.equal([4, 5, 4, 4, 4]);
    expect(sent('prepare')).to.equal(3);
  });

  it('write one key in turn if they have not read it', () => {
    const { world } = group();
    const calls = world.commitTogether('D', [[write(0, null)], [write(0, null)], [write(1)]]);
    world.run(50);
    expect(typesOf(calls)).to.deep.equal(['committed', 'committed', 'committed']);
    expect(counters(world)).to.deep.equal([6, 5, 4, 4, 4]);
  });

  it('exclude a transaction that has read a range, into which another one writes', () => {
    const { world } = group();
    const names = Array.from({ length: 100 }, (_, i) => partitionKey(`rows ${i}`));
    const partition = names.find(name => world.keeper('A').placement.slotOf(name) === 0)!;
    const whole = { from: null, to: null };
    const content = world.keeper('A').items.rangeContent(partition, whole);
    const range = { key: partition, base: 0, ranges: [{ ...whole, content }], value: undefined };
    const calls = world.commitTogether(
      'D',
      ['a', 'b'].map(row => [range, { key: partition + row, base: 0, value: new Uint8Array(1) }]),
    );
    world.run(50);
    expect(typesOf(calls)).to.have.members(['committed', 'conflict']);
  });

  it('do not wait for the lock of one unit', () => {
    const { world } = group();
    world.isLost = (_, __, { type }) => type === 'transaction.vote';
    world.put('A', KEYS[0]!, 'before');
    world.run(5);
    world.isLost = () => false;
    const calls = world.commitTogether('D', [[write(0)], [write(1)]], { attempt: 1 });
    world.run(20);
    expect(typesOf(calls)).to.deep.equal(['conflict', 'committed']);
  });

  it('run alone after several attempts, so that they may wait for locks', () => {
    const { world, sent } = group();
    world.commitTogether('D', [[write(0)], [write(1)]], { attempt: 4 });
    world.run(20);
    expect(sent('prepare')).to.equal(6);
  });

  it('each have their own outcome, also after the manager crashes and the owners restart', () => {
    const { world } = group();
    world.isLost = (_, __, { type }) => type !== 'transaction.prepare';
    const calls = world.commitTogether('D', [[write(0, 3)], [write(1)]], { timeoutMs: 3_000 });
    world.run(3_500);
    const ids = calls.flatMap(({ result }) => (result?.type === 'unknown' ? result.id : []));
    world.crash('D');
    // The plan is decided without its manager. It cannot be settled and forgotten without C.
    world.crash('C');
    world.isLost = () => false;
    world.run(30_000);
    expect(world.keeper('A').items.version(KEYS[1]!)?.counter).to.equal(5);
    world.add('E', { slots: [slotRecord(0, VIEW)] });
    expect(ids.map(id => outcomeAt(world, 'E', id))).to.deep.equal(['aborted', 'committed']);
    for (const name of ['A', 'B']) {
      world.crash(name);
      world.restart(name);
    }
    expect(ids.map(id => outcomeAt(world, 'E', id))).to.deep.equal(['aborted', 'committed']);
  });
});

describe('Foreground', () => {
  it('flags a large plan for a while after another manager has sent a small transaction', () => {
    const plan = (peer: string, rowCount: number): Plan => {
      const made = planOf([VIEW], [{ key: 'a', rowCount }]);
      return { ...made, by: { ...made.by, peer: peer as PeerId } };
    };
    const foreground = new Foreground();
    foreground.onPrepare(plan('importer', 1), 0);
    foreground.onPrepare(plan('second importer', 200), 0);
    expect(foreground.hasOthers(plan('importer', 200), 10)).to.equal(false);
    foreground.onPrepare(plan('person', 1), 10);
    foreground.onPrepare(plan('importer', 1), 20);
    foreground.onPrepare(plan('importer', 1), 30);
    expect(foreground.hasOthers(plan('importer', 200), 40)).to.equal(true);
    expect(foreground.hasOthers(plan('importer', 2), 40)).to.equal(false);
    expect(foreground.hasOthers(plan('importer', 200), 5_000)).to.equal(false);
  });
});
