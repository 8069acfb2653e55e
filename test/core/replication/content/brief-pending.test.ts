import { expect } from 'chai';
import * as fc from 'fast-check';
import { encode } from '../../../../src/core/kernel/codec.ts';
import { hasOf, restore, shorten } from '../../../../src/core/replication/content/brief-pending.ts';
import type { Pending } from '../../../../src/core/replication/locks/plan.ts';
import { HandmadeReplicas, slotRecord, viewOf } from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'A B C');
const SLOTS = [0, 1, 2, 3];

/** A, B and C have voted on a transaction of 200 items in four slots, and its manager has not heard of that. */
function voted(): HandmadeReplicas {
  const world = new HandmadeReplicas();
  for (const [replica, name] of ['A', 'B', 'C', 'D'].entries()) {
    const cells = name === 'D' ? {} : { [replica]: 'holding' as const };
    world.add(name, { slots: SLOTS.map(slot => slotRecord(slot, VIEW, { cells })) });
  }
  world.run(100);
  world.isLost = (_, __, { type }) => type === 'transaction.vote';
  const keys = Array.from({ length: 200 }, (_, i) => world.keyIn(i % 4, Math.floor(i / 4)));
  world.commit(
    'D',
    keys.map(key => ({ key, base: null, value: new Uint8Array(1) })),
  );
  world.run(20);
  return world;
}

describe('the pending transactions of a copy', () => {
  const groups = [{ slots: [[0, 3]] as [number, number][], view: VIEW }];
  const pull = { type: 'replica.pull' as const, groups, digests: ['', '', '', ''], after: null };

  it('carry a long plan once, and omit it for an owner that already has it', () => {
    const world = voted();
    const had = [...world.keeper('B').parts.locks.all()];
    const whole = world.ask('A', pull);
    const once = world.ask('A', { ...pull, has: [] });
    const never = world.ask('A', { ...pull, has: hasOf(had) });
    expect([whole, once, never].map(({ pending }) => pending.length)).to.eql([4, 1, 0]);
    expect(encode(never).length).to.be.below(encode(whole).length / 2);
    expect(restore(once, [])).to.eql(whole.pending);
    expect(restore(never, had)).to.eql(whole.pending);
    expect(restore(never, []), 'an answer to another question').to.equal(null);
  });

  it('are restored unchanged after shortening, for any set that the requester already has', async () => {
    const [model] = voted().keeper('A').parts.locks.pendingIn(0) as [Pending];
    const outcome = { isCommitted: false, items: [{ key: 'k', version: null }] };
    const short = { ...model.plan, items: model.plan.items.slice(0, 1) };
    const partOf = (counter: number, isEnded: boolean): Pending => ({
      ...model,
      id: { ...model.id, counter },
      plan: counter === 1 ? short : model.plan,
      ...(isEnded && { outcome }),
    });
    const parts = fc.array(fc.tuple(fc.integer({ min: 1, max: 4 }), fc.boolean()));
    const property = fc.property(parts, parts, (told, known) => {
      const all = told.map(([counter, isEnded], slot) => ({ slot, of: partOf(counter, isEnded) }));
      const had = [...new Map(known)].map(one => ({ outcome: null, ...partOf(...one) }));
      const restored = restore(shorten(all, hasOf(had)), had);
      expect(restored?.toSorted((a, b) => a.slot - b.slot)).to.eql(all);
    });
    await fc.assert(property, { seed: 1, numRuns: 50 });
  });
});
