import { expect } from 'chai';
import type { Vote } from '../../../src/core/replication/locks/plan.ts';
import type {
  CommitItem,
  CommitTrace,
} from '../../../src/core/transaction/transaction-contract.ts';
import type { TransactionPrepare } from '../../../src/core/transaction/transaction-message.ts';
import { voteOf } from './handmade-plans.ts';
import {
  HandmadeReplicas,
  slotRecord,
  viewOf,
  type Name,
} from '../replication/handmade-replicas.ts';

export const VIEW = viewOf(3, 'A B C');
export const KEY = new HandmadeReplicas().keyIn(0);
export const OWNERS: readonly Name[] = ['A', 'B', 'C'];
export const value = new TextEncoder().encode('new');

/** X owns nothing, and knows the view; A, B and C are the test's. */
export function manager(): HandmadeReplicas {
  return new HandmadeReplicas().add('X', { slots: [slotRecord(0, VIEW)] });
}

/** What X asks of the owners, one of them at least. */
export function prepared(world: HandmadeReplicas): TransactionPrepare {
  const questions = OWNERS.flatMap(peer => world.takeAll(peer, 'transaction.prepare'));
  const [first] = questions;
  if (!first) throw new Error('nobody is asked to prepare');
  for (const { payload } of questions) expect(payload).to.deep.equal(first.payload);
  return first.payload;
}

/** Owners vote on the first item, each for its own cell: yes with a counter, no (null), or not at all. */
export function vote(
  world: HandmadeReplicas,
  { id }: Pick<TransactionPrepare, 'id'>,
  counters: readonly (number | null | undefined)[],
): void {
  counters.forEach((counter, replica) => {
    if (counter === undefined) return;
    const votes: Vote[] = [voteOf([replica], counter)];
    world.throwAt('X', { type: 'transaction.vote', id, votes }, OWNERS[replica]);
  });
}

/** All who are told how it ended say that they have done it; gives what that was. */
export function acknowledge(world: HandmadeReplicas, epochs = [3, 3, 3]): void {
  OWNERS.forEach((peer, replica) => {
    const done = [{ item: 0, epoch: epochs[replica]!, replicas: [replica] }];
    for (const { answer } of world.takeAll(peer, 'transaction.decide')) {
      answer({ type: 'transaction.decideOk', done });
    }
  });
}

export function traces(world: HandmadeReplicas): CommitTrace[] {
  return world.events.flatMap(({ event }) =>
    event.type === 'transaction.traced' ? [event.trace] : [],
  );
}

export const over4: CommitItem = { key: KEY, base: 4, value };
