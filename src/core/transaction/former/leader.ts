import type { PeerId } from '../../kernel/machine.ts';
import {
  managersOf,
  type Plan,
  type TransactionId,
  type Vote,
} from '../../replication/locks/plan.ts';
import { compareBallots, type Ballot } from '../../replication/views/view.ts';
import { proveAborted } from './fence.ts';
import { placesOf } from './places.ts';
import { majorityOf, VoteTally } from './tally.ts';
import type { LeadResult } from '../ballots.ts';
import { Ballots } from '../ballots.ts';
import { aborted } from '../tally.ts';
import type { TransactionOut, TransactionParts } from '../transaction-contract.ts';
import type {
  TransactionLead,
  TransactionLeadOk,
  TransactionPropose,
  TransactionRouted,
} from '../transaction-message.ts';

/**
 * Ends a transaction of release 0.1.0 that its participants and its manager have not ended: asks the replicated
 * managers for the votes that they have accepted, proposes these again, and *no* for every replica whose vote is
 * unknown to a majority (stored data). So no leader decides against a vote that may be chosen, and any number of
 * concurrent leaders do no harm. (Lamport, "Paxos made simple", 2001.)
 */
export class FormerLeader {
  readonly #parts: TransactionParts;
  readonly #ballots: Ballots;

  constructor(parts: TransactionParts) {
    this.#parts = parts;
    this.#ballots = new Ballots(parts);
  }

  /** Runs one ballot; does nothing while another one is open, or in the pause after it. */
  lead(
    id: TransactionId,
    plan: Plan,
    out: TransactionOut,
    onEnd: (result: LeadResult) => void,
  ): void {
    if (!this.#ballots.isFree(id, out.now)) return;
    const ballot = this.#ballots.begin(id, plan);
    new Attempt(this.#parts, { id, plan, ballot }, (result, highest) => {
      const end = (known: LeadResult): void => {
        this.#ballots.end(id, known, highest, out);
        onEnd(known);
      };
      const isOutbid = highest > ballot.counter;
      if (result.type !== 'failed' || isOutbid) return end(result);
      // Too few have answered, and perhaps too few will ever come back.
      proveAborted(this.#parts, { id, plan }, out, proof => {
        if (typeof proof === 'object') end({ type: 'decided', outcome: proof });
        else if (proof === 'settled') end({ type: 'settled' });
        else if (proof === 'none') end(result);
        else {
          const isPresumed = proof === 'presumed' && ({ isPresumed: true } as const);
          end({ type: 'decided', outcome: { ...aborted(plan), ...isPresumed } });
        }
      });
    }).start();
  }

  forget(id: TransactionId): void {
    this.#ballots.forget(id);
  }
}

class Attempt {
  readonly #parts: TransactionParts;
  readonly #of: { readonly id: TransactionId; readonly plan: Plan; readonly ballot: Ballot };
  readonly #onEnd: (result: LeadResult, highest: number) => void;
  readonly #promised = new Set<number>();
  readonly #accepted: TransactionLeadOk['accepted'][number][] = [];
  readonly #tally: VoteTally;
  #votes: Vote[] | null = null;
  #openCount = 0;
  #highest = 0;
  #isOver = false;

  constructor(
    parts: TransactionParts,
    of: { id: TransactionId; plan: Plan; ballot: Ballot },
    onEnd: (result: LeadResult, highest: number) => void,
  ) {
    this.#parts = parts;
    this.#of = of;
    this.#onEnd = onEnd;
    this.#tally = new VoteTally(of.id, of.plan);
  }

  start(): void {
    const { id, plan, ballot } = this.#of;
    this.#askAll({ type: 'transaction.lead', id, plan, ballot }, (manager, answer) => {
      if (answer.type === 'transaction.leadOk') this.#onPromise(manager, answer);
    });
  }

  #askAll(
    message: TransactionLead | TransactionPropose,
    onAnswer: (manager: PeerId, answer: TransactionRouted) => void,
  ): void {
    const { plan } = this.#of;
    const { post, config, replicas } = this.#parts;
    const slot = replicas.placement.slotOf(plan.items.find(item => item.group === 0)?.key ?? '');
    const managers = [...new Set(managersOf(plan))];
    const phase = this.#votes;
    this.#openCount = managers.length;
    for (const manager of managers) {
      const near = replicas.placement.cell(slot, placesOf(plan, manager)[0] ?? 0);
      post.ask(manager, near, message, config.requestTimeoutMs, answer => {
        if (this.#isOver || phase !== this.#votes) return;
        this.#openCount -= 1;
        if (answer) this.#onAnswer(manager, answer, onAnswer);
        // This answer may have started the second phase, or ended the attempt.
        const isOn = this.#isOver || phase !== this.#votes;
        if (!isOn && this.#openCount === 0) this.#end({ type: 'failed' });
      });
    }
  }

  #onAnswer(
    manager: PeerId,
    answer: TransactionRouted,
    onAnswer: (manager: PeerId, answer: TransactionRouted) => void,
  ): void {
    if (answer.type === 'transaction.settled') return this.#end({ type: 'settled' });
    if (answer.type !== 'transaction.leadOk' && answer.type !== 'transaction.proposeOk') return;
    if (answer.outcome) return this.#end({ type: 'decided', outcome: answer.outcome });
    this.#highest = Math.max(this.#highest, answer.promised.counter);
    if (compareBallots(answer.promised, this.#of.ballot) === 0) onAnswer(manager, answer);
  }

  #onPromise(manager: PeerId, { accepted }: TransactionLeadOk): void {
    const { id, plan, ballot } = this.#of;
    for (const place of placesOf(plan, manager)) this.#promised.add(place);
    this.#accepted.push(...accepted);
    if (this.#promised.size < majorityOf(plan)) return;
    const votes = proposalOf(plan, this.#accepted);
    this.#votes = votes;
    this.#askAll({ type: 'transaction.propose', id, plan, ballot, votes }, (by, answer) => {
      if (answer.type === 'transaction.proposeOk') this.#onAccepted(by, votes);
    });
  }

  #onAccepted(manager: PeerId, votes: readonly Vote[]): void {
    this.#tally.accept(manager, votes);
    const { outcome } = this.#tally;
    if (outcome) this.#end({ type: 'decided', outcome });
  }

  #end(result: LeadResult): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onEnd(result, this.#highest);
  }
}

/** For every replica of every item the vote accepted with the highest ballot, and *no* where there is none. */
function proposalOf(plan: Plan, accepted: TransactionLeadOk['accepted']): Vote[] {
  const best = new Map<
    string,
    { readonly ballot: Ballot | null; readonly counter: number | null }
  >();
  for (const { ballot, votes } of accepted) {
    for (const { item, replicas, counter } of votes) {
      for (const replica of replicas) {
        const name = `${item} ${replica}`;
        const known = best.get(name);
        if (!known || compareBallots(ballot, known.ballot) > 0) best.set(name, { ballot, counter });
      }
    }
  }
  return plan.items.flatMap(({ group }, item) => {
    const degree = plan.groups[group]?.owners.length ?? 0;
    return Array.from({ length: degree }, (_, replica) => ({
      item,
      replicas: [replica],
      counter: best.get(`${item} ${replica}`)?.counter ?? null,
    }));
  });
}
