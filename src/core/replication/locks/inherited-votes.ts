import { agreedBy, castVote } from './cast-votes.ts';
import type { LockTable } from './lock-table.ts';
import type { Placement } from '../views/placement.ts';
import { textOf, type Pending } from './plan.ts';
import { learningReplicas, type Slot } from '../views/slot-table.ts';

/** A source's report on a slot: the replicas whose data it had, and their pending transactions. */
export type Told = { readonly replicas: readonly number[]; readonly pending: readonly Pending[] };

/**
 * A new cell inherits its votes on transactions of earlier epochs from the cells that it was copied from: yes only if
 * all of them voted yes. So if all cells have agreed to a transaction, all later cells have, too, and if a majority has
 * refused it, every later majority has.
 */
export function inheritVotes(
  locks: LockTable,
  placement: Placement,
  of: {
    readonly slot: Slot;
    /** This peer's own replicas, whose data was used, too. */
    readonly own: readonly number[];
    readonly told: readonly Told[];
  },
): void {
  const { view, slot } = of.slot;
  const learned = learningReplicas(of.slot);
  const sources = of.told.map(({ replicas, pending }) => ({
    replicas,
    known: new Map(pending.map(one => [textOf(one.id), one])),
  }));
  // Every cell that agrees also locks the item, and the locks of other owners have been taken over already.
  for (const part of locks.lockingIn(slot)) {
    const name = textOf(part.id);
    if (part.outcome || part.plan.home === undefined) continue;
    part.plan.items.forEach((planned, item) => {
      const epoch = part.plan.groups[planned.group]?.epoch ?? 0;
      if (placement.slotOf(planned.key) !== slot || epoch >= view.epoch) return;
      const cast = part.votes.get(item);
      const counters = sources.flatMap(({ replicas, known }) => {
        const votes = (known.get(name)?.votes ?? []).filter(vote => vote.item === item);
        return replicas.map(
          one => votes.find(vote => vote.replicas.includes(one))?.counter ?? null,
        );
      });
      for (const replica of of.own) counters.push(cast?.get(replica) ?? null);
      const counter = agreedBy(counters, planned);
      for (const replica of learned) {
        const isOwn = cast?.has(replica) === true && epoch >= (view.since[replica] ?? 0);
        if (!isOwn) castVote(part.votes, { item, replicas: [replica], counter });
      }
    });
    locks.touch(part);
  }
}
