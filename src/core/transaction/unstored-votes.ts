import { castVote } from '../replication/locks/cast-votes.ts';
import type { Plan, TransactionId, Vote } from '../replication/locks/plan.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';

export type VotePorts = {
  /** Makes the votes durable, and sends them to the manager. */
  voted(id: TransactionId, plan: Plan, votes: readonly Vote[]): void;
  /** Whether a full store has kept all votes on the transaction from being sent. If so, they never will be. */
  takeBack(id: TransactionId): boolean;
};

/**
 * Votes against the writes that a full store has refused. Their votes could not be sent until there is room, and their
 * locks would block the reads and deletions that make it.
 */
export function refuseUnstored(
  { replicas: { locks }, config }: TransactionParts,
  ports: VotePorts,
  out: TransactionOut,
): void {
  for (const part of [...locks.all()]) {
    const isStuck =
      part.isVoted && !part.outcome && !part.heard && out.now - part.sinceMs >= config.repeatMs;
    // A lock without a vote is another owner's.
    const isOwn = isStuck && [...part.locked].every(item => part.votes.has(item));
    if (!isOwn || !ports.takeBack(part.id)) continue;
    const votes = Array.from(part.votes, ([item, cast]): Vote => {
      return { item, replicas: [...cast.keys()], counter: null, isFull: true };
    });
    for (const vote of votes) castVote(part.votes, vote);
    part.values.clear();
    const freed = locks.unlock(part, part.locked);
    locks.touch(part);
    out.count('transaction.unstored');
    ports.voted(part.id, part.plan, votes);
    locks.wake(freed);
  }
}
