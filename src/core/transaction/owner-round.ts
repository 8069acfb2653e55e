import type { PeerId } from '../kernel/machine.ts';
import type { CastVotes } from '../replication/locks/cast-votes.ts';
import { isLarge, type Plan, type Vote } from '../replication/locks/plan.ts';
import { adoptViews } from '../replication/replica-parts.ts';
import { replicasOf, type View } from '../replication/views/view.ts';
import { extraMsOf } from './large-plans.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';
import type {
  TransactionAccept,
  TransactionClaim,
  TransactionRouted,
} from './transaction-message.ts';

/** Cells of one epoch that have answered. Only answers about votes need real counters. */
export type HeardCells = { readonly epoch: number; readonly votes: readonly Vote[] };

export type RoundPorts = {
  /** Returns the cells that have done what was asked; null ends the round. */
  onAnswer(answer: TransactionRouted): readonly HeardCells[] | null;
  /** `votes`: of a majority of each item's cells; null if no majority answered. */
  onEnd(votes: CastVotes | null): void;
};

/**
 * Asks the current owners of some items until a majority of each item's cells has answered, all in one epoch: cells of
 * different epochs may be copies of each other. Owners that are discovered meanwhile are asked, too.
 */
export class OwnerRound {
  readonly #parts: TransactionParts;
  readonly #of: { readonly plan: Plan; readonly items: readonly number[] };
  readonly #message: TransactionClaim | TransactionAccept;
  readonly #ports: RoundPorts;
  readonly #out: TransactionOut;
  /** By item and epoch, the answers of its cells. */
  readonly #heard = new Map<number, Map<number, Map<number, number | null>>>();
  /** Owners that were asked, with the item and the epoch. */
  readonly #asked = new Set<string>();
  #openCount = 0;
  #hasLooked = false;
  #isOver = false;

  constructor(
    parts: TransactionParts,
    of: { readonly plan: Plan; readonly items: readonly number[] },
    message: TransactionClaim | TransactionAccept,
    ports: RoundPorts,
    out: TransactionOut,
  ) {
    this.#parts = parts;
    this.#of = of;
    this.#message = message;
    this.#ports = ports;
    this.#out = out;
  }

  start(): void {
    this.#goOn();
  }

  /** Asks owners that were not asked yet. When all have answered or timed out, looks once for newer owners. */
  #goOn(): void {
    this.#ask();
    if (this.#openCount > 0) return;
    if (this.#hasLooked) return this.#end(null);
    this.#hasLooked = true;
    const { finder, replicas, config } = this.#parts;
    const missing = this.#of.items.filter(item => !this.#majorityOn(item));
    const keys = missing.map(item => this.#of.plan.items[item]?.key ?? '');
    const slots = new Set(keys.map(key => replicas.placement.slotOf(key)));

    // A round without a majority proves nothing, and is repeated. So it may leave out the look-ups of paused slots.
    const looked = [...slots].filter(slot => !replicas.backoff.isPaused(slot));
    if (looked.length === 0) return this.#end(null);

    this.#openCount = looked.length;
    for (const slot of looked) {
      const untilMs = this.#out.now + config.requestTimeoutMs;
      finder.find(slot, replicas.slots.view(slot), untilMs, this.#out, () => {
        this.#openCount -= 1;
        if (!this.#isOver) this.#goOn();
      });
    }
  }

  #ask(): void {
    const { placement, backoff } = this.#parts.replicas;
    const toAsk = new Map<PeerId, number>();
    for (const item of this.#of.items) {
      const view = this.#viewOf(item);
      if (!view || this.#majorityOn(item)) continue;
      const slot = placement.slotOf(this.#of.plan.items[item]?.key ?? '');
      view.owners.forEach((owner, replica) => {
        const name = `${view.epoch} ${item} ${owner}`;
        if (this.#asked.has(name)) return;
        if (backoff.isPaused(slot) && backoff.isAbsent(owner)) return;
        this.#asked.add(name);
        toAsk.set(owner, placement.cell(slot, replica));
      });
    }
    this.#openCount += toAsk.size;
    for (const [owner, near] of toAsk) {
      const { post, config } = this.#parts;
      const { plan } = this.#of;
      if (isLarge(plan)) post.link(owner);
      post.ask(owner, near, this.#message, config.requestTimeoutMs + extraMsOf(plan), answer => {
        this.#openCount -= 1;
        if (this.#isOver) return;
        if (answer) this.#onAnswer(owner, answer);
        if (!this.#isOver) this.#goOn();
      });
    }
  }

  #onAnswer(owner: PeerId, answer: TransactionRouted): void {
    const newer = 'newer' in answer ? answer.newer : [];
    if (newer.length > 0) adoptViews(this.#parts.replicas, newer, this.#out);
    const cells = this.#ports.onAnswer(answer);
    if (cells === null) {
      this.#isOver = true;
      return;
    }
    for (const { epoch, votes } of cells) {
      for (const { item, replicas, counter } of votes) {
        const own = this.#replicasOf(item, epoch, owner);
        const ofItem = this.#heard.get(item) ?? new Map<number, Map<number, number | null>>();
        this.#heard.set(item, ofItem);
        const ofEpoch = ofItem.get(epoch) ?? new Map<number, number | null>();
        ofItem.set(epoch, ofEpoch);
        for (const replica of replicas) if (own.includes(replica)) ofEpoch.set(replica, counter);
      }
    }
    const votes: CastVotes = new Map();
    for (const item of this.#of.items) {
      const ofItem = this.#majorityOn(item);
      if (!ofItem) return;
      votes.set(item, ofItem);
    }
    this.#end(votes);
  }

  /** Only the owner speaks for a cell. Answers of an epoch whose view is not known here do not count. */
  #replicasOf(item: number, epoch: number, owner: PeerId): readonly number[] {
    const planned = this.#of.plan.groups[this.#of.plan.items[item]?.group ?? 0];
    const view = [this.#viewOf(item), planned].find(one => one?.epoch === epoch);
    return view ? replicasOf(view, owner) : [];
  }

  #majorityOn(item: number): Map<number, number | null> | null {
    for (const votes of this.#heard.get(item)?.values() ?? []) {
      if (votes.size >= this.#parts.replicas.placement.majority) return votes;
    }
    return null;
  }

  #viewOf(item: number): View | undefined {
    const { slots, placement } = this.#parts.replicas;
    const planned = this.#of.plan.items[item];
    if (!planned) return undefined;
    return slots.view(placement.slotOf(planned.key)) ?? this.#of.plan.groups[planned.group];
  }

  #end(votes: CastVotes | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#ports.onEnd(votes);
  }
}
