import { conflictPauseMs } from '../../core/kernel/conflict-pause.ts';
import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import { pause } from '../../runtime/wait.ts';
import type { CallOptions } from '../options.ts';
import { keyOfRead, readOf, unconfirmed, type KnownRead, type KnownReads } from './known-reads.ts';
import { chainKeyOf, Chains, type Finish } from './transaction-chain.ts';
import type { Reading, Result, TransactionCall, TransactionRun } from './transaction-run.ts';
import { endTurn, takeTurn, type Changes } from './transaction-turns.ts';

/** From this many conflicts on, the cause may be no rival but an outdated copy or a pause of the owners. */
const CAREFUL_COUNT = 3;

/** With more reads, a round trip for each new one could outlast the timeout. */
const MANY_READS = 64;

/** How a run begins. `finish` replaces the run's own commit. */
export type Start = Reading & { readonly finish?: Finish };

export type Failure = {
  readonly run: TransactionRun;
  readonly result: Result<unknown>;
  /** The time of the function, and that of the whole attempt. */
  readonly workMs: number;
  readonly tookMs: number;
};

type Wait = {
  readonly failure: Failure;
  readonly items: readonly CommitItem[];
  readonly changes: Promise<Changes>;
};

/**
 * Prepares the runs of a transaction after its conflicts. It takes a turn on all that the failed run has used. The grant
 * says what has changed, so the next run mostly reads nothing, and a turn takes two round trips.
 */
export class Retries {
  readonly #call: TransactionCall;
  readonly #options: CallOptions;
  #mayChain: boolean;
  /** The wait for the turn, which goes on while the transaction runs in the chain of another one. */
  #wait: Wait | null = null;
  #hasAsked = false;

  constructor(call: TransactionCall, options: CallOptions, mayChain: boolean) {
    this.#call = call;
    this.#options = options;
    this.#mayChain = mayChain;
  }

  /** Resolves when the next run can begin. `isLast`: it must not be wasted on an outdated copy. */
  async next(latest: Failure, isLast: boolean): Promise<Start> {
    const { environment } = this.#call.ports;
    const conflictCount = latest.run.attempt.conflictCount + 1;
    const { failure, items, changes: waiting } = (this.#wait ??= this.#begin(latest));
    // One read from a majority cannot conflict, so it needs no turn.
    if (!this.#hasAsked) {
      this.#wait = null;
      return { mayReadOwn: false };
    }
    const chains = Chains.of(this.#call.ports);
    const key = this.#mayChain ? chainKeyOf(items, failure.workMs) : null;
    if (key !== null) {
      const seat = await chains.wait(key, {
        call: this.#call,
        until: waiting,
        onUnfit: () => (this.#mayChain = false),
      });
      if (seat) return seat;
    }
    const changes = await waiting;
    this.#wait = null;
    const isCareful = !changes || conflictCount >= CAREFUL_COUNT;
    if (isCareful) {
      const pauseMs = conflictPauseMs({ attempt: conflictCount - 1, tookMs: failure.tookMs });
      await pause(environment, environment.random() * pauseMs, this.#options.signal);
    }
    const isExact = isCareful || isLast;
    const presences = isExact ? items.filter(({ isPresence }) => isPresence) : [];
    const doubted = new Set(presences.map(one => one.key));
    const { known } = failure.run;
    return {
      mayReadOwn: !isExact || (known?.reads.size ?? 0) > MANY_READS,
      known: known && (await this.#refresh(known, changes, doubted)),
      ...(key !== null && changes && { finish: chains.lead(key, this.#call) }),
    };
  }

  /** Gives up the turn, or the place in the line. */
  end(): void {
    if (this.#hasAsked) endTurn(this.#call);
  }

  #begin(failure: Failure): Wait {
    const { run, result, tookMs } = failure;
    const items = run.itemsOf(result);
    const isOneRead = items.length === 1 && items[0]?.value === undefined;
    this.#hasAsked ||= !isOneRead || run.attempt.conflictCount > 0;
    const changes = this.#hasAsked
      ? takeTurn(this.#call, { items, tookMs }, this.#options)
      : Promise.resolve(null);
    changes.catch(() => {}); // A chain may end the transaction first.
    return { failure, items, changes };
  }

  /** The failed run's reads as they are now. Those that the grant does not tell are read together from a majority. */
  async #refresh(
    known: KnownReads,
    changes: Changes,
    doubted: ReadonlySet<string>,
  ): Promise<KnownReads | undefined> {
    const { ports, patience } = this.#call;
    const reads = new Map<string, KnownRead>();
    let isSameLineage = true;
    const guard = (lineage: string): boolean => (isSameLineage &&= lineage === known.lineage);
    const refreshes = [...known.reads].map(async ([name, read]): Promise<void> => {
      const change = changes?.get(keyOfRead(read));
      if (change?.version) return void reads.set(name, readOf(change));
      const isSame = changes && !change && !doubted.has(keyOfRead(read));
      if (isSame) return void reads.set(name, unconfirmed(read));
      const result = await ports.callWithin(read.op, patience, 'repeatable', guard);
      // After a refusal the function meets it itself, if it reads this again.
      if (result.type === 'value' || result.type === 'rows') reads.set(name, { ...read, result });
    });
    await Promise.all(refreshes);
    return isSameLineage ? { ...known, reads } : undefined;
  }
}
