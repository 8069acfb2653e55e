import { allVotes, castVote, type CastVotes } from '../replication/locks/cast-votes.ts';
import { type Outcome, type TransactionId } from '../replication/locks/plan.ts';
import { ViewGroups } from '../replication/replica-parts.ts';
import { compareBallots } from '../replication/views/view.ts';
import { activeCells } from './active-cells.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';
import type {
  TransactionAccept,
  TransactionAnswer,
  TransactionClaim,
} from './transaction-message.ts';

/** A transaction's outcome as known to this peer; `lost`: its record was damaged. */
type End = Outcome | 'lost' | null;

/**
 * Answers peers that want to end a transaction, for this peer's cells. The cells of the transaction's home are Paxos
 * acceptors; the value is the transaction's outcome. This state belongs to the cell: a new owner takes over what was
 * promised and accepted. (Lamport, "Paxos made simple", 2001.)
 *
 * Invariants: 1. only active cells answer; 2. a cell that is asked and has not voted votes no, for good; 3. promises
 * and acceptances are durable before they are sent.
 */
export class Acceptor {
  readonly #parts: TransactionParts;
  readonly #endOf: (id: TransactionId) => End;
  constructor(parts: TransactionParts, endOf: (id: TransactionId) => End) {
    this.#parts = parts;
    this.#endOf = endOf;
  }

  onClaim(claim: TransactionClaim, out: TransactionOut): TransactionAnswer | null {
    const { id, plan, ballot } = claim;
    const known = this.#known(id);
    if (known !== undefined) return known;
    const { replicas } = this.#parts;
    const newer = new ViewGroups();
    const active = plan.items.map(({ key, group }) =>
      activeCells(replicas, key, plan.groups[group], newer, out),
    );
    replicas.slots.flush(out);
    const before = replicas.locks.get(id);
    const isHome = (active[plan.home ?? 0] ?? null) !== null;
    if (isHome && before && compareBallots(ballot, before.promised) < 0) {
      return {
        type: 'transaction.claimOk',
        promised: before.promised ?? ballot,
        cells: [],
        accepted: null,
        newer: newer.toMessage(),
      };
    }
    const part = before ?? { votes: new Map() as CastVotes, accepted: null };
    const byEpoch = new Map<number, CastVotes>();
    const missed: CastVotes = new Map();
    active.forEach((cells, item) => {
      if (!cells) return;
      const { epoch } = cells.slot.view;
      const votes = byEpoch.get(epoch) ?? (new Map() as CastVotes);
      byEpoch.set(epoch, votes);
      const isOpen = epoch === plan.groups[plan.items[item]?.group ?? 0]?.epoch;
      for (const replica of cells.replicas) {
        const counter = part.votes.get(item)?.get(replica);
        castVote(votes, { item, replicas: [replica], counter: counter ?? null });
        // Cells of a later epoch do not vote on it any more.
        if (counter === undefined && isOpen) {
          castVote(missed, { item, replicas: [replica], counter: null });
        }
      }
    });
    if (isHome || missed.size > 0) {
      const kept = replicas.locks.open(id, plan, out.now);
      for (const vote of allVotes(missed)) castVote(kept.votes, vote);
      if (isHome) replicas.locks.promise(kept, ballot);
      if (missed.size > 0) replicas.locks.touch(kept);
    }
    return {
      type: 'transaction.claimOk',
      promised: ballot,
      cells: [...byEpoch].map(([epoch, votes]) => ({ epoch, votes: allVotes(votes) })),
      accepted: isHome ? part.accepted : null,
      newer: newer.toMessage(),
    };
  }

  onAccept({ id, plan, end }: TransactionAccept, out: TransactionOut): TransactionAnswer | null {
    const known = this.#known(id);
    if (known !== undefined) return known;
    const { replicas } = this.#parts;
    const newer = new ViewGroups();
    const home = plan.items[plan.home ?? 0];
    const cells = home && activeCells(replicas, home.key, plan.groups[home.group], newer, out);
    replicas.slots.flush(out);
    const answer = { type: 'transaction.acceptOk', newer: newer.toMessage() } as const;
    if (!cells) return { ...answer, promised: end.ballot, epoch: 0, replicas: [] };
    const part = replicas.locks.open(id, plan, out.now);
    if (compareBallots(end.ballot, part.promised) < 0) {
      return { ...answer, promised: part.promised, epoch: 0, replicas: [] };
    }
    replicas.locks.accept(part, end);
    const { epoch } = cells.slot.view;
    return { ...answer, promised: end.ballot, epoch, replicas: [...cells.replicas] };
  }

  /**
   * The answer that needs no cells. Null: the record is lost, so there is no answer. Undefined: the cells must answer.
   */
  #known(id: TransactionId): TransactionAnswer | null | undefined {
    if (this.#parts.ledger.isSettled(id)) return { type: 'transaction.settled' };
    const end = this.#endOf(id);
    if (end === 'lost') return null;
    return end ? { type: 'transaction.ended', outcome: end } : undefined;
  }
}
