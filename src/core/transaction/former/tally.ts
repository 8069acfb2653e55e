import type { PeerId } from '../../kernel/machine.ts';
import { castVote, type CastVotes } from '../../replication/locks/cast-votes.ts';
import {
  managersOf,
  versionOf,
  type Outcome,
  type Plan,
  type TransactionId,
  type Vote,
} from '../../replication/locks/plan.ts';
import { aborted, mostAgreed } from '../tally.ts';
import { commitOf } from '../../replication/content/version.ts';
import { placesOf } from './places.ts';

export function majorityOf(plan: Plan): number {
  return Math.floor(managersOf(plan).length / 2) + 1;
}

/**
 * The votes that the replicated managers report as accepted, all of one ballot.
 *
 * The transaction is decided when a majority of them has accepted votes that decide it, each by itself and not
 * necessarily the same ones: a later leader hears of such votes from at least one of them, and proposes them again, and
 * *no* for the rest. Each replica votes once, so all deciding sets of votes decide alike. So no manager has to accept,
 * keep and report more votes than are needed.
 */
export class VoteTally {
  readonly #id: TransactionId;
  readonly #plan: Plan;
  readonly #told = new Map<PeerId, CastVotes>();
  /** The places of the managers that have reported votes. */
  #placeCount = 0;

  constructor(id: TransactionId, plan: Plan) {
    this.#id = id;
    this.#plan = plan;
  }

  accept(manager: PeerId, votes: readonly Vote[]): void {
    let told = this.#told.get(manager);
    if (!told) {
      told = new Map();
      this.#told.set(manager, told);
      this.#placeCount += placesOf(this.#plan, manager).length;
    }
    for (const vote of votes) castVote(told, vote);
  }

  get outcome(): Outcome | null {
    if (this.#placeCount < majorityOf(this.#plan)) return null;
    const outcomes = this.#outcomes();
    for (const isCommitted of [true, false]) {
      const alike = outcomes.filter(outcome => outcome.isCommitted === isCommitted);
      if (alike.length >= majorityOf(this.#plan)) return alike[0] ?? null;
    }
    return null;
  }

  /** The outcome by each manager's accepted votes, once for each place that the manager has. */
  #outcomes(): Outcome[] {
    return [...this.#told].flatMap(([manager, votes]) => {
      const found = outcomeOf(this.#id, this.#plan, votes);
      return found ? placesOf(this.#plan, manager).map(() => found) : [];
    });
  }
}

/**
 * The outcome by these votes; null while they leave it open. It is committed when a majority of the replicas of every
 * item has voted yes, of a blind write with the same counter, and aborted when some item can get no such majority any
 * more.
 */
function outcomeOf(id: TransactionId, plan: Plan, cast: CastVotes): Outcome | null {
  const counters: number[] = [];
  let isOpen = false;
  for (const [number, item] of plan.items.entries()) {
    const degree = plan.groups[item.group]?.owners.length ?? 0;
    const majority = Math.floor(degree / 2) + 1;
    const votes = cast.get(number);
    const [counter, count] = mostAgreed(votes?.values() ?? [], item);
    if (count + degree - (votes?.size ?? 0) < majority) return aborted(plan);
    isOpen ||= count < majority;
    counters.push(counter);
  }
  if (isOpen) return null;
  const written = plan.items.flatMap(({ key, op }, number) =>
    op === 'read' ? [] : [{ key, counter: (counters[number] ?? 0) + 1 }],
  );
  const commit = commitOf(id.counter, written);
  return {
    isCommitted: true,
    items: plan.items.map((item, number) => ({
      key: item.key,
      version: item.op === 'read' ? null : versionOf(id, item, (counters[number] ?? 0) + 1, commit),
    })),
  };
}
