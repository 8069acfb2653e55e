import { textOf, type Outcome, type TransactionId } from '../../replication/locks/plan.ts';
import type { Version } from '../../replication/content/version.ts';
import type { CommitResult } from '../../transaction/transaction-contract.ts';
import type { Mail } from './commit-orders-peer.ts';

/**
 * The ends of transactions, by all evidence on which peers may rely: an answer to a caller, a message of a peer that
 * has decided it, or the acceptance by a majority of the home's cells in one epoch.
 */
export class CommitEnds {
  readonly #majority: number;
  /** Whether at most one of the transactions can commit. */
  readonly #areRivals: boolean;
  /** By transaction: its end, and the first peer that reported it. */
  readonly #ends = new Map<string, { readonly end: string; readonly by: string }>();
  /** By transaction, ballot, epoch and value: the cells that have accepted it. */
  readonly #accepted = new Map<string, Set<number>>();
  violation: string | null = null;

  constructor(majority: number, areRivals: boolean) {
    this.#majority = majority;
    this.#areRivals = areRivals;
  }

  get committedCount(): number {
    return [...this.#ends.values()].filter(({ end }) => end !== ABORTED).length;
  }

  onResult(of: string, result: CommitResult): void {
    if (result.type === 'conflict') this.#note(of, ABORTED, 'its caller');
    else if (result.type === 'committed') {
      this.#note(of, committed(result.versions), 'its caller');
    }
  }

  onMail({ from, payload, asked }: Mail): void {
    if (payload.type === 'transaction.decide') {
      this.#noteOutcome(payload.id, payload.outcome, `${from}, who tells others,`);
    }
    if (asked === null || !('id' in asked)) return;
    if (payload.type === 'transaction.ended' || payload.type === 'transaction.resolveOk') {
      if (payload.outcome) this.#noteOutcome(asked.id, payload.outcome, `${from}, who was asked,`);
    }
    if (payload.type !== 'transaction.acceptOk' || asked.type !== 'transaction.accept') return;
    if (payload.replicas.length === 0) return;
    const { id, end } = asked;
    const name = `${textOf(id)} ${JSON.stringify(end)} ${payload.epoch}`;
    const cells = this.#accepted.get(name) ?? new Set();
    this.#accepted.set(name, cells);
    for (const replica of payload.replicas) cells.add(replica);
    if (cells.size >= this.#majority) this.#noteOutcome(id, end.outcome, 'most cells of its home');
  }

  #noteOutcome(id: TransactionId, { isCommitted, items }: Outcome, by: string): void {
    const end = isCommitted ? committed(items.map(({ version }) => version)) : ABORTED;
    this.#note(textOf(id), end, by);
  }

  #note(of: string, end: string, by: string): void {
    const known = this.#ends.get(of);
    if (known && known.end !== end) {
      this.violation ??= `${of} is ${end} to ${by} and ${known.end} to ${known.by}`;
    }
    if (known) return;
    this.#ends.set(of, { end, by });
    if (this.#areRivals && this.committedCount > 1) {
      this.violation ??= `of two that wrote the same, both are committed: ${[...this.#ends.keys()].join(' and ')}`;
    }
  }
}

const ABORTED = 'aborted';

function committed(versions: readonly (Version | null)[]): string {
  const texts = versions.map(version => version && `${version.counter} of ${version.writer}`);
  return `committed with ${texts.join(', ')}`;
}
