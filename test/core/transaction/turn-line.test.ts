import assert from 'node:assert/strict';
import { partitionKey } from '../../../src/core/replication/content/sort-key.ts';
import {
  footprintOf,
  isBefore,
  TurnLine,
  type Entry,
} from '../../../src/core/transaction/turns/turn-line.ts';
import type { Claim } from '../../../src/core/transaction/turns/turn-message.ts';
import { Random } from '../../../src/simulation/world/random.ts';

const ROWS = partitionKey('rows');
const KEYS = ['a', 'b', `${ROWS}1`, `${ROWS}2`, `${ROWS}3`];

type Turn = Entry & { readonly reads: readonly string[]; readonly writes: readonly string[] };

function anyTurn(random: Random, ticket: number): Turn {
  const keys = random.sample(KEYS, 1 + random.below(2));
  const claims = keys.map((key): Claim => ({
    key,
    base: 0,
    op: random.pick(['read', 'write', 'blind']),
  }));
  const hasRange = random.next() < 0.3;
  const range = { key: ROWS, op: 'read', ranges: [{ from: '2', to: null, content: '' }] } as const;
  return {
    ticket,
    peer: `${random.next()}`,
    footprint: footprintOf(
      hasRange ? [...claims, { ...range, ranges: [...range.ranges] }] : claims,
    ),
    reads: hasRange ? [...keys, ...KEYS.slice(3)] : keys,
    writes: claims.flatMap(({ key, op }) => (op === 'read' ? [] : key)),
  };
}

const writesInto = (a: Turn, b: Turn): boolean => a.writes.some(key => b.reads.includes(key));

describe('TurnLine', () => {
  for (let seed = 1; seed <= 20; seed++) {
    it(`reports a turn as first exactly while no earlier one conflicts with it (seed ${seed})`, () => {
      const random = new Random(seed);
      const [turns, reported] = [new Set<Turn>(), new Map<Turn, boolean>()];
      const line: TurnLine<Turn> = new TurnLine(turn => reported.set(turn, line.isFirst(turn)));
      for (let step = 0; step < 200; step++) {
        const [old] = random.sample([...turns], random.next() < turns.size / 10 ? 1 : 0);
        const fresh = anyTurn(random, random.below(20));
        const added = !old
          ? fresh
          : random.next() < 0.3
            ? { ...fresh, ticket: old.ticket, peer: old.peer }
            : undefined;
        if (old) line.leave(old, added);
        else line.enter(fresh);
        if (old) turns.delete(old);
        if (added) turns.add(added);
        for (const turn of turns) {
          const isBlocked = [...turns].some(
            other => isBefore(other, turn) && (writesInto(other, turn) || writesInto(turn, other)),
          );
          assert.equal(reported.get(turn), !isBlocked, `step ${step}`);
        }
      }
    });
  }
});
