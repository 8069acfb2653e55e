import type { CastVotes } from '../replication/locks/cast-votes.ts';
import {
  type AcceptedEnd,
  type Outcome,
  type Plan,
  type TransactionId,
} from '../replication/locks/plan.ts';
import { compareBallots, type Ballot } from '../replication/views/view.ts';
import { Ballots, type LeadResult } from './ballots.ts';
import { OwnerRound, type HeardCells } from './owner-round.ts';
import { outcomeHeard } from './tally.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';
import type { TransactionClaimOk, TransactionRouted } from './transaction-message.ts';

type Led = { readonly id: TransactionId; readonly plan: Plan };

/**
 * Ends transactions that their votes alone have not decided. Any number of peers may do so at a time: the cells of the
 * home accept one outcome only.
 */
export class Leader {
  readonly #parts: TransactionParts;
  readonly #ballots: Ballots;

  constructor(parts: TransactionParts) {
    this.#parts = parts;
    this.#ballots = new Ballots(parts);
  }

  /** Whether a ballot may start: none is open, and the pause after the last one is over. */
  isFree(id: TransactionId, nowMs: number): boolean {
    return this.#ballots.isFree(id, nowMs);
  }

  /** Has the home accept the outcome that most votes want, for the manager: its own ballot is below all others. */
  propose(
    of: Led,
    outcome: Outcome,
    out: TransactionOut,
    onEnd: (result: LeadResult) => void,
  ): void {
    new Attempt(this.#parts, of, null, out, onEnd).propose(outcome);
  }

  /** Runs one ballot; does nothing unless `isFree`. */
  lead(of: Led, out: TransactionOut, onEnd: (result: LeadResult) => void): void {
    if (!this.isFree(of.id, out.now)) return;
    const ballot = this.#ballots.begin(of.id, of.plan);
    new Attempt(this.#parts, of, ballot, out, (result, highest) => {
      this.#ballots.end(of.id, result, highest, out);
      onEnd(result);
    }).claim();
  }

  forget(id: TransactionId): void {
    this.#ballots.forget(id);
  }
}

class Attempt {
  readonly #parts: TransactionParts;
  readonly #of: Led;
  readonly #ballot: Ballot | null;
  readonly #out: TransactionOut;
  readonly #onEnd: (result: LeadResult, highest: number) => void;
  #highest = 0;
  #accepted: AcceptedEnd | null = null;

  constructor(
    parts: TransactionParts,
    of: Led,
    ballot: Ballot | null,
    out: TransactionOut,
    onEnd: (result: LeadResult, highest: number) => void,
  ) {
    this.#parts = parts;
    this.#of = of;
    this.#ballot = ballot;
    this.#out = out;
    this.#onEnd = onEnd;
  }

  /** Makes all cells vote that have not, and learns what the home has accepted. */
  claim(): void {
    const ballot = this.#ballot;
    if (!ballot) throw new Error('invariant broken: a claim needs a ballot of its own');
    const { plan } = this.#of;
    const of = { plan, items: [...plan.items.keys()] };
    const message = { type: 'transaction.claim', ...this.#of, ballot } as const;
    const ports = {
      onAnswer: (answer: TransactionRouted) => this.#onAnswer(answer),
      onEnd: (votes: CastVotes | null) => {
        if (votes) this.#onClaimed(votes);
        else this.#end({ type: 'failed' });
      },
    };
    new OwnerRound(this.#parts, of, message, ports, this.#out).start();
  }

  propose(outcome: Outcome): void {
    const { id, plan } = this.#of;
    const { home = 0 } = plan;
    const end = { ballot: this.#ballot, outcome };
    const message = { type: 'transaction.accept', id, plan, end } as const;
    const ports = {
      onAnswer: (answer: TransactionRouted) => this.#onAnswer(answer),
      onEnd: (accepted: CastVotes | null) =>
        this.#end(accepted ? { type: 'decided', outcome } : { type: 'failed' }),
    };
    new OwnerRound(this.#parts, { plan, items: [home] }, message, ports, this.#out).start();
  }

  #onAnswer(answer: TransactionRouted): readonly HeardCells[] | null {
    switch (answer.type) {
      case 'transaction.settled':
        this.#end({ type: 'settled' });
        return null;
      case 'transaction.ended':
        this.#end({ type: 'decided', outcome: answer.outcome });
        return null;
      case 'transaction.claimOk':
        return this.#isMine(answer.promised) ? this.#onPromise(answer) : [];
      case 'transaction.acceptOk': {
        const { promised, epoch, replicas } = answer;
        const { home = 0 } = this.#of.plan;
        return this.#isMine(promised)
          ? [{ epoch, votes: [{ item: home, replicas, counter: 0 }] }]
          : [];
      }
      default:
        return [];
    }
  }

  #isMine(promised: Ballot | null): boolean {
    this.#highest = Math.max(this.#highest, promised?.counter ?? 0);
    return compareBallots(promised, this.#ballot) === 0;
  }

  #onPromise({ cells, accepted }: TransactionClaimOk): readonly HeardCells[] {
    const isHigher =
      accepted && (!this.#accepted || compareBallots(accepted.ballot, this.#accepted.ballot) > 0);
    if (isHigher) this.#accepted = accepted;
    return cells;
  }

  #onClaimed(votes: CastVotes): void {
    const { id, plan } = this.#of;
    this.propose(this.#accepted?.outcome ?? outcomeHeard(id, plan, votes));
  }

  #end(result: LeadResult): void {
    this.#onEnd(result, this.#highest);
  }
}
