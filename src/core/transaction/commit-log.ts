import type { PeerId } from '../kernel/machine.ts';
import { managersOf, type Plan, type TransactionId } from '../replication/locks/plan.ts';
import type { CommitStep, CommitTrace } from './transaction-contract.ts';

/** Steps recorded per commit: long repetition must not grow the log without bound. */
const STEP_COUNT_MAX = 512;

/** The steps of one commit as its manager saw them, with times, for tracing. */
export class CommitLog {
  readonly #id: TransactionId;
  readonly #plan: Plan;
  readonly #beganMs: number;
  readonly #steps: CommitStep[] = [];

  constructor(id: TransactionId, plan: Plan, nowMs: number) {
    this.#id = id;
    this.#plan = plan;
    this.#beganMs = nowMs;
  }

  add(
    type: CommitStep['type'],
    peer: PeerId | null,
    nowMs: number,
    votes?: Pick<CommitStep, 'voters' | 'refusers'>,
  ): void {
    if (this.#steps.length >= STEP_COUNT_MAX) return;
    this.#steps.push({ type, atMs: nowMs - this.#beganMs, peer, ...votes });
  }

  trace(isCommitted: boolean, isSettled: boolean): CommitTrace {
    const { items, groups } = this.#plan;
    return {
      id: this.#id,
      manager: this.#id.manager,
      replicatedManagers: [...new Set(managersOf(this.#plan))],
      items: items.map(({ key, op, group }) => ({
        key,
        isRead: op === 'read',
        participants: [...new Set(groups[group]?.owners)],
      })),
      unitCount: this.#plan.units?.length ?? 1,
      outcome: isCommitted ? 'committed' : 'aborted',
      isSettled,
      steps: [...this.#steps],
    };
  }
}
