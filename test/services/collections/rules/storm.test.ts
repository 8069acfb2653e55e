import assert from 'node:assert/strict';
import { isLong, long } from '../../../support/scale.ts';
import { replay, type Commit, type Item } from './storm/replay.ts';
import { runStorm } from './storm/storm.ts';

/** The controls need a race, which only some seeds have. */
const CONTROL_SEEDS_MAX = 30;

/** `npm run sim -- queries` runs hundreds of seeds. */
describe('queries in transactions, under all faults', () => {
  for (const seed of [2, ...(isLong ? [4, 25, 1, 3, 5, 6, 7, 8, 9] : [])]) {
    it(`return what a replay of the commits returns (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      assert.deepEqual(violations, []);
      assert.ok(counts['queries']! > 0 && counts['faults']! > 0, JSON.stringify(counts));
    });
  }

  // Few seeds have the race that `no-bounds` needs. queries.test.ts arranges it.
  for (const control of ['outside', 'returned-rows'] as const) {
    long(it)(`do not with the control ${control}`, async () => {
      for (let seed = 1; seed <= CONTROL_SEEDS_MAX; seed++) {
        const [violation] = (await runStorm(seed, control)).violations;
        if (violation !== undefined) return assert.match(violation, /^no order of the commits/);
      }
      assert.fail('no seed has failed');
    });
  }
});

describe('the replay of commits', () => {
  const question = { field: 'room', value: 'a', from: 0, to: 9, reverse: false } as const;
  const book = (tag: number, seen: number, startMs: number, endMs: number): Commit => {
    const item: Item = { id: `${tag}`, room: 'a', at: 1, tag, shelf: 'inbox' };
    const asked = { question: { ...question, call: 'count' }, answer: `${seen}` } as const;
    return { steps: [asked, { id: item.id, item }], startMs, endMs };
  };

  it('finds an order that differs from that of the confirmations', () => {
    assert.equal(replay([book(1, 1, 0, 5), book(2, 0, 1, 9)]), null);
  });

  it('refuses two bookings that have missed each other, and an order against the clock', () => {
    assert.match(replay([book(1, 0, 0, 5), book(2, 0, 1, 9)])!, /returned \[0\], the model \[1\]/);
    assert.notEqual(replay([book(1, 1, 0, 5), book(2, 0, 6, 9)]), null);
  });
});
