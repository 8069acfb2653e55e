import { pushTo } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import type { ObserveChange, ObservePass } from './observe-message.ts';

type Receiver = ObservePass['receivers'][number];

/**
 * In an arc without a branch, so many leaves get a copy. One message could otherwise make a peer send a thousand. The
 * teller reports directly to the others once they have missed two rounds.
 */
const LEAF_COUNT_MAX = 16;

/** What a teller has to report to one observer in a round. */
export type Report = {
  readonly peer: Receiver[0];
  readonly position: Receiver[1];
  readonly isBranch: boolean;
  readonly changes: readonly ObserveChange[];
  /** Equal for watches of the same key and range. */
  subjectOf(id: number): string;
};

/** Observers that get the same changes. */
export type Cohort = Pick<ObservePass, 'changes' | 'receivers'>;

/**
 * Groups the observers whose reports differ only in the ids of their watches. Most of a crowd is one cohort. Those that
 * have missed a round, or observe other keys as well, form further ones. The receivers are in the order of the ring, so
 * that each part of the list is an arc, within which routes are short.
 */
export function cohortsOf(reports: readonly Report[]): Cohort[] {
  const alike = new Map<string, { receiver: Receiver; changes: ObserveChange[] }[]>();
  for (const { peer, position, isBranch, changes: own, subjectOf } of reports) {
    const ids = [...new Set(own.map(({ id }) => id))];
    const changes = own.map(change => ({ ...change, id: ids.indexOf(change.id) }));
    const text = JSON.stringify([ids.map(subjectOf), changes.map(withoutValues)]);
    pushTo(alike, text, { receiver: [peer, position, ids, isBranch], changes });
  }

  return Array.from(alike.values(), members => ({
    changes: members[0]?.changes ?? [],
    receivers: members.map(({ receiver }) => receiver).sort((a, b) => a[1] - b[1]),
  }));
}

/** A key and a version determine the value. The rows of a range are the same in all reports of one round. */
function withoutValues(change: ObserveChange): unknown {
  if (change.type === 'version') return { ...change, value: change.value === null };
  if (change.type !== 'commit') return change;

  const items = change.items.map(({ key, version }) => `${version.counter} ${key}`);
  return { ...change, items, rows: change.rows?.length };
}

/**
 * Divides the receivers into arcs of `arcSize`, and sends the message to one observer of each arc, which passes it on to
 * the rest of that arc. Nothing is kept or repeated here: the teller does that for each observer that does not confirm.
 */
export function passOn(
  { router, post }: Pick<ReplicaParts, 'router' | 'post'>,
  message: ObservePass,
  arcSize: number,
  out: ReplicaOut,
): void {
  const send = ([peer, position]: Receiver, receivers: Receiver[]): void =>
    router.send(position, { ...message, receivers }, peer);

  for (let from = 0; from < message.receivers.length; from += arcSize) {
    const arc = message.receivers.slice(from, from + arcSize);
    const branches = arc.filter(([, , , isBranch]) => isBranch);
    const linked = branches.filter(([peer]) => !post.isGone(peer));

    // A new choice in each round shares the work, and avoids a peer that has stopped without notice.
    const candidates = linked.length > 0 ? linked : branches;
    const chosen = candidates[Math.floor(out.random() * candidates.length)];
    if (chosen) send(chosen, arc);
    else for (const leaf of arc.slice(0, LEAF_COUNT_MAX)) send(leaf, [leaf]);
  }
}
