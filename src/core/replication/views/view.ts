import * as v from 'valibot';
import type { PeerId } from '../../kernel/machine.ts';
import { count, peerId, quantity } from '../../kernel/schema.ts';

/** Identifies one founding of a network: views are compared within one lineage only. */
export const lineage = v.object({ foundedAtMs: quantity, id: peerId });

const owners = v.pipe(v.array(peerId), v.minLength(1), v.maxLength(8));
/** Marks the slot's last view: no more reads, writes or changes. */
const isClosed = v.exactOptional(v.literal(true));
const since = v.pipe(v.array(v.pipe(count, v.minValue(1))), v.minLength(1), v.maxLength(8));

/**
 * The replica group of a slot: the owner of each of its cells, and the epoch in which that owner got the cell. Changed
 * by consensus of the group itself, epoch by epoch. (Consistent quorums: Arad, Shafaat and Haridi, "CATS: a
 * linearizable and self-organizing key-value store", 2013.)
 */
export const view = v.pipe(
  v.object({ lineage, epoch: v.pipe(count, v.minValue(1)), owners, since, isClosed }),
  v.check(view => view.owners.length === view.since.length),
  v.check(view => view.since.every(epoch => epoch <= view.epoch)),
);

/** Orders the attempts to change one view; no peer uses a ballot twice. */
export const ballot = v.object({
  counter: v.pipe(count, v.minValue(1)),
  peer: peerId,
  incarnation: count,
});

/** The owners proposed for the next epoch. */
export const proposal = v.pipe(
  v.object({ owners, since, isClosed }),
  v.check(proposal => proposal.owners.length === proposal.since.length),
);

/** The proposal that a cell has accepted for the next epoch. */
export const accepted = v.object({ ballot, proposal });

export type Lineage = v.InferOutput<typeof lineage>;
export type View = v.InferOutput<typeof view>;
export type Ballot = v.InferOutput<typeof ballot>;
export type Proposal = v.InferOutput<typeof proposal>;
export type Accepted = v.InferOutput<typeof accepted>;

/** The first view of a network: the founder owns all cells. */
export function firstView(lineage: Lineage, owner: PeerId, degree: number): View {
  return {
    lineage,
    epoch: 1,
    owners: Array.from({ length: degree }, () => owner),
    since: Array.from({ length: degree }, () => 1),
  };
}

/** The same owners, except that `owner` gets these cells in the next epoch. */
export function replaceOwner(view: View, replicas: Iterable<number>, owner: PeerId): Proposal {
  const owners = [...view.owners];
  const since = [...view.since];
  for (const replica of replicas) {
    owners[replica] = owner;
    since[replica] = view.epoch + 1;
  }
  return { owners, since };
}

/** The owners of these slots. */
export function ownersOf(slots: readonly { readonly view: View }[]): Set<PeerId> {
  return new Set(slots.flatMap(({ view }) => view.owners));
}

/** The same owners, in the next epoch. */
export function sameOwners({ owners, since }: View): Proposal {
  return { owners, since };
}

/** The same owners, in the slot's last view: its data moves to another network. */
export function closing({ owners, since }: View): Proposal {
  return { owners, since, isClosed: true };
}

const nextViews = new WeakMap<Proposal, { readonly base: View; readonly next: View }>();

/** Slots that share a view and a proposal get the same object. */
export function nextView(base: View, proposal: Proposal): View {
  const known = nextViews.get(proposal);
  if (known?.base === base) return known.next;
  const { lineage, epoch } = base;
  const { owners, since, isClosed } = proposal;
  const next = { lineage, epoch: epoch + 1, owners, since, ...(isClosed && { isClosed }) };
  nextViews.set(proposal, { base, next });
  return next;
}

/** Below 0 if `a` is lower. */
export function compareBallots(a: Ballot | null, b: Ballot | null): number {
  if (a === null || b === null) return (a === null ? 0 : 1) - (b === null ? 0 : 1);
  if (a.counter !== b.counter) return a.counter - b.counter;
  if (a.peer !== b.peer) return a.peer < b.peer ? -1 : 1;
  return a.incarnation - b.incarnation;
}

export function higher(a: Ballot | null, b: Ballot | null): Ballot | null {
  return compareBallots(a, b) >= 0 ? a : b;
}

export function isSameLineage(a: Lineage, b: Lineage): boolean {
  return a.id === b.id && a.foundedAtMs === b.foundedAtMs;
}

/** Below 0 if `a` is the older network. */
export function compareLineages(a: Lineage, b: Lineage): number {
  if (a.foundedAtMs !== b.foundedAtMs) return a.foundedAtMs - b.foundedAtMs;
  return a.id === b.id ? 0 : a.id < b.id ? -1 : 1;
}

/** Whether `a` comes after `b` in the same lineage. */
export function isNewer(a: View, b: View | null): boolean {
  return b !== null && isSameLineage(a.lineage, b.lineage) && a.epoch > b.epoch;
}

export function isSameEpoch(a: View, b: View | null): boolean {
  return b !== null && isSameLineage(a.lineage, b.lineage) && a.epoch === b.epoch;
}

const proposalKeys = new WeakMap<Proposal, string>();

/** Equal for equal proposals, and different for others. */
export function proposalKey(proposal: Proposal): string {
  let key = proposalKeys.get(proposal);
  if (key === undefined) {
    const { owners, since, isClosed } = proposal;
    key = `${isClosed ? 'closed ' : ''}${owners.join(' ')} ${since.join(' ')}`;
    proposalKeys.set(proposal, key);
  }
  return key;
}

/** The replicas of a slot that the view gives to `peer`. */
export function replicasOf(view: View, peer: PeerId): number[] {
  const replicas: number[] = [];
  view.owners.forEach((owner, replica) => {
    if (owner === peer) replicas.push(replica);
  });
  return replicas;
}

/** The owners, each once. */
export function distinctOwners(view: View): PeerId[] {
  return [...new Set(view.owners)];
}

/** The owner of the cell with the smallest `since`; the lowest replica number breaks a tie. */
export function seniorOf({ owners, since }: Proposal): PeerId {
  const senior = owners[since.indexOf(Math.min(...since))];
  if (senior === undefined) throw new Error('invariant broken: every cell has an owner');
  return senior;
}
