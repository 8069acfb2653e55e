import assert from 'node:assert/strict';
import type { Outbox } from '../../../src/core/kernel/machine.ts';
import { PlacementChoice } from '../../../src/core/ring/placement-choice.ts';
import type { Card, Tally } from '../../../src/core/ring/traits.ts';

const MEMBERS_MAX = 12;

const OLDEST = {
  ref: { peer: 'A', position: 0, incarnation: 1 },
  traits: { browser: 'A', sinceMs: 0, role: 'member', isReliable: true, placement: 'compact' },
} as Card;

/** What the oldest peer asks for after each of these tallies of its successor. */
function wishesAfter(tallies: readonly (readonly [oldest: string, count: number])[]): string[] {
  const choice = new PlacementChoice(true, MEMBERS_MAX);
  const out = { now: 0, setTimer: () => {} } as unknown as Outbox<never, never>;

  return tallies.map(([oldest, memberCount]) => {
    const tally = { oldest, memberCount, loadSteps: 0 } as Tally;
    choice.update({ own: OLDEST, listed: [], tally, isAwaited: false }, out);
    return choice.wish;
  });
}

describe('the oldest peer of a large network', () => {
  it('keeps asking for spread placement while the tally is for another peer', () => {
    const wishes = wishesAfter([
      ['A', MEMBERS_MAX],
      ['newcomer', 2],
      ['A', 2],
    ]);

    assert.deepEqual(wishes, ['spread', 'spread', 'compact']);
  });
});
