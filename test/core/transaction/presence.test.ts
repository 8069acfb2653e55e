import { expect } from 'chai';
import type { Item } from '../../../src/core/replication/replica-message.ts';
import type { CommitItem } from '../../../src/core/transaction/transaction-contract.ts';
import { HandmadeReplicas, itemOf, slotRecord, viewOf } from '../replication/handmade-replicas.ts';

const VIEW = viewOf(3, 'A B C');
const { placement } = new HandmadeReplicas();
const [PARENT, CHILD, OTHER] = Array.from({ length: 100 }, (_, i) => `key ${i}`).filter(
  key => placement.slotOf(key) === 0,
) as [string, string, string];
const VALUE = new Uint8Array(1);

const PRESENCE: CommitItem = { key: PARENT, base: 1, isPresence: true, value: undefined };
const INSERT: CommitItem[] = [{ key: CHILD, base: null, value: VALUE }, PRESENCE];
const EDIT: CommitItem[] = [{ key: PARENT, base: 1, value: VALUE }];
const DELETE: CommitItem[] = [{ key: PARENT, base: 1, value: null }];

/** A, B and C own the keys, each with its version of the parent. D and E own nothing. */
function group(parents: readonly Item[] = [1, 1, 1].map(one => itemOf(PARENT, one))) {
  const world = new HandmadeReplicas();
  VIEW.owners.forEach((name, replica) => {
    const slots = [slotRecord(0, VIEW, { cells: { [replica]: 'holding' } })];
    world.add(name, { slots, items: [parents[replica]!] });
  });
  for (const name of ['D', 'E']) world.add(name, { slots: [slotRecord(0, VIEW)] });
  world.run(100);
  return world;
}

/** All owners have locked the items, and the manager has not got their votes. */
function locked(items: CommitItem[]): HandmadeReplicas {
  const world = group();
  world.isLost = (_, to, { type }) => type === 'transaction.vote' && to === 'D';
  world.commit('D', items, { timeoutMs: 60_000 });
  world.run(10);
  return world;
}

function isCommitted(world: HandmadeReplicas, items: CommitItem[]): boolean {
  const call = world.commit('E', items);
  world.run(50);
  return call.result?.type === 'committed';
}

describe('a read that only asks whether a key has a value', () => {
  it('commits after the value was replaced', () => {
    expect(isCommitted(group([1, 2, 3].map(one => itemOf(PARENT, one))), INSERT)).to.equal(true);
  });

  it('is refused after a deletion, also if one replica has missed that', () => {
    const deleted = itemOf(PARENT, 3, 'w', true);
    expect(isCommitted(group([itemOf(PARENT, 2), deleted, deleted]), INSERT)).to.equal(false);
  });

  it('commits beside the lock of an edit, but not beside that of a deletion', () => {
    expect(isCommitted(locked(EDIT), INSERT)).to.equal(true);
    expect(isCommitted(locked(DELETE), INSERT)).to.equal(false);
  });

  it('locks the key only against deletions, also after a restart', () => {
    for (const items of [EDIT, DELETE]) {
      const world = locked(INSERT);
      for (const name of VIEW.owners) world.restart(name);
      expect(isCommitted(world, items)).to.equal(items === EDIT);
    }
  });

  it('passes its lock to a new owner', () => {
    const world = locked(INSERT);
    const next = viewOf(4, 'A B X', [1, 1, 4]);
    world.add('X', { slots: [slotRecord(0, next, { cells: { 2: 'learning' }, before: VIEW })] });
    world.run(100);
    const { locks } = world.keeper('X').parts;
    expect(locks.lockingIn(0).map(part => locks.holdsPresence(part, PARENT))).to.eql([true]);
  });

  it('does not stand in for an ordinary read in a shared plan', () => {
    const world = group([2, 2, 2].map(one => itemOf(PARENT, one)));
    const other = [
      { key: PARENT, base: 1, value: undefined },
      { key: OTHER, base: null, value: VALUE },
    ];
    const calls = world.commitTogether('E', [INSERT, other]);
    world.run(200);
    expect(calls.map(({ result }) => result?.type)).to.eql(['committed', 'conflict']);
  });
});
