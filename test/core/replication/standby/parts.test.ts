import assert from 'node:assert/strict';
import type { Change, PeerId } from '../../../../src/core/kernel/machine.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';
import { Backlog } from '../../../../src/core/replication/standby/backlog.ts';
import { CopyStore } from '../../../../src/core/replication/standby/copy-store.ts';
import { CopyTable } from '../../../../src/core/replication/standby/copy-table.ts';
import { recoveredState } from '../../../../src/core/replication/standby/recovered-state.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import { Random } from '../../../../src/simulation/world/random.ts';

const PEER = 'peer' as PeerId;
const LINEAGE = { foundedAtMs: 1, id: PEER };
const PLACEMENT = new Placement({ degree: 4, slotCount: 2 });

function item(key: string, counter: number, value: Uint8Array | null = Uint8Array.of(1)): Item {
  return { key, version: { counter, writer: PEER, incarnation: 1 }, value };
}

function named(items: readonly Item[] | null): string[] | undefined {
  return items?.map(({ key, version }) => `${key}${version.counter}`).sort();
}

describe('Backlog', () => {
  function add(
    backlog: Backlog,
    id: number,
    nowMs: number,
    items: Item[],
    reads: [string, number][] = [],
    hasValues = true,
  ): void {
    const writes = items.map(({ value, ...head }) =>
      hasValues ? { ...head, values: [value] } : head,
    );
    const entry = { number: id, id: { manager: PEER, incarnation: 1, counter: id }, reads, writes };
    backlog.add(entry, { owner: PEER, nowMs }, () => true);
  }

  it('takes a commit together with exactly those later reported commits that it depends on', () => {
    const backlog = new Backlog();
    add(backlog, 1, 0, [item('a', 2)], [['b', 1]]);
    add(backlog, 2, 20, [item('d', 1), item('e', 1)]);
    add(backlog, 3, 20, [item('a', 1), item('c', 1)], [['d', 1]]);
    add(backlog, 4, 20, [item('b', 1)]);
    add(backlog, 5, 20, [item('b', 2)]);
    assert.deepEqual(named(backlog.take(10)), ['a1', 'a2', 'b1', 'c1', 'd1', 'e1']);
    assert.deepEqual(named(backlog.take(30)), ['b2']);
  });

  it('holds back only the commits that may depend on a stuck transaction', () => {
    const backlog = new Backlog();
    add(backlog, 1, 0, [item('b', 1)], [['a', 2]]);
    add(backlog, 2, 0, [item('b', 2), item('c', 1)]);
    add(backlog, 3, 0, [item('d', 1)], [['a', 1]]);
    add(backlog, 9, 0, [item('e', 1)]);
    const id = { manager: PEER, incarnation: 1, counter: 9 };
    assert.deepEqual(named(backlog.take(10, [{ id, writes: [['a', 2]] }])), ['d1']);
    assert.deepEqual(named(backlog.take(10)), ['b1', 'b2', 'c1', 'e1']);
  });

  it('takes nothing until the values of all parts of a commit have arrived', () => {
    const backlog = new Backlog();
    add(backlog, 1, 0, [item('a', 1)]);
    add(backlog, 1, 20, [item('b', 1)], [], false);
    assert.equal(backlog.take(10), null);
    add(backlog, 1, 30, [item('b', 1)]);
    assert.deepEqual(named(backlog.take(10)), ['a1', 'b1']);
  });
});

describe('recoveredState', () => {
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
  const [x, y] = [0, 1].map(slot => keys.find(key => PLACEMENT.slotOf(key) === slot)!) as [
    string,
    string,
  ];
  const floorsOf = (slots: number[], collected = 0) =>
    new Map(slots.map(slot => [slot, { collected, raised: collected }]));
  const copy = { items: [item(x, 1), item(y, 1)], floors: [], isOutdated: false };

  it('takes the whole copy if the owners have only some slots, although these are newer', () => {
    const owners = { items: [item(x, 2)], floors: floorsOf([0]) };
    assert.deepEqual(recoveredState(owners, copy, PLACEMENT).items, copy.items);
  });

  it('fills only the missing slots from an outdated copy', () => {
    const owners = { items: [], floors: floorsOf([0], 2) };
    const { items, floors } = recoveredState(owners, { ...copy, isOutdated: true }, PLACEMENT);
    assert.deepEqual([items, floors.size], [[item(y, 1)], 2]);
  });

  it('keeps the state of the owners if they have collected the deletion of a value in the copy', () => {
    const owners = { items: [item(y, 1)], floors: floorsOf([0, 1], 2) };
    assert.equal(recoveredState(owners, copy, PLACEMENT), owners);
  });

  it('takes the copy if it has collected the deletion of a value that the owners have', () => {
    const owners = { items: copy.items, floors: floorsOf([0, 1]) };
    const later = { ...copy, items: [item(y, 1)], floors: [[0, 2] as [number, number]] };
    assert.deepEqual(recoveredState(owners, later, PLACEMENT).items, later.items);
  });
});

describe('CopyStore', () => {
  for (let seed = 1; seed <= 20; seed++) {
    it(`loads what it has saved, and nothing if a record is missing or replaced (seed ${seed})`, () => {
      const random = new Random(seed);
      const disk = new Map<string, unknown>();
      const persist = (changes: readonly Change[]): void => {
        for (const { key, value } of changes) {
          if (value === undefined) disk.delete(key);
          else disk.set(key, value);
        }
      };
      const out = { persist } as unknown as ReplicaOut;
      const load = (records = disk, of = LINEAGE) =>
        new CopyStore(new Map(records), of).load(PLACEMENT);
      const store = new CopyStore(new Map(), LINEAGE);
      const table = new CopyTable(PLACEMENT);
      const all = ({ items }: CopyTable) =>
        new Map(Array.from(items.all(), one => [one.item.key, one.item]));
      for (let counter = 1; counter <= 50; counter++) {
        const value =
          [null, Uint8Array.of(counter), new Uint8Array(5_000)][random.below(3)] ?? null;
        table.remove([`key ${random.below(10)}`]);
        table.put([item(`key ${random.below(10)}`, counter, value)]);
        store.save({ table, atMs: counter }, out);
        assert.deepEqual(all(load()!.table), all(table));
      }
      assert.equal(load(disk, { ...LINEAGE, foundedAtMs: 2 }), null);
      for (const key of disk.keys()) {
        const noise = Uint8Array.from({ length: random.below(40) }, () => random.below(256));
        for (const value of [undefined, 'text', noise]) {
          assert.equal(load(new Map(disk).set(key, value)), null);
        }
      }
      store.clear(out);
      assert.equal(disk.size, 0);
    });
  }
});
