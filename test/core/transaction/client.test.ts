import { expect } from 'chai';
import type { CommitItem } from '../../../src/core/transaction/transaction-contract.ts';
import {
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
  type Name,
} from '../replication/handmade-replicas.ts';
import { idOf } from './handmade-plans.ts';

const VIEW = viewOf(3, 'A B C');
const empty = new HandmadeReplicas();
const KEY = empty.keyIn(0);
const OTHER = empty.keyIn(0, 1);

/** A, B and C own a replica of slot 0 each, and have the key in these versions; D owns nothing. */
function group(counters: readonly number[] = [4, 4, 4]): HandmadeReplicas {
  const world = new HandmadeReplicas();
  for (const [replica, name] of ['A', 'B', 'C'].entries()) {
    const counter = counters[replica] ?? 0;
    world.add(name, {
      slots: [slotRecord(0, VIEW, { cells: { [replica]: 'holding' } })],
      items: counter > 0 ? [itemOf(KEY, counter)] : [],
    });
  }
  world.add('D', { slots: [slotRecord(0, VIEW)] });
  world.run(100);
  return world;
}

function counters(world: HandmadeReplicas): (number | undefined)[] {
  return ['A', 'B', 'C'].map(name => world.keeper(name).items.version(KEY)?.counter);
}

/** How often each kind of message was sent from now on. */
function count(world: HandmadeReplicas): Map<string, number> {
  const counts = new Map<string, number>();
  world.isLost = (_, __, { type }) => {
    counts.set(type, (counts.get(type) ?? 0) + 1);
    return false;
  };
  return counts;
}

describe('TransactionClient', () => {
  it('commits a blind write with the next version, without a read', () => {
    const world = group();
    const counts = count(world);
    const call = world.put('D', KEY, 'new');
    world.run(3); // Each takes a millisecond.
    expect(call.result).to.deep.equal({ type: 'written', version: versionOf(5, 'D') });
    world.run(10);
    expect(counters(world)).to.deep.equal([5, 5, 5]);
    expect(counts.has('replica.read')).to.equal(false);
  });

  it('reads first if the replicas differ too much to agree on the next version', () => {
    const world = group([6, 6, 4]);
    world.crash('B');
    const counts = count(world);
    const call = world.put('D', KEY, 'new');
    world.run(3_000);
    expect(call.result).to.deep.equal({ type: 'written', version: versionOf(7, 'D') });
    expect(counts.get('replica.read')).to.be.above(0);
    expect(counters(world)).to.deep.equal([7, 6, 7]);
  });

  it('repairs an outdated replica with the write itself', () => {
    const world = group([4, 4, 0]);
    world.put('D', KEY, 'new');
    world.run(20);
    expect(counters(world)).to.deep.equal([5, 5, 5]);
  });

  it('orders concurrent puts of one tab', () => {
    const world = group();
    const calls = ['one', 'two', 'three'].map(text => world.put('D', KEY, text));
    world.run(100);
    const versions = calls.map(
      ({ result }) => result?.type === 'written' && result.version.counter,
    );
    expect(versions).to.deep.equal([5, 6, 7]);
    expect(world.count('transaction.late')).to.equal(0);
  });

  it('commits all concurrent puts of four tabs to one key, with consecutive versions', () => {
    const world = group();
    const names: Name[] = ['A', 'B', 'C', 'D'];
    const calls = names.flatMap(name => [1, 2, 3].map(i => world.put(name, KEY, `${name} ${i}`)));
    world.run(3_000);
    const versions = calls.map(({ result }) =>
      result?.type === 'written' ? result.version.counter : 0,
    );
    expect([...versions].sort((a, b) => a - b)).to.deep.equal(calls.map((_, i) => 5 + i));
  });

  it('fails with noMajority, and writes nothing, when most owners are down', () => {
    const world = group();
    for (const name of ['B', 'C']) world.crash(name);
    const counts = count(world);
    const call = world.put('A', KEY, 'new', 1_000);
    world.run(1_100);
    expect(call.result).to.deep.include({ type: 'noMajority', neededCount: 2 });
    expect(counts.has('transaction.prepare')).to.equal(false);
    world.restart('B');
    world.restart('C');
    world.run(2_000);
    expect(counters(world)).to.deep.equal([4, 4, 4]);
  });

  it('commits with an owner that had lost its votes, once that owner has recovered its cell', () => {
    const world = group();
    expect(world.put('D', KEY, 'before').result).to.equal(null);
    world.run(1_000);
    world.restart('A', [{ table: 'transactions', key: null }]);
    expect(world.cells('A', 0)).to.equal('l--');
    world.place('A', [0, 3]);
    world.run(10_000);
    expect(world.cells('A', 0)).to.equal('a--');
    world.crash('B');
    const call = world.put('D', KEY, 'after', 10_000);
    world.run(10_000);
    expect(call.result).to.deep.equal({ type: 'written', version: versionOf(6, 'D') });
  });

  it('validates a read-only transaction without locks, and reports a conflict after a change', () => {
    const world = group();
    const read: CommitItem[] = [
      { key: KEY, base: 4, value: undefined },
      { key: OTHER, base: 0, wasAbsent: true, value: undefined },
    ];
    const counts = count(world);
    const same = world.commit('D', read);
    world.run(10);
    expect(same.result).to.deep.equal({ type: 'committed', id: null, versions: [null, null] });
    expect(counts.has('transaction.prepare')).to.equal(false);
    world.put('A', OTHER, 'there');
    world.run(10);
    const changed = world.commit('D', read);
    world.run(10);
    expect(changed.result).to.deep.equal({ type: 'conflict', id: null, isMixed: false });
  });

  it('takes read locks after two failed validations', () => {
    const world = group();
    const read: CommitItem[] = [{ key: KEY, base: 4, value: undefined }];
    const call = world.commit('D', read, { attempt: 2 });
    world.run(10);
    expect(call.result).to.deep.equal({ type: 'committed', id: idOf(1, 'D'), versions: [null] });
  });

  it('writes all items of a transaction or none', () => {
    const world = group();
    const value = new TextEncoder().encode('both');
    const write = (base: number) =>
      world.commit('D', [
        { key: KEY, base, value },
        { key: OTHER, base: 0, wasAbsent: true, value },
      ]);
    const late = write(3);
    world.run(20);
    expect(late.result?.type).to.equal('conflict');
    expect(world.keeper('A').items.get(OTHER)).to.equal(null);
    const good = write(4);
    world.run(20);
    expect(good.result?.type).to.equal('committed');
    for (const name of ['A', 'B', 'C']) {
      expect([KEY, OTHER].map(key => world.storedItem(name, key)?.value)).to.deep.equal([
        value,
        value,
      ]);
    }
  });

  it('commits simultaneous puts with one prepare for each owner, and a version for each key', () => {
    const world = group();
    const counts = count(world);
    const third = world.keyIn(0, 2);
    const calls = world.putTogether('D', [KEY, OTHER, third], 'new');
    world.run(20);
    const versions = calls.map(({ result }) => result?.type === 'written' && result.version);
    expect(versions).to.deep.equal([versionOf(5, 'D'), versionOf(1, 'D'), versionOf(1, 'D')]);
    expect(counts.get('transaction.prepare')).to.equal(3);
  });

  it('commits several puts of one key together, and observers see each version', () => {
    const world = group();
    world.observe('A', KEY);
    world.run(100);
    const counts = count(world);
    const calls = world.putTogether('D', [KEY, OTHER, KEY, KEY], 'new');
    world.run(100);
    const counters = calls.map(
      ({ result }) => result?.type === 'written' && result.version.counter,
    );
    expect(counters).to.deep.equal([5, 1, 6, 7]);
    expect(counts.get('transaction.prepare')).to.equal(3);
    const seen = world.events.flatMap(({ event }) =>
      event.type === 'observe.changed' ? [event.version.counter] : [],
    );
    expect(seen).to.deep.equal([4, 5, 6, 7]);
    for (const name of ['A', 'B', 'C']) {
      expect(world.storedItem(name, KEY)?.version, name).to.deep.equal(versionOf(7, 'D'));
    }
  });

  it('does not delay a put because another put of its plan waits for a lock', () => {
    const world = group();
    // Somebody has the lock of one key, and is not done with it for a while.
    world.isLost = (_, __, { type }) => type === 'transaction.vote';
    world.put('A', KEY, 'before');
    world.run(5);
    world.isLost = () => false;
    const calls = world.putTogether('D', [KEY, OTHER], 'new');
    world.run(20);
    expect(calls.map(({ result }) => result?.type ?? null)).to.deep.equal([null, 'written']);
    world.run(5_000);
    expect(calls.map(({ result }) => result?.type)).to.deep.equal(['written', 'written']);
  });

  it('waits longer before it repeats a prepare after commits have been slow', () => {
    const world = group();
    let prepareCount = 0;
    let isSlow = true;
    let heldUntilMs = 0;
    // What managers are told is lost for a while each time: they ask again, and it takes that long.
    world.isLost = (_, __, { type }) => {
      if (type === 'transaction.prepare') prepareCount += 1;
      return type === 'transaction.vote' && isSlow && world.nowMs < heldUntilMs;
    };
    for (let i = 0; i < 5; i++) {
      heldUntilMs = world.nowMs + 500;
      const call = world.put('D', KEY, `slow ${i}`, 60_000);
      world.run(40_000);
      expect(call.result?.type).to.equal('written');
    }
    isSlow = false;
    prepareCount = 0;
    world.isLost = (_, __, { type }) => {
      if (type === 'transaction.prepare') prepareCount += 1;
      return type === 'transaction.vote';
    };
    world.put('D', KEY, 'late', 10_000);
    world.run(700);
    expect(prepareCount, 'each owner was asked once so far').to.equal(3);
  });

  it('learns an outcome later from the owners, and reports unknown if they do not know it', () => {
    const world = group();
    world.add('E');
    const outcomes: string[] = [];
    const ask = (counter: number): void => {
      const onAnswer = ({ outcome }: { outcome: string }) => outcomes.push(outcome);
      world.transactions('E').outcome(idOf(counter, 'D'), VIEW.owners, onAnswer);
      world.run(10);
    };
    // As long as one has not done it, the others remember.
    world.isLost = (_, to, { type }) => type === 'transaction.decide' && to === 'C';
    const call = world.put('D', KEY, 'new');
    world.run(100);
    expect(call.result?.type).to.equal('written');
    ask(1);
    ask(9);
    expect(outcomes).to.deep.equal(['committed', 'unknown']);
    world.isLost = () => false;
    world.run(10_000);
    ask(1);
    expect(outcomes.at(-1), 'it is settled, and still remembered').to.equal('committed');
  });
});
