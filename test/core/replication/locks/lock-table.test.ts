import { expect } from 'chai';
import type { Change, Durability } from '../../../../src/core/kernel/machine.ts';
import { LockTable } from '../../../../src/core/replication/locks/lock-table.ts';
import { parsePart } from '../../../../src/core/replication/locks/part-record.ts';
import {
  comparePriorities,
  textOf,
  type Plan,
} from '../../../../src/core/replication/locks/plan.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';
import { ballotOf, HandmadeReplicas, viewOf } from '../handmade-replicas.ts';
import { idOf, outcomeOf, planOf, valueOf, voteOf } from '../../transaction/handmade-plans.ts';

const world = new HandmadeReplicas();
const [K0, K1] = [world.keyIn(0), world.keyIn(1)];
const VIEW = viewOf(3, 'A B C');
const placement = new Placement({ degree: 3, slotCount: 4 });

/** A transaction that has locked all that it names, and is to write what says so. */
function lockAll(locks: LockTable, counter: number, plan: Plan) {
  const id = idOf(counter);
  const part = locks.open(id, plan, 0);
  plan.items.forEach(({ op }, item) => {
    if (op !== 'read') part.values.set(item, { value: valueOf(id) });
    part.votes.set(item, new Map([[0, 0]]));
    locks.lock(part, item);
  });
  return part;
}

function flushed(locks: LockTable) {
  const writes: { changes: readonly Change[]; durability: Durability }[] = [];
  const persist: ReplicaOut['persist'] = (changes, durability) =>
    void writes.push({ changes, durability });
  locks.flush({ persist } as ReplicaOut);
  return writes;
}

const write = planOf([VIEW], [{ key: K0 }]);
const read = planOf([VIEW], [{ key: K0, op: 'read' }]);
const both = planOf([VIEW], [{ key: K0 }, { key: K1 }]);

describe('LockTable', () => {
  it('makes write locks exclusive, and read locks shared', () => {
    const locks = new LockTable(placement);
    const reader = lockAll(locks, 1, read);
    expect(locks.rivals(K0, true, idOf(2))).to.deep.equal([]);
    expect(locks.rivals(K0, false, idOf(2))).to.deep.equal([reader]);
    expect(locks.rivals(K0, false, idOf(1)), 'its own lock').to.deep.equal([]);
    expect(locks.isWriteLocked(K0)).to.equal(false);
    locks.unlock(reader, reader.locked);
    const writer = lockAll(locks, 3, write);
    for (const isRead of [true, false]) {
      expect(locks.rivals(K0, isRead, idOf(2))).to.deep.equal([writer]);
    }
    expect(locks.isWriteLocked(K0)).to.equal(true);
  });

  it('releases the locks of one transaction, and keeps those of another', () => {
    const locks = new LockTable(placement);
    const [one, two] = [lockAll(locks, 1, read), lockAll(locks, 2, read)];
    expect(locks.unlock(one, [0])).to.deep.equal([K0]);
    expect(locks.unlock(one, [0]), 'once').to.deep.equal([]);
    expect(locks.rivals(K0, false, idOf(3))).to.deep.equal([two]);
    expect(locks.hasAny(0)).to.equal(true);
    locks.forget(two);
    expect(locks.hasAny(0)).to.equal(false);
    expect(locks.get(two.id)).to.equal(null);
  });

  it('wakes readers first, and then transactions in order of priority', () => {
    const locks = new LockTable(placement);
    const woken: string[] = [];
    const wait = (name: string, attempt: number | null, counter = 1): void => {
      const by = attempt === null ? null : { id: idOf(counter), plan: { ...write, attempt } };
      locks.wait(K0, { by, name, again: () => woken.push(name) });
    };
    wait('young', 0);
    wait('old', 2, 2);
    wait('reader', null);
    wait('middle', 1, 3);
    wait('old', 2, 2); // Asked again.
    expect(locks.waitingCount).to.equal(4);
    locks.wake([K1]);
    expect(woken).to.deep.equal([]);
    locks.wake([K0, K0]);
    expect(woken).to.deep.equal(['reader', 'old', 'middle', 'young']);
    expect(locks.waitingCount).to.equal(0);
  });

  it('wakes only the waiters of a slot whose cells have changed', () => {
    const locks = new LockTable(placement);
    const woken: string[] = [];
    for (const key of [K0, K1]) {
      locks.wait(key, { by: null, name: 'reader', again: () => woken.push(key) });
    }
    locks.wakeSlots([1]);
    expect(woken).to.deep.equal([K1]);
  });

  it('admits at most 4,096 waiters', () => {
    const locks = new LockTable(placement);
    const wait = (i: number): boolean =>
      locks.wait(`k${i % 7}`, { by: null, name: `${i}`, again: () => {} });
    for (let i = 0; i < 4_096; i++) expect(wait(i)).to.equal(true);
    expect(wait(4_096)).to.equal(false);
    expect(wait(5), 'one that waits already').to.equal(true);
    locks.wake(['k0']);
    expect(wait(4_096)).to.equal(true);
  });

  it('passes the locks and values of a slot to a new owner, without the votes', () => {
    const former = new LockTable(placement);
    const { id } = lockAll(former, 1, both);
    const [pending] = former.pendingIn(0);
    expect(pending).to.deep.equal({
      id,
      plan: both,
      locked: [0],
      values: [{ item: 0, value: valueOf(id) }],
      votes: [voteOf([0])],
    });
    const owner = new LockTable(placement);
    expect(owner.adopt(0, pending!, 0)).to.deep.equal([]);
    expect(owner.rivals(K0, true, idOf(2)).map(part => part.id)).to.deep.equal([id]);
    expect(owner.rivals(K1, true, idOf(2))).to.deep.equal([]);
    expect(owner.get(id)?.votes.size, 'that is no vote of its own').to.equal(0);
  });

  it('passes the Paxos state of a home to a new owner, which keeps the highest ballots', () => {
    const former = new LockTable(placement);
    const part = former.open(idOf(1), both, 0);
    const ends = [1, 2, 3].map(counter => ({
      ballot: ballotOf(counter, 'A'),
      outcome: outcomeOf(both, part.id, null),
    }));
    former.accept(part, ends[1]!);
    former.promise(part, ballotOf(4, 'B'));
    expect(former.pendingIn(1), 'its home is the other slot').to.deep.equal([]);
    const [pending] = former.pendingIn(0);
    const owner = new LockTable(placement);
    const own = owner.open(part.id, both, 0);
    owner.accept(own, ends[0]!);
    owner.adopt(0, pending!, 0);
    expect([own.promised, own.accepted]).to.deep.equal([ballotOf(4, 'B'), ends[1]]);
    owner.accept(own, ends[2]!);
    owner.adopt(0, pending!, 0);
    expect([own.promised, own.accepted]).to.deep.equal([ballotOf(4, 'B'), ends[2]]);
  });

  it('adopts only the locks that belong to the given slot', () => {
    const owner = new LockTable(placement);
    const of = { id: idOf(1), plan: both, locked: [0, 1, 7], values: [] };
    owner.adopt(1, of, 0);
    expect([...(owner.get(of.id)?.locked ?? [])]).to.deep.equal([1]);
  });

  it('adopts no lock of a decided transaction, and returns its committed items instead', () => {
    const locks = new LockTable(placement);
    const part = lockAll(locks, 1, both);
    const [pending] = locks.pendingIn(0);
    locks.unlock(part, part.locked);
    part.outcome = outcomeOf(both, part.id, [1, 1]);
    const value = valueOf(part.id);
    const { key, version } = part.outcome.items[0]!;
    expect(locks.adopt(0, pending!, 0)).to.deep.equal([{ key, version, value }]);
    expect(locks.hasAny(0)).to.equal(false);
    part.outcome = outcomeOf(both, part.id, null);
    expect(locks.adopt(0, pending!, 0)).to.deep.equal([]);
  });

  it('restores locks, votes and values from its stored records', () => {
    const locks = new LockTable(placement);
    const part = lockAll(locks, 1, both);
    const [{ changes, durability }] = flushed(locks) as [ReturnType<typeof flushed>[number]];
    expect(durability, 'a vote is a promise').to.equal('strict');
    expect(changes.map(({ table, key }) => `${table}/${key}`)).to.deep.equal([
      `transactions/part ${textOf(part.id)}`,
    ]);
    expect(flushed(locks), 'written once').to.deep.equal([]);
    const record = parsePart(structuredClone(changes[0]!.value));
    const again = new LockTable(placement, [record!], 7);
    expect(again.get(part.id)).to.deep.equal({ ...part, sinceMs: 7 });
    expect(again.rivals(K1, true, idOf(2))).to.have.length(1);
    expect(flushed(again)).to.deep.equal([]);
    again.forget(again.get(part.id)!);
    expect(flushed(again)).to.deep.equal([
      {
        changes: [{ table: 'transactions', key: changes[0]!.key, value: undefined }],
        durability: 'relaxed',
      },
    ]);
  });
});

describe('conflicting transactions', () => {
  const of = (counter: number, attempt = 0) => ({ id: idOf(counter), plan: { ...write, attempt } });

  it('have a total order of priority, by number of attempts and then not by age', () => {
    const all = Array.from({ length: 30 }, (_, i) => of(i + 1, i % 3));
    const sorted = [...all].sort(comparePriorities);
    for (const [i, a] of sorted.entries()) {
      for (const [j, b] of sorted.entries()) {
        expect(Math.sign(comparePriorities(a, b))).to.equal(Math.sign(i - j));
      }
    }
    expect(sorted.map(({ plan }) => plan.attempt).join('')).to.match(/^0+1+2+$/);
    const counters = sorted.slice(0, 10).map(({ id }) => id.counter);
    expect(counters, 'not simply whoever came first').to.not.deep.equal(
      [...counters].sort((a, b) => a - b),
    );
  });
});
