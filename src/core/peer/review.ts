import type { ReplicaOut } from '../replication/replica-contract.ts';
import type { ReplicaKeeper } from '../replication/replica-keeper.ts';
import type { PeerOp, PeerResult } from './contract.ts';

/** Refuses the read of an unknown key. Tells a missing majority from a lack of time, and looks for the missing peers. */
export function review(
  { op, result, waitedMs }: { op: PeerOp; result: PeerResult; waitedMs: number },
  { absences, placement }: ReplicaKeeper,
  out: ReplicaOut,
): PeerResult {
  if ('unknown' in result && result.unknown) {
    const { unknown } = result;
    absences.onUnknown(unknown, out);
    return { type: 'noMajority', answerCount: 0, neededCount: placement.majority, unknown };
  }
  if (result.type !== 'noMajority') return result;
  const slots = [...new Set(keysOf(op).map(key => placement.slotOf(key)))];
  const isLacking = slots.some(slot => absences.lacksOwners(slot, waitedMs));
  for (const slot of slots) absences.onRefused(slot, out);
  return isLacking || slots.length === 0 ? result : { type: 'late' };
}

export function keysOf(op: PeerOp): string[] {
  if (op.type === 'get' || op.type === 'put') return [op.key];
  if (op.type === 'getSet') return [op.set];
  if (op.type === 'getRange') return [op.partition];
  return op.type === 'commit' ? op.items.map(({ key }) => key) : [];
}
