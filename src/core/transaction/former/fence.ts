import { replicasOf } from '../../replication/views/view.ts';
import type { Outcome, Plan, TransactionId } from '../../replication/locks/plan.ts';
import type { TransactionOut, TransactionParts } from '../transaction-contract.ts';
import type { TransactionKnownOk } from '../transaction-message.ts';

/**
 * `settled`: a peer knows that it is over everywhere. `presumed`: it was aborted, or it is settled and all peers have
 * forgotten that. `none`: it may have been committed. An outcome: a peer knows that it was committed.
 */
export type Proof = 'aborted' | 'presumed' | 'settled' | 'none' | Outcome;

const BY_WEIGHT = ['settled', 'aborted', 'presumed'] as const;

/**
 * Proves that a transaction cannot have been committed, without its replicated managers: if its manager used an old
 * view, they may have left for good before they heard of it.
 *
 * Had a majority of some item's cells voted yes, then in every later epoch a majority of the cells would know it: a
 * cell that votes keeps the lock until the end, and a new owner takes it over. And no cell votes in an epoch that is
 * over. So if so many cells of a later epoch do not know of it that the rest is no majority, there never was a majority
 * for it, and never will be.
 *
 * A peer that becomes an owner after the commit was applied has the value, but never knew the lock. So the word of one
 * peer that has applied the commit decides, and so does that of one that was told of the abort.
 */
export function proveAborted(
  parts: TransactionParts,
  of: { readonly id: TransactionId; readonly plan: Plan },
  out: TransactionOut,
  onEnd: (proof: Proof) => void,
): void {
  const { finder, replicas, config } = parts;
  const { plan } = of;
  let openCount = plan.items.length;
  const proofs = new Set<Proof>();
  const close = (proof: Proof): void => {
    proofs.add(proof);
    openCount -= 1;
    if (openCount > 0) return;
    const committed = [...proofs].find(one => typeof one === 'object');
    onEnd(committed ?? BY_WEIGHT.find(proof => proofs.has(proof)) ?? 'none');
  };
  plan.items.forEach(({ key, group }, item) => {
    const slot = replicas.placement.slotOf(key);
    const known = replicas.slots.view(slot);
    const isNewer = (known?.epoch ?? 0) > (plan.groups[group]?.epoch ?? 0);
    if (isNewer) return askOwners(parts, { ...of, item }, out, close);
    finder.find(slot, known, out.now + config.requestTimeoutMs, out, view => {
      if ((view?.epoch ?? 0) > (plan.groups[group]?.epoch ?? 0)) {
        askOwners(parts, { ...of, item }, out, close);
      } else close('none');
    });
  });
}

/** Asks all owners of an item whether their cells know the transaction. */
function askOwners(
  parts: TransactionParts,
  of: { id: TransactionId; plan: Plan; item: number },
  out: TransactionOut,
  onEnd: (proof: Proof) => void,
): void {
  const { post, replicas, config, finder } = parts;
  const { id, plan, item } = of;
  const { placement, slots } = replicas;
  const planned = plan.items[item];
  const slot = placement.slotOf(planned?.key ?? '');
  const view = slots.view(slot);
  const before = plan.groups[planned?.group ?? 0]?.epoch ?? Infinity;
  if (!planned || !view || view.epoch <= before) return onEnd('none');
  const ignorant = new Set<number>();
  const owners = [...new Set(view.owners)];
  let openCount = owners.length;
  let isSettled = false;
  let isOld = false;
  let isAborted = false;
  let isPresumed = false;
  let committed: Outcome | null = null;
  const onAnswer = (owner: (typeof owners)[number], answer: TransactionKnownOk): void => {
    committed ??= answer.committed ?? null;
    isAborted ||= answer.isAborted === true && !answer.isPresumed;
    isPresumed ||= answer.isPresumed === true;
    isOld ||= answer.epoch > view.epoch;
    if (answer.epoch !== view.epoch || answer.isKnown) return;
    const own = replicasOf(view, owner).filter(replica => answer.replicas.includes(replica));
    for (const replica of own) ignorant.add(replica);
  };
  for (const owner of owners) {
    const near = placement.cell(slot, view.owners.indexOf(owner));
    const message = { type: 'transaction.known', id, item, key: planned.key } as const;
    post.ask(owner, near, message, config.requestTimeoutMs, answer => {
      if (answer?.type === 'transaction.knownOk') onAnswer(owner, answer);
      isSettled ||= answer?.type === 'transaction.settled';
      openCount -= 1;
      if (openCount > 0) return;
      if (committed) return onEnd(committed);
      if (isSettled) return onEnd('settled');
      const isProven = ignorant.size > placement.degree - placement.majority;
      // The proof needs an ignorant cell that has had the same owner since: that owner would know if it was settled.
      const isWitnessed = [...ignorant].some(
        replica => (view.since[replica] ?? Infinity) <= before,
      );
      if (isAborted || (isProven && isWitnessed)) return onEnd('aborted');
      if (isPresumed || isProven) return onEnd('presumed');
      if (!isOld) return onEnd('none');
      // The answers come from a later epoch, so its owners are asked.
      finder.find(slot, view, out.now + config.requestTimeoutMs, out, newer => {
        if ((newer?.epoch ?? 0) > view.epoch) askOwners(parts, of, out, onEnd);
        else onEnd('none');
      });
    });
  }
}
