import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { ReplicaOut } from '../../../../src/core/replication/replica-contract.ts';
import { Planner } from '../../../../src/core/replication/views/planner.ts';
import type { Roster } from '../../../../src/core/ring/roster.ts';
import type { Card } from '../../../../src/core/ring/traits.ts';
import { FIRST_SLOT, HandmadeReplicas, slotRecord, viewOf } from '../handmade-replicas.ts';

const view = viewOf(3, 'A B B', [1, 2, 3]);

/** X is a second tab of B's browser, so a move between them only improves the balance. */
const cardOf = (peer: string) =>
  ({
    ref: { peer, incarnation: 1, position: 0 },
    traits: { browser: peer === 'X' ? 'B' : peer, sinceMs: 0, role: 'member', isReliable: true },
  }) as Card;

/** The planner of X, which hosts these replicas of slot 0. It believes that all owners are present. */
function plannerOf(hosted: readonly number[]) {
  const world = new HandmadeReplicas().add('X', { range: [1, 1], slots: [slotRecord(0, view)] });
  const roster: Partial<Roster> = {
    own: cardOf('X'),
    candidates: [],
    cardOf,
    learn: () => false,
  };
  const planner = new Planner({ ...world.keeper('X').parts, wake: () => {} }, roster as Roster);
  const out = { now: world.nowMs } as ReplicaOut;
  for (const [owner, holding] of Object.entries({ A: [0], B: [1, 2] })) {
    planner.census.ask(owner as PeerId, [0], out);
    const groups = [{ slots: FIRST_SLOT, view, holding }];
    world.waitFor(owner, 'view.ask').answer({ type: 'view.askOk', groups });
  }
  return {
    /** An offer without a priority is urgent. */
    offer(replica: number, terms: { priority?: 'background' } = {}): void {
      const groups = [{ slots: FIRST_SLOT, view, replicas: [replica], renewed: [], ...terms }];
      planner.onOffer({ type: 'view.offer', slots: FIRST_SLOT, groups }, out);
    },
    wish(afterMs = 0) {
      const slots = new Map(hosted.length > 0 ? [[0, hosted]] : []);
      return planner.plan(slots, { ...out, now: out.now + afterMs }).wishes.get(0);
    },
  };
}

describe('a planner that is offered the cell of an absent senior', () => {
  const URGENT = { replicas: [0], priority: 'urgent' };
  const BACKGROUND = { replicas: [2], priority: 'background' };

  it('postpones its own background move until that offer expires', () => {
    const planner = plannerOf([2]);
    expect(planner.wish()).to.deep.include(BACKGROUND);
    planner.offer(0);
    expect(planner.wish()).to.deep.include(URGENT);
    expect(planner.wish(10_000)).to.deep.include(BACKGROUND);
  });

  it('keeps the urgent offer when another host repeats a background offer', () => {
    const planner = plannerOf([]);
    planner.offer(2, { priority: 'background' });
    expect(planner.wish()).to.deep.include(BACKGROUND);
    planner.offer(0);
    planner.offer(2, { priority: 'background' });
    expect(planner.wish()).to.deep.include(URGENT);
  });
});
