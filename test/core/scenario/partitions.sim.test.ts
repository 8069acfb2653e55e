import { expect } from 'chai';
import {
  PARTITION_ITEMS_MAX,
  partitionKey,
  toElement,
  WHOLE,
} from '../../../src/core/replication/content/sort-key.ts';
import { digestOfItems } from '../../../src/core/replication/content/digest.ts';
import type { ElementRange } from '../../../src/core/replication/content/partition-key.ts';
import type {
  RangeQuery,
  RangeResult,
} from '../../../src/core/replication/content/partition-reader.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import type { CommitItem } from '../../../src/core/transaction/transaction-contract.ts';
import { anyone, bytes, get, grow, untilRight } from './helpers.ts';
import { isLong } from '../../support/scale.ts';

const ROOM = partitionKey('room');

type Rows = Extract<RangeResult, { type: 'rows' }>;

function keyOf(sortKey: string): string {
  return ROOM + toElement(sortKey);
}

function write(sortKey: string, value: string | null): CommitItem {
  return { key: keyOf(sortKey), base: null, value: value === null ? null : bytes(value) };
}

function queryOf(range: ElementRange, options: Partial<RangeQuery> = {}): RangeQuery {
  return { partition: ROOM, range, isReverse: false, countMax: 1_000, ...options };
}

function read(sim: Simulation, host: SimulatedPeer, query: RangeQuery): Rows {
  const result = sim.await(host, { type: 'getRange', ...query });
  if (result.type !== 'rows') throw new Error(`the range cannot be read: ${result.type}`);
  return result;
}

function readOf({ range }: RangeQuery, { rows }: Pick<Rows, 'rows'>): CommitItem {
  const ranges = [{ ...range, content: digestOfItems(rows) }];
  return { key: ROOM, base: 0, ranges, value: undefined };
}

function fill(sim: Simulation, sortKeys: readonly string[]): void {
  const items = sortKeys.map(sortKey => write(sortKey, sortKey));
  for (let from = 0; from < items.length; from += 250) {
    const op = { type: 'commit', items: items.slice(from, from + 250), attempt: 0 } as const;
    const host = anyone(sim);
    // A peer without cells may know only a view from while the ring grew, and a bare commit is not repeated.
    get(sim, host, op.items[0]!.key);
    expect(sim.await(host, op).type).to.equal('committed');
  }
}

/** The owners of the partition that have another number of its items. */
function ownersWithout(sim: Simulation, count: number): string[] {
  const lacking = sim.members.filter(({ peer }) => {
    const { placement, slots, items } = peer!.keeper!.parts;
    const isOwner = (slots.get(placement.slotOf(ROOM))?.cells.size ?? 0) > 0;
    return isOwner && items.sizeOf(ROOM).count !== count;
  });
  return lacking.map(({ id }) => id);
}

describe('partitions (simulated)', function () {
  this.timeout(120_000);

  it('are read in portions where they do not fit into one message, in both directions', () => {
    const config = { replicas: { portionItemsMax: 7, portionBytes: 100_000 } };
    const sim = grow(5, { seed: 1, config });
    const sortKeys = Array.from({ length: 30 }, (_, i) => String(i).padStart(2, '0'));
    fill(sim, sortKeys);
    sim.await(anyone(sim), { type: 'put', key: keyOf('12'), value: null });
    const left = sortKeys.filter(key => key !== '12');
    for (const host of sim.members) {
      for (const isReverse of [false, true]) {
        const expected = (isReverse ? left.toReversed() : left).map(keyOf);
        for (const countMax of [1, 7, 20, 100]) {
          const { rows } = read(sim, host, queryOf(WHOLE, { isReverse, countMax }));
          expect(rows.map(({ key }) => key)).to.deep.equal(expected.slice(0, countMax));
        }
      }
    }
  });

  it('are read as a snapshot at rest, but not always during writes', () => {
    const sim = grow(6, { seed: 2 });
    fill(sim, ['a', 'b', 'c']);
    sim.run(1_000);
    const [host, writer] = sim.members as [SimulatedPeer, SimulatedPeer];
    const query = queryOf({ from: 'a', to: 'c' });
    expect(read(sim, host, query)).to.include({ isSnapshot: true });
    let isStopped = false;
    const writeOn = (): void => {
      if (isStopped) return;
      sim.call(writer, { type: 'put', key: keyOf('b'), value: bytes('x') }, writeOn);
    };
    writeOn();
    const found = Array.from({ length: 40 }, () => read(sim, host, query).isSnapshot);
    isStopped = true;
    expect(found).to.include(false);
  });

  it('allow no phantoms: each of many transactions counts the rows of all earlier ones', () => {
    const sim = grow(8, { seed: 4 });
    fill(sim, ['a', 'z']);
    const query = queryOf({ from: 'b', to: 'c' });
    const sizes: number[] = [];
    let [openCount, conflictCount] = [sim.members.length, 0];
    const attemptOf = (host: SimulatedPeer, sortKey: string, attempt: number): void => {
      sim.call(host, { type: 'getRange', ...query }, found => {
        if (found.type !== 'rows') throw new Error(`cannot read: ${found.type}`);
        const items = [readOf(query, found), write(sortKey, 'x')];
        sim.call(host, { type: 'commit', items, attempt }, ({ type }) => {
          expect(type).to.be.oneOf(['committed', 'conflict']);
          if (type === 'committed') {
            sizes.push(found.rows.length);
            openCount -= 1;
            return;
          }
          conflictCount += 1;
          sim.after(sim.random.between(0, 100), () => attemptOf(host, sortKey, attempt + 1));
        });
      });
    };
    sim.members.forEach((host, i) => attemptOf(host, `b${i}`, 0));
    sim.runUntil(() => openCount === 0, 30_000);
    expect(sizes).to.have.members(sim.members.map((_, i) => i));
    expect(conflictCount, 'nobody was ever in the way: too mild a test').to.be.above(0);
  });

  it('do not refuse writers outside a range that is being read', () => {
    const sim = grow(6, { seed: 5 });
    const [reader, ...writers] = sim.members as [SimulatedPeer, ...SimulatedPeer[]];
    const query = queryOf({ from: 'b', to: 'c' });
    for (const host of sim.members) read(sim, host, query); // Now all know who the owners are.
    let readCount = 0;
    const readOn = (): void => {
      const items = [readOf(query, { rows: [] })];
      sim.call(reader, { type: 'commit', items, attempt: 0 }, ({ type }) => {
        expect(type).to.equal('committed');
        if (++readCount < 30) readOn();
      });
    };
    readOn();
    let refusedCount = 0;
    writers.forEach((host, i) => {
      const writeOn = (left: number): void => {
        if (left === 0) return;
        const items = [write(`${'ad'[i % 2]}${i}`, String(left))];
        sim.call(host, { type: 'commit', items, attempt: 0 }, ({ type }) => {
          refusedCount += Number(type !== 'committed');
          writeOn(left - 1);
        });
      };
      writeOn(20);
    });
    sim.run(10_000);
    expect([readCount, refusedCount]).to.deep.equal([30, 0]);
  });

  it('hold at most 10,000 items, and still allow updates when full', () => {
    const sim = grow(4, { seed: 6, hasCodec: isLong });
    const sortKeys = Array.from({ length: PARTITION_ITEMS_MAX - 1 }, (_, i) => `row-${i}`);
    fill(sim, sortKeys);
    // A commit is confirmed before its decision reaches the other owners, and each counts only the items that it has.
    untilRight(sim, () => ownersWithout(sim, sortKeys.length));
    const commit = (...items: CommitItem[]): string =>
      sim.await(anyone(sim), { type: 'commit', items, attempt: 0 }).type;
    expect(commit(write('x', '1'), write('y', '1')), 'two too many').to.equal('full');
    expect(commit(write('x', '1'))).to.equal('committed');
    const put = (sortKey: string): string =>
      sim.await(anyone(sim), { type: 'put', key: keyOf(sortKey), value: bytes('1') }).type;
    sim.run(500); // Writers that are under way do not count.
    expect(put('y')).to.equal('full');
    expect(put('x')).to.equal('written');
    sim.run(500); // Until the decision has freed the lock: a bare commit is not repeated.
    expect(commit(write('x', null), write('y', '1')), 'one for another').to.equal('committed');
  });
});
