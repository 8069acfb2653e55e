import { isVaultPeer } from '../kernel/vault-peer.ts';
import { allVotes } from '../replication/locks/cast-votes.ts';
import type { Part } from '../replication/locks/lock-table.ts';
import type { Outcome } from '../replication/locks/plan.ts';
import type { ReplicaParts } from '../replication/replica-parts.ts';
import { isSameEpoch } from '../replication/views/view.ts';
import { outcomeAgreed, VoteTally } from './tally.ts';

/**
 * The commit that the votes of a vault's peer decide by themselves; otherwise null. That peer usually has all cells of a plan.
 * If all have voted yes, the manager's own rule applies: once the votes are durable, no ballot can have another outcome.
 */
export function outcomeOfSoleVotes(
  { ring: { self }, slots, placement }: ReplicaParts,
  { id, plan, votes }: Part,
): Outcome | null {
  // Stored: a plan of release 0.1.0 has no home, and ends by that release's rules.
  if (!isVaultPeer(self.peer) || id.manager === self.peer || plan.home === undefined) return null;

  // A cell of a later epoch may have inherited its vote, which then does not count for the plan.
  const isInEpoch = plan.items.every(({ key, group }) => {
    const view = slots.view(placement.slotOf(key));
    const planned = plan.groups[group];
    return view && planned && isSameEpoch(view, planned);
  });
  if (!isInEpoch) return null;

  const tally = new VoteTally(id, plan);
  tally.add(self.peer, allVotes(votes));
  const { agreed } = tally;
  return agreed && outcomeAgreed(id, plan, agreed);
}
