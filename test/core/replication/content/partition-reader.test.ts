import { expect } from 'chai';
import type { PeerId, PeerRef } from '../../../../src/core/kernel/machine.ts';
import {
  PartitionReader,
  type RangeQuery,
  type RangeResult,
} from '../../../../src/core/replication/content/partition-reader.ts';
import type { QuorumQuestion, Quorums } from '../../../../src/core/replication/content/quorum.ts';
import type { RegisterClient } from '../../../../src/core/replication/content/register-client.ts';
import { partitionKey, WHOLE } from '../../../../src/core/replication/content/sort-key.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import { firstView } from '../../../../src/core/replication/views/view.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';
import type {
  Item,
  ReplicaReadRange,
  ReplicaReadRangeOk,
} from '../../../../src/core/replication/replica-message.ts';
import type { ReplicaParts } from '../../../../src/core/replication/replica-parts.ts';

const PARTITION = partitionKey('room');
const SELF = 'self' as PeerId;
const placement = new Placement({ degree: 3, slotCount: 8 });

type Told = Partial<Omit<ReplicaReadRangeOk, 'elements'>> & {
  /** Element, counter and value; null stands for a deletion, undefined for a value that is left out. */
  readonly elements: readonly (readonly [string, number, string | null | undefined])[];
};

function answerOf({ elements, ...rest }: Told): ReplicaReadRangeOk {
  return {
    type: 'replica.readRangeOk',
    slot: 0,
    epoch: 1,
    replicas: [],
    hasMore: false,
    collected: 0,
    isBusy: false,
    ...rest,
    elements: elements.map(([element, counter, value]) => ({
      element,
      version: { counter, writer: SELF, incarnation: 1 },
      isIn: value !== null,
      value: typeof value === 'string' ? new TextEncoder().encode(value) : null,
    })),
  };
}

/** Reads from replicas that answer so, two at a time; what was asked, found, and put right. */
function read(rounds: readonly (readonly Told[])[], query: Partial<RangeQuery> = {}) {
  const asked: ReplicaReadRange[] = [];
  const repaired: Item[] = [];
  const left = [...rounds];
  const view = firstView({ foundedAtMs: 1, id: SELF }, SELF, 3);
  const quorums = {
    ask: ({ request }: QuorumQuestion, _: ReplicaOut, onDone: (answers: unknown) => void) => {
      const question = request(view, [0, 1, 2]);
      if (question.type === 'replica.readRange') asked.push(question);
      onDone(new Map((left.shift() ?? []).map((told, i) => [i, answerOf(told)])));
    },
  } as unknown as Quorums;
  const register = { repair: (item: Item) => repaired.push(item) } as unknown as RegisterClient;
  const self = { peer: SELF, incarnation: 1, position: 0 } as PeerRef;
  const parts = { placement, ring: { self } } as ReplicaParts;
  const reader = new PartitionReader(parts, quorums, register);
  const results: RangeResult[] = [];
  const all = { partition: PARTITION, range: WHOLE, isReverse: false, countMax: 100, ...query };
  const out = { now: 0, random: () => 0 } as ReplicaOut;
  reader.readRange(all, 1_000, result => results.push(result), out);
  const [result] = results;
  if (result?.type !== 'rows') throw new Error(`nothing was read: ${result?.type}`);
  const rows = result.rows.map(({ key, value }) => {
    return [key.slice(PARTITION.length), new TextDecoder().decode(value)];
  });
  return { rows, isSnapshot: result.isSnapshot, asked, repaired };
}

describe('PartitionReader', () => {
  it('returns the value of the highest version, and asks again if that value was omitted', () => {
    const old = { elements: [['a', 1, 'old']] } as const;
    const both = read([[old, { elements: [['a', 2, 'new']] }]]);
    expect(both.rows).to.deep.equal([['a', 'new']]);
    expect(both.isSnapshot).to.equal(false);
    const { rows, asked } = read([
      [old, { elements: [['a', 2, undefined]] }],
      [old, { elements: [['a', 2, 'new']] }],
    ]);
    expect(rows, 'asked for once more').to.deep.equal([['a', 'new']]);
    expect(asked).to.have.length(2);
  });

  it('repairs a replica that has missed a deletion', () => {
    const { rows, repaired } = read([
      [
        {
          elements: [
            ['a', 1, 'x'],
            ['b', 1, 'y'],
          ],
        },
        {
          elements: [
            ['a', 2, null],
            ['b', 1, 'y'],
          ],
        },
      ],
    ]);
    expect(rows).to.deep.equal([['b', 'y']]);
    expect(repaired.map(({ key, value }) => [key, value])).to.deep.equal([[`${PARTITION}a`, null]]);
  });

  it('reports a snapshot only if all replicas agree and no write is in progress', () => {
    const rows = { elements: [['a', 1, 'x']] } as const;
    const isSnapshot = (...told: Told[]): boolean => read([told]).isSnapshot;
    expect(isSnapshot(rows, rows)).to.equal(true);
    expect(isSnapshot(rows, { ...rows, isBusy: true })).to.equal(false);
    const deleted = { elements: [...rows.elements, ['b', 2, null]] } as const;
    expect(isSnapshot(rows, deleted), 'the other may never have heard of it').to.equal(false);
    expect(isSnapshot(rows, { ...rows, collected: 3 }), 'that is forgotten').to.equal(false);
  });

  it('continues after the last row that all replicas have covered, in either direction', () => {
    const first = {
      elements: [
        ['a', 1, 'x'],
        ['c', 1, 'y'],
      ],
      hasMore: true,
    } as const;
    const less = { elements: [['a', 1, 'x']], hasMore: true } as const;
    const rest = {
      elements: [
        ['c', 1, 'y'],
        ['d', 1, 'z'],
      ],
    } as const;
    const forward = read([
      [first, less],
      [rest, rest],
    ]);
    expect(forward.rows.map(([key]) => key)).to.deep.equal(['a', 'c', 'd']);
    expect(forward.asked.map(({ range }) => range.from)).to.deep.equal([null, 'a\0']);
    expect(forward.isSnapshot, 'two moments').to.equal(false);
    const last = { elements: [['d', 1, 'z']], hasMore: true } as const;
    const before = {
      elements: [
        ['b', 1, 'y'],
        ['a', 1, 'x'],
      ],
    } as const;
    const back = read(
      [
        [last, last],
        [before, before],
      ],
      { isReverse: true, countMax: 2 },
    );
    expect(back.rows.map(([key]) => key)).to.deep.equal(['d', 'b']);
    expect(back.asked.map(({ range, countMax }) => [range.to, countMax])).to.deep.equal([
      [null, 2],
      ['d', 1],
    ]);
  });
});
