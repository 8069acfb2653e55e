import type { Vote } from './plan.ts';

/** How replicas have voted, by item and replica: yes, and the counter that was there; or no (null). */
export type CastVotes = Map<number, Map<number, number | null>>;

export function castVote(votes: CastVotes, { item, replicas, counter }: Vote): void {
  const ofItem = votes.get(item) ?? new Map<number, number | null>();
  votes.set(item, ofItem);
  for (const replica of replicas) ofItem.set(replica, counter);
}

/** The votes on one item, with replicas that have voted alike in one vote. */
export function votesOn(votes: CastVotes, item: number): Vote[] {
  const alike = new Map<number | null, Vote>();
  for (const [replica, counter] of votes.get(item) ?? []) {
    const vote = alike.get(counter) ?? { item, replicas: [], counter };
    alike.set(counter, vote);
    vote.replicas.push(replica);
  }
  return [...alike.values()];
}

export function allVotes(votes: CastVotes): Vote[] {
  return [...votes.keys()].flatMap(item => votesOn(votes, item));
}

/**
 * The counter with which all of these have agreed to the item; null if one has refused, or they differ. If the item was
 * read before, all that agree do so with the counter that was read.
 */
export function agreedBy(
  counters: Iterable<number | null>,
  { op, base }: { readonly op: string; readonly base: number },
): number | null {
  let agreed: number | null = null;
  for (const counter of counters) {
    if (counter === null) return null;
    const own = op === 'blind' ? counter : base;
    if (agreed !== null && own !== agreed) return null;
    agreed = own;
  }
  return agreed;
}
