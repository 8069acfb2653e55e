import type { ReplicaOut } from '../replication/replica-contract.ts';
import type { ReplicaKeeper } from '../replication/replica-keeper.ts';
import type { PeerOp, PeerResult } from './contract.ts';

/** Refuses the read of an unknown key, and makes the peer look for the missing peers behind a refusal. */
export function review(
  op: PeerOp,
  result: PeerResult,
  { absences, placement }: ReplicaKeeper,
  out: ReplicaOut,
): PeerResult {
  if ('unknown' in result && result.unknown) {
    const { unknown } = result;
    absences.onUnknown(unknown, out);
    return { type: 'noMajority', answerCount: 0, neededCount: placement.majority, unknown };
  }
  if (result.type === 'noMajority') {
    for (const key of keysOf(op)) absences.onRefused(placement.slotOf(key), out);
  }
  return result;
}

function keysOf(op: PeerOp): string[] {
  if (op.type === 'get' || op.type === 'put') return [op.key];
  if (op.type === 'getSet') return [op.set];
  if (op.type === 'getRange') return [op.partition];
  return op.type === 'commit' ? op.items.map(({ key }) => key) : [];
}
