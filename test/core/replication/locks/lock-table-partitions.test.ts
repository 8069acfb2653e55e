import { expect } from 'chai';
import * as v from 'valibot';
import type { Id } from '../../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { LockTable, type Part } from '../../../../src/core/replication/locks/lock-table.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import {
  plan as planSchema,
  RANGES_CONTENT,
  type Plan,
  type PlannedItem,
} from '../../../../src/core/replication/locks/plan.ts';
import { partitionKey } from '../../../../src/core/replication/content/sort-key.ts';
import { elementKey, setKey } from '../../../../src/core/replication/content/set-key.ts';
import { firstView } from '../../../../src/core/replication/views/view.ts';

const SELF = 'self' as PeerId;
const SET = setKey('tags');
const [ONE, TWO] = [1, 2].map(byte => elementKey(SET, Uint8Array.of(byte))) as [string, string];
const OTHER = elementKey(setKey('others'), Uint8Array.of(1));
const FREE = elementKey(setKey('others'), Uint8Array.of(2));

const READ: PlannedItem = { key: SET, op: 'read', base: 0, content: '0', group: 0 };
const write = (key: string): PlannedItem => ({ key, op: 'blind', base: 0, group: 0 });

function planOf(...items: PlannedItem[]): Plan {
  const lineage = { foundedAtMs: 1, id: SELF };
  const by = { peer: SELF, incarnation: 1, position: 0 as Id };
  return { by, attempt: 0, groups: [firstView(lineage, SELF, 3)], items };
}

describe('LockTable, for sets', () => {
  let locks: LockTable;
  let counter = 0;
  const lock = (...items: PlannedItem[]): Part => {
    const id = { manager: SELF, incarnation: 1, counter: ++counter };
    const part = locks.open(id, planOf(...items), 0);
    items.forEach((_, item) => locks.lock(part, item));
    return part;
  };
  const stranger = { manager: SELF, incarnation: 1, counter: 1_000 };

  beforeEach(() => {
    locks = new LockTable(new Placement({ degree: 3, slotCount: 16 }));
  });

  it('lets writers of different elements lock concurrently', () => {
    lock(write(ONE));
    expect(locks.rivals(TWO, false, stranger)).to.deep.equal([]);
    expect(locks.rivals(ONE, false, stranger)).to.have.length(1);
  });

  it('makes a reader of the set and a writer of an element exclude each other', () => {
    const writer = lock(write(ONE));
    lock(write(OTHER));
    expect(locks.rivals(SET, true, stranger)).to.deep.equal([writer]);
    expect(locks.writersIn(SET)).to.deep.equal([writer]);
    locks.unlock(writer, [0]);
    expect(locks.rivals(SET, true, stranger)).to.deep.equal([]);
    const reader = lock(READ);
    expect(locks.rivals(TWO, false, stranger)).to.deep.equal([reader]);
    expect(locks.rivals(SET, true, stranger), 'readers together').to.deep.equal([]);
    expect(locks.rivals(FREE, false, stranger), 'another set').to.deep.equal([]);
    expect(locks.rivals(TWO, false, reader.id), 'its own lock').to.deep.equal([]);
  });

  it('wakes waiters for the set when an element is released, and the reverse', () => {
    const woken: string[] = [];
    const wait = (key: string): void => {
      const again = (): void => void woken.push(key);
      locks.wait(key, { by: null, name: key, again });
    };
    wait(SET);
    locks.wake([ONE]);
    wait(TWO);
    locks.wake([OTHER]);
    expect(woken).to.deep.equal([SET]);
    locks.wake([SET]);
    expect(woken).to.deep.equal([SET, TWO]);
    expect(locks.waitingCount).to.equal(0);
  });
});

describe('LockTable, for ranges', () => {
  const ROOM = partitionKey('room');
  const reading = (...ranges: (readonly [string, string])[]): PlannedItem => ({
    key: ROOM,
    op: 'read',
    base: 0,
    content: RANGES_CONTENT,
    ranges: ranges.map(([from, to]) => ({ from, to, content: '' })),
    group: 0,
  });
  const stranger = { manager: SELF, incarnation: 1, counter: 1_000 };
  const begin = (...items: PlannedItem[]): { locks: LockTable; part: Part } => {
    const locks = new LockTable(new Placement({ degree: 3, slotCount: 16 }));
    const part = locks.open({ manager: SELF, incarnation: 1, counter: 1 }, planOf(...items), 0);
    items.forEach((_, item) => locks.lock(part, item));
    return { locks, part };
  };

  it('blocks writers only inside the ranges that were read', () => {
    const { locks, part } = begin(reading(['b', 'd'], ['x', 'y']));
    const rivals = (element: string): Part[] => locks.rivals(ROOM + element, false, stranger);
    for (const element of ['b', 'c', 'czz', 'x']) expect(rivals(element)).to.deep.equal([part]);
    for (const element of ['a', 'd', 'w', 'y']) expect(rivals(element)).to.deep.equal([]);
    expect(locks.rivals(ROOM, true, stranger, [{ from: null, to: null }])).to.deep.equal([]);
  });

  it('blocks a reader of a range only if an item inside it is write-locked', () => {
    const { locks, part } = begin(write(`${ROOM}c`));
    const rivals = (from: string | null, to: string | null): Part[] =>
      locks.rivals(ROOM, true, stranger, [{ from, to }]);
    expect(rivals('b', 'd')).to.deep.equal([part]);
    expect(rivals(null, null)).to.deep.equal([part]);
    expect(rivals('d', null)).to.deep.equal([]);
    expect(rivals(null, 'c')).to.deep.equal([]);
  });
});

describe('a plan', () => {
  it('allows only a read of a whole set, and a content digest only for such a read', () => {
    const isPlan = (item: PlannedItem): boolean => v.is(planSchema, planOf(item));
    expect(isPlan(READ)).to.equal(true);
    expect(isPlan(write(ONE))).to.equal(true);
    expect(isPlan({ ...READ, op: 'write' })).to.equal(false);
    expect(isPlan({ ...READ, key: 'tags' })).to.equal(false);
    expect(isPlan(write(SET))).to.equal(false);
  });
});
