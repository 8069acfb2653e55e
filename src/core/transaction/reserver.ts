import type { PeerId } from '../kernel/machine.ts';
import { LARGE_KEY_BYTES_MAX } from '../replication/locks/plan.ts';
import { RESERVED_MS_MAX } from '../replication/locks/reservations.ts';
import { adoptViews, ViewGroups, type ReplicaParts } from '../replication/replica-parts.ts';
import type { Cell } from '../replication/views/placement.ts';
import { slotsOf } from '../replication/views/slot-runs.ts';
import { isNewer, type View } from '../replication/views/view.ts';
import { keyBytesOf } from './large-plans.ts';
import type {
  CommitItem,
  CommitResult,
  TransactionOut,
  TransactionParts,
} from './transaction-contract.ts';
import type { TransactionReserve, TransactionReserveOk } from './transaction-message.ts';

/** A reservation outlasts the call by the time in which other peers take over a transaction without a manager. */
const TAKEOVER_MS = 10_000;

/** The pause before owners are asked again. */
const AGAIN_MS = 200;

type Call = { readonly items: readonly CommitItem[]; readonly deadlineMs: number };

type Ports = {
  onReserved(reservation: number): void;
  /** Views have changed, or are changing: the call has to start again. */
  again(): void;
  onResult(result: CommitResult): void;
};

/**
 * The manager's step before a large plan: asks all owners whether they can read one, and has them keep releases before
 * 0.5.0 out of their views (wire). It takes no locks, so a refusal leaves nothing behind.
 *
 * It saves that round trip if the manager has a link to each owner, knows that none runs such a release, and knows of no
 * other peer that does and could become an owner.
 */
export function reserve(
  parts: TransactionParts,
  { items, deadlineMs }: Call,
  views: ReadonlyMap<number, View>,
  out: TransactionOut,
  ports: Ports,
): void {
  if (keyBytesOf(items) > LARGE_KEY_BYTES_MAX) {
    return ports.onResult({ type: 'tooLarge', limit: 'keys' });
  }
  const { post, replicas, config } = parts;
  const { placement, ring } = replicas;
  const groups = new ViewGroups();
  const cells = new Map<PeerId, Cell>();
  for (const [slot, view] of views) {
    groups.add(slot, view);
    view.owners.forEach((owner, replica) => cells.set(owner, placement.cell(slot, replica)));
  }
  const reservation = Math.floor(out.random() * 2 ** 48);

  const owners = [...cells.keys()];
  const areLinked = owners.every(owner => owner === ring.self.peer || !post.isGone(owner));
  if (areLinked && post.hasNoneBefore050(owners)) return ports.onReserved(reservation);

  const forMs = Math.min(Math.ceil(deadlineMs - out.now) + TAKEOVER_MS, RESERVED_MS_MAX);
  const type = 'transaction.reserve';
  const message = { type, reservation, forMs, groups: groups.toMessage() } as const;
  const open = new Set(cells.keys());
  const answered = new Set<PeerId>();
  const ready = new Set<PeerId>();
  let hasOlder = false;
  let hasMoved = false;
  let isOver = false;

  /** The fewest cells that these peers have of any slot. */
  const leastOf = (peers: ReadonlySet<PeerId>): number =>
    Math.min(
      ...Array.from(views.values(), view => view.owners.filter(one => peers.has(one)).length),
    );

  const look = (): void => {
    const isReady = !hasOlder && !hasMoved && leastOf(ready) >= placement.majority;
    const isAwaited = (owner: PeerId): boolean => !isReady || !post.isSuspected(owner);
    if (isOver || (!hasOlder && [...open].some(isAwaited))) return;
    isOver = true;
    if (isReady) return ports.onReserved(reservation);
    for (const [owner, near] of cells) post.tell(owner, near, { ...message, forMs: 0 });
    if (hasOlder) return ports.onResult({ type: 'tooLarge', limit: 'older' });
    if (out.now + AGAIN_MS + config.requestTimeoutMs < deadlineMs) {
      for (const slot of leastOf(answered) < placement.majority ? views.keys() : []) {
        parts.finder.refresh(slot, out);
      }
      return parts.after(hasMoved ? 0 : AGAIN_MS, () => ports.again());
    }
    const answerCount = leastOf(answered);
    const neededCount = placement.majority;
    if (answerCount < neededCount) ports.onResult({ type: 'noMajority', answerCount, neededCount });
    else ports.onResult({ type: 'conflict', id: null, isMixed: false });
  };

  for (const [owner, near] of cells) {
    // Wire: a peer of a release before 0.5.0 could not pass on a message of this size.
    if (owner !== ring.self.peer) post.link(owner);
    const onUnknown = (): void => void (hasOlder = true);
    post.ask(
      owner,
      near,
      message,
      config.requestTimeoutMs,
      answer => {
        open.delete(owner);
        if (answer?.type === 'transaction.reserveOk') {
          answered.add(owner);
          if (answer.isReserved) ready.add(owner);
          if (answer.newer.length > 0) adoptViews(replicas, answer.newer, out);
          hasMoved ||= answer.newer.length > 0;
        } else hasOlder ||= post.seemsCardless(owner);
        look();
      },
      onUnknown,
    );
  }
}

/** An owner's answer. A view change that has begun may have any peer as its new owner. */
export function onReserve(
  { slots, locks }: ReplicaParts,
  { reservation, forMs, groups }: TransactionReserve,
  nowMs: number,
): TransactionReserveOk {
  const newer = new ViewGroups();
  let isFrozen = false;
  for (const { slots: runs, view } of groups) {
    for (const slot of slotsOf(runs)) {
      const known = slots.get(slot);
      if (known && isNewer(known.view, view)) newer.add(slot, known.view);
      isFrozen ||= Boolean(known?.accepted);
    }
  }
  locks.reservations.end(reservation);
  const isReserved = forMs > 0 && !isFrozen && locks.reservations.add(reservation, forMs, nowMs);
  return { type: 'transaction.reserveOk', isReserved, newer: newer.toMessage() };
}
