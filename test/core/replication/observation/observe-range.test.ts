import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type {
  PartitionReader,
  RangeResult,
} from '../../../../src/core/replication/content/partition-reader.ts';
import {
  OBSERVE_CONFIG,
  type ObservedRows,
} from '../../../../src/core/replication/observation/observe-contract.ts';
import type { ObserveCommit } from '../../../../src/core/replication/observation/observe-message.ts';
import { ObservedRange } from '../../../../src/core/replication/observation/observe-range.ts';
import type { LineRead } from '../../../../src/core/replication/observation/read-line.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';

type Row = readonly [key: string, counter: number, isDeletion?: boolean];

function itemOf([key, counter, isDeletion = false]: Row) {
  const version = { counter, writer: 'w' as PeerId, incarnation: 1 };
  return { key, version, value: isDeletion ? null : Uint8Array.of(counter) };
}

/** An observed range whose reads are answered by hand. */
class HandmadeRange {
  readonly told: string[] = [];
  lateCount = 0;
  rows: ObservedRows = new Map();
  readonly range: ObservedRange;
  readonly #out = { now: 0 } as { now: number } & ReplicaOut;
  readonly #reads: ((result: RangeResult) => void)[] = [];
  readonly #comparisons: ((isSame: boolean | null) => void)[] = [];

  constructor(after: ObservedRows | null = null) {
    const reader = {
      compare: (
        _: unknown,
        __: number,
        ___: ReplicaOut,
        onResult: (isSame: boolean | null) => void,
      ) => this.#comparisons.push(onResult),
      after: (_: number, go: () => void) => go(),
    } as unknown as PartitionReader;
    const line = {
      read: ({ onResult }: LineRead) => void this.#reads.push(onResult),
      isMoving: () => false,
    };
    const of = { partition: '', range: { from: null, to: null }, after };
    const noCrowd = (): never => expect.fail('the range has no crowd');
    const checkpoints = { reach: noCrowd, catchUp: noCrowd };
    const readers = { reader, line, checkpoints, tellerOf: noCrowd, replaceTeller: noCrowd };
    this.range = new ObservedRange(of, readers, OBSERVE_CONFIG, (items, rows) => {
      this.rows = rows!;
      const names = items.map(({ key, version, value, isGap }) => {
        return `${value ? '' : '-'}${key}${version.counter}${isGap ? '?' : ''}`;
      });
      this.told.push(names.join(' '));
    });
  }

  commit(rows: readonly Row[], more: Partial<ObserveCommit> = {}): void {
    const items = rows.map(itemOf);
    this.range.onCommit({ type: 'commit', id: 1, items, floor: 0, ...more }, this.#out);
  }

  /** Somebody tells of the range from now on. */
  begin(): void {
    this.commit([], { isFirst: true });
  }

  answer(rows: readonly Row[], isSnapshot = true, collected = 0): void {
    const found = rows.map(row => ({ ...itemOf(row), value: Uint8Array.of(1) }));
    this.#reads.shift()?.({ type: 'rows', rows: found, isSnapshot, collected });
  }

  compare(afterMs: number, isSame: boolean | null): void {
    this.#out.now += afterMs;
    this.range.advance(this.#out, () => (this.lateCount += 1));
    this.#comparisons.shift()?.(isSame);
  }
}

describe('ObservedRange', () => {
  it('reports the initial read first, and then the commits that arrived during it', () => {
    const world = new HandmadeRange();
    world.begin();
    world.commit([['a', 1]]);
    world.commit([
      ['a', 2],
      ['c', 1],
    ]);
    world.answer([
      ['a', 1],
      ['b', 5],
    ]);
    expect(world.told).to.deep.equal(['a1 b5', 'a2 c1']);
    const empty = new HandmadeRange();
    empty.begin();
    empty.answer([]);
    expect(empty.told, 'nothing is there').to.deep.equal(['']);
  });

  it('repeats a read that was no snapshot, and reports a gap if none succeeds', () => {
    const world = new HandmadeRange();
    world.begin();
    world.answer([['a', 1]], false);
    world.answer([['a', 2]]);
    expect(world.told).to.deep.equal(['a2']);
    const busy = new HandmadeRange();
    busy.begin();
    for (let i = 1; i <= 11; i++) busy.answer([['a', i]], false);
    expect(busy.told).to.deep.equal(['a11?']);
  });

  it('detects gaps by the counters, and allows for the floor of collected deletions', () => {
    const world = new HandmadeRange();
    world.begin();
    world.answer([['a', 1]]);
    world.commit([['a', 3]]);
    world.commit([['b', 8]], { floor: 7 });
    world.commit([['a', 4, true]]);
    world.commit(
      [
        ['a', 5],
        ['c', 8],
      ],
      { isTorn: true },
    );
    world.commit([['a', 5]]);
    expect(world.told).to.deep.equal(['a1', 'a3?', 'b8', '-a4', 'a5? c8?']);
  });

  it('resumes from the rows of an earlier run, and reports only changes and deletions', () => {
    const before = new HandmadeRange();
    before.begin();
    before.answer([
      ['a', 1],
      ['b', 1],
      ['c', 1],
      ['d', 1],
    ]);
    const world = new HandmadeRange(before.rows);
    world.begin();
    world.answer([
      ['a', 1],
      ['b', 2],
      ['c', 3],
    ]);
    expect(world.told).to.deep.equal(['b2 c3? -d2?']);
    const same = new HandmadeRange(before.rows);
    same.begin();
    same.answer([
      ['a', 1],
      ['b', 1],
      ['c', 1],
      ['d', 1],
    ]);
    expect(same.told).to.deep.equal([]);
  });

  it('remembers all live rows and the last 1,000 deletions, also across runs', () => {
    const world = new HandmadeRange();
    world.begin();
    world.answer([['kept', 1]]);
    const gone = Array.from({ length: 1_000 }, (_, i) => `gone-${i}`);
    world.commit(gone.map(key => [key, 2, true]));
    world.commit([['gone-0', 3, true]]);
    expect([...world.rows.keys()]).to.have.members(['kept', ...gone]);
    world.commit([['more', 2, true]]);
    const left = gone.filter(key => key !== 'gone-1');
    expect([...world.rows.keys()]).to.have.members(['kept', ...left, 'more']);
    const next = new HandmadeRange(world.rows);
    next.begin();
    next.answer([['kept', 1]]);
    next.commit([['last', 2, true]]);
    const rest = left.filter(key => key !== 'gone-2');
    expect([...next.rows.keys()]).to.have.members(['kept', ...rest, 'more', 'last']);
  });

  it('reports late notifications only after two comparisons in a row differ', () => {
    const world = new HandmadeRange();
    world.begin();
    world.answer([['a', 1]]);
    const { compareMs, lateMs } = OBSERVE_CONFIG;
    world.compare(compareMs, true);
    world.compare(compareMs, false);
    world.commit([['a', 2]]);
    world.compare(lateMs, true);
    world.compare(compareMs, null);
    expect(world.lateCount).to.equal(0);
    world.compare(compareMs, false);
    expect(world.lateCount).to.equal(0);
    world.compare(lateMs, false);
    expect(world.lateCount).to.equal(1);
  });
});
