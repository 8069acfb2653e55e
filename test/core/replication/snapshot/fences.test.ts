import assert from 'node:assert/strict';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { ItemTable } from '../../../../src/core/replication/content/item-table.ts';
import { LargeValues } from '../../../../src/core/replication/content/large-values.ts';
import { LockTable } from '../../../../src/core/replication/locks/lock-table.ts';
import type { Plan, PlannedItem } from '../../../../src/core/replication/locks/plan.ts';
import {
  REPLICA_CONFIG,
  type ReplicaOut,
  type ReplicaRouter,
} from '../../../../src/core/replication/replica-contract.ts';
import { Fences } from '../../../../src/core/replication/snapshot/fences.ts';
import type { SnapshotCells } from '../../../../src/core/replication/snapshot/snapshot-message.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import { SlotTable } from '../../../../src/core/replication/views/slot-table.ts';
import { firstView, nextView } from '../../../../src/core/replication/views/view.ts';

const SELF = 'owner' as PeerId;
const VIEW = firstView({ foundedAtMs: 1, id: SELF }, SELF, 4);
const WRITE: PlannedItem = { key: 'key', op: 'write', base: 0, group: 0 };
const FROM = { trail: [], request: 1 };

/** The owner of all cells of one slot. */
function owner() {
  const placement = new Placement({ degree: 4, slotCount: 1 });
  const slots = new SlotTable(SELF, [], { slots: new Set(), isAll: false });
  slots.found(0, VIEW);
  const locks = new LockTable(placement);
  const answers: SnapshotCells[] = [];
  const router = {
    answer: ({ payload }) => void answers.push(payload as SnapshotCells),
  } as ReplicaRouter;
  const [items, values] = [new ItemTable(placement), new LargeValues()];
  const fences = new Fences(() => ({
    items,
    values,
    slots,
    locks,
    router,
    config: REPLICA_CONFIG,
  }));
  const clock = { now: 0, random: () => 0.5, setTimer: () => {} };
  const out = clock as unknown as ReplicaOut;
  return {
    fences,
    slots,
    clock,
    answers,
    fence: (fence = 1) => fences.onFence({ type: 'snapshot.fence', fence }, FROM, out),
    tick: (now: number) => fences.onTimer(Object.assign(out, { now })),
    /** Returns whether the answer lists the slot. */
    release(capture: number | null = answers[0]!.capture): boolean {
      fences.onRelease({ type: 'snapshot.release', fence: 1, capture }, FROM, out);
      return answers.at(-1)!.groups.length > 0;
    },
    /** Returns the function that ends the lock. */
    lock(item: PlannedItem): () => void {
      const id = { manager: SELF, incarnation: 1, counter: 1 };
      const part = locks.open(id, { items: [item] } as Plan, 0);
      locks.lock(part, 0);
      return () => locks.wake(locks.unlock(part, [0]));
    },
  };
}

describe('an owner during a snapshot', () => {
  it('refuses only writes, from the fence to the release, and answers a repeated release alike', () => {
    const { fences, fence, release } = owner();
    fence();
    const read: PlannedItem = { ...WRITE, op: 'read' };
    assert.deepEqual([fences.admits(WRITE, 0), fences.admits(read, 0)], [false, true]);
    assert.deepEqual([release(), fences.admits(WRITE, 0), release()], [true, true, true]);
  });

  it('waits for a write lock, but not for a read lock', () => {
    const [writer, reader] = [owner(), owner()];
    const unlock = writer.lock(WRITE);
    reader.lock({ ...WRITE, op: 'read' });
    for (const { fence } of [writer, reader]) fence();
    assert.deepEqual([writer.answers.length, reader.answers.length], [0, 1]);
    unlock();
    assert.equal(writer.release(), true);
  });

  it('captures no slot whose lock is released after it has answered the fence', () => {
    const { lock, fence, tick, release } = owner();
    const unlock = lock(WRITE);
    fence();
    tick(500);
    unlock();
    assert.equal(release(), false);
  });

  it('lists no cell whose fence has ended, even if its timer is late', () => {
    const { fences, fence, clock, release } = owner();
    fence();
    clock.now = 1_000;
    assert.deepEqual([fences.admits(WRITE, 1_000), release()], [true, false]);
  });

  it('lists no cell that is frozen, or in another epoch', () => {
    const [frozen, moved] = [owner(), owner()];
    for (const { fence } of [frozen, moved]) fence();
    const ballot = { counter: 1, peer: SELF, incarnation: 1 };
    frozen.slots.get(0)!.accepted = { ballot, proposal: VIEW };
    moved.slots.adopt(0, nextView(VIEW, VIEW), VIEW);
    assert.deepEqual([frozen.release(), moved.release()], [false, false]);
  });

  it('drops its capture if the release names another one, as after a restart', () => {
    const { fences, fence, release } = owner();
    fence();
    assert.deepEqual([release(7), fences.captureCount], [false, 0]);
  });

  it('ignores a fence that arrives after its release, and a fifth concurrent fence', () => {
    const { fences, fence, release } = owner();
    release(null);
    fence();
    assert.equal(fences.admits(WRITE, 0), true);
    for (let number = 2; number <= 6; number++) fence(number);
    assert.equal(fences.captureCount, 4);
  });
});
