import { expect } from 'chai';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { ItemTable } from '../../../src/core/replication/content/item-table.ts';
import { elementKey, setKey } from '../../../src/core/replication/content/set-key.ts';
import {
  PARTITION_BYTES_MAX,
  PARTITION_ITEMS_MAX,
  partitionKey,
} from '../../../src/core/replication/content/sort-key.ts';
import type { Plan } from '../../../src/core/replication/locks/plan.ts';
import { Placement } from '../../../src/core/replication/views/placement.ts';
import { firstView } from '../../../src/core/replication/views/view.ts';
import { hasRoom } from '../../../src/core/transaction/room.ts';

const SELF = 'self' as PeerId;
const ROOM = partitionKey('room');

type Write = readonly [key: string, bytes: number | null];

/** Whether each of these writes has room where so many items of so many bytes are. */
function roomFor(
  held: { readonly partition?: string; readonly count: number; readonly bytes: number },
  writes: readonly Write[],
  more: { readonly isSeparate?: true; readonly writer?: PeerId } = {},
): boolean[] {
  const { partition = ROOM, count, bytes } = held;
  const { writer, ...ofPlan } = more;
  const items = new ItemTable(new Placement({ degree: 4, slotCount: 8 }));
  const version = { counter: 1, writer: SELF, incarnation: 1 };
  const value = new Uint8Array(bytes);
  for (let i = 0; i < count; i++) {
    items.put({ key: partition + String(i).padStart(5, '0'), version, value });
  }
  const plan: Plan = {
    by: { peer: SELF, incarnation: 1, position: 0 as Id },
    attempt: 0,
    groups: [firstView({ foundedAtMs: 1, id: SELF }, SELF, 4)],
    items: writes.map(([key]) => {
      return { key, op: 'blind', base: 0, group: 0, ...(writer && { writer }) };
    }),
    ...ofPlan,
  };
  const values = writes.map(([, size], item) => {
    return { item, value: size === null ? null : new Uint8Array(size) };
  });
  return writes.map((_, number) => hasRoom(items, { plan, values }, number));
}

describe('the room in a partition', () => {
  const full = { count: PARTITION_ITEMS_MAX, bytes: 1 };
  const last = { ...full, count: PARTITION_ITEMS_MAX - 1 };
  const x: Write = [`${ROOM}x`, 1];
  const y: Write = [`${ROOM}y`, 1];

  it('is limited to PARTITION_ITEMS_MAX items after all writes of the plan', () => {
    expect(roomFor(last, [x])).to.deep.equal([true]);
    expect(roomFor(last, [x, y])).to.deep.equal([false, false]);
    expect(roomFor(full, [x, ['x', 1]])).to.deep.equal([false, true]);
    expect(roomFor(full, [x, [`${ROOM}00007`, null]])).to.deep.equal([true, true]);
    expect(roomFor(full, [[`${ROOM}00007`, 1]]), 'one that is there').to.deep.equal([true]);
  });

  it('goes to separate writes in their order', () => {
    expect(roomFor(last, [x, y], { isSeparate: true })).to.deep.equal([true, false]);
  });

  it('is limited to PARTITION_BYTES_MAX, but an oversized partition may shrink', () => {
    const held = { count: 16, bytes: PARTITION_BYTES_MAX / 16 };
    expect(roomFor(held, [x])).to.deep.equal([false]);
    expect(roomFor(held, [[`${ROOM}00007`, 1]])).to.deep.equal([true]);
    expect(roomFor(held, [[`${ROOM}00007`, null]])).to.deep.equal([true]);
  });

  it('is not limited for sets, or for writes of a merge', () => {
    const set = setKey('tags');
    const element = elementKey(set, Uint8Array.of(1));
    expect(roomFor({ ...full, partition: set }, [[element, 1]])).to.deep.equal([true]);
    const writer = '!put back' as PeerId;
    expect(roomFor(full, [x], { writer })).to.deep.equal([true]);
  });
});
