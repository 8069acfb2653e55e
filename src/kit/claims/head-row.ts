import { asService, asUpkeep } from '../transactions.ts';
import {
  TabringError,
  type Commit,
  type KeyVersion,
  type PeerId,
  type Tabring,
  type Transaction,
  type TransactionOptions,
  type Value,
} from '../../index.ts';
import { randomName, takenBy, type Claim } from './claim.ts';
import { hasLeft, isTransient, mayTakeEffect } from '../errors.ts';
import { backoffMs, sleep } from '../waiting.ts';

/** A head as it was read or committed. With `version`, the next commit need not read it. */
export interface Known<Head> {
  readonly head: Head;
  readonly version: KeyVersion | undefined;
}

/** What one attempt of a stamped commit has produced. Its stamp is set by `commit`. */
export interface Draft<Head, Result> {
  readonly head: Head;
  readonly result: Result;
}

/** The outcome of a stamped commit, with the head that is stored now. */
export type Stamped<Head, Result> = Known<Head> &
  (
    | { readonly isCommitted: true; readonly result: Result }
    /** The head has another stamp. If `mayHaveCommitted`, the commit may have come before it. */
    | { readonly isCommitted: false; readonly mayHaveCommitted: boolean }
  );

/** Where a head is stored, and how it is validated. */
export interface HeadPlace<Head> {
  readonly partition: string;
  readonly sortKey: string;
  /** Validates the stored value, which is undefined if there is no row. May throw. */
  parse(value: Value | undefined): Head;
}

type Work<Head, Result> = (tx: Transaction) => Draft<Head, Result> | Promise<Draft<Head, Result>>;

/**
 * The row that holds the claim of a partition.
 *
 * 1. Every commit checks the stamp that its holder knows, and writes a new one. So a deposed
 *    holder commits nothing, whatever it believes.
 * 2. Of several tabs that take over from one epoch, at most one succeeds.
 * 3. A commit whose outcome is unknown is repeated until the stamp has changed. A read that finds
 *    the old stamp settles nothing, because the commit may still be under way.
 */
export class HeadRow<Head extends Claim> {
  readonly #ring: Tabring;
  readonly #place: HeadPlace<Head>;

  constructor(ring: Tabring, place: HeadPlace<Head>) {
    this.#ring = ring;
    this.#place = place;
  }

  /** A linearizable read. */
  async read(options: TransactionOptions = {}): Promise<Known<Head>> {
    const { partition, sortKey, parse } = this.#place;
    const { value, version } = await this.#ring.partition(partition).getVersioned(sortKey, options);
    return { head: parse(value), version };
  }

  /** Reads the head within a transaction. */
  async get(tx: Transaction): Promise<Head> {
    const { partition, sortKey, parse } = this.#place;
    return parse(await tx.partition(partition).get(sortKey));
  }

  /** Writes the head with a new stamp, and returns what was written. */
  put(tx: Transaction, head: Head): Head {
    const stamped = { ...head, stamp: randomName(this.#ring.environment) };
    tx.partition(this.#place.partition).put(this.#place.sortKey, stamped);
    return stamped;
  }

  /**
   * Makes this tab the holder if the epoch is still `seenEpoch`. Resolves to the head that is stored
   * afterwards: a tab that lost finds the winner there. `change` may alter other fields, or refuse
   * with null. Rejects as a transaction does; it is safe to call again.
   */
  async takeOver(
    seenEpoch: number,
    options: TransactionOptions & { readonly change?: (taken: Head) => Head | null } = {},
  ): Promise<Known<Head>> {
    const { change = taken => taken, ...rest } = options;
    const me: PeerId = this.#ring.id;
    const commit = await asUpkeep(this.#ring).commit(async tx => {
      const head = await this.get(tx);
      const taken = head.epoch === seenEpoch ? change(takenBy(head, me)) : null;
      return taken ? this.put(tx, taken) : head;
    }, rest);
    return { head: commit.result, version: this.#versionIn(commit) };
  }

  /**
   * Commits `work` and the head that it returns, if the stored head still has the known stamp.
   * `work` may run several times; the result is that of the run that was committed.
   *
   * A rejection means that nothing was written, except for `outcome-unknown`. That happens only if
   * `signal` fires or the tab leaves. `timeoutMs` applies to each try.
   */
  async commit<Result>(
    known: Known<Head>,
    work: Work<Head, Result>,
    options: TransactionOptions = {},
  ): Promise<Stamped<Head, Result>> {
    const drafts = new Map<string, Result>();
    let isUnsure = false;
    let isFencing = false;
    for (let tries = 0; ; tries++) {
      const version = tries === 0 ? known.version : undefined;
      const draftCount = drafts.size;
      try {
        const found = await this.#try(
          { ...known, version },
          isFencing ? null : work,
          drafts,
          options,
        );
        if (drafts.has(found.head.stamp)) {
          return { ...found, isCommitted: true, result: drafts.get(found.head.stamp) as Result };
        }
        return { ...found, isCommitted: false, mayHaveCommitted: isUnsure };
      } catch (error) {
        isUnsure ||= drafts.size > draftCount && mayTakeEffect(error);
        if (!isUnsure) {
          // An outdated version is reported as a conflict. The next try reads the stamp.
          if (version && error instanceof TabringError && error.code === 'conflict') continue;
          throw error;
        }
        if (options.signal?.aborted || hasLeft(error)) {
          const text = 'the commit was interrupted, and may still take effect';
          throw new TabringError('outcome-unknown', text, { cause: error });
        }
        // The work cannot be repeated. A new stamp alone keeps the earlier try from committing.
        if (!isTransient(error) && isFencing) throw error;
        isFencing ||= !isTransient(error);
        const { environment } = this.#ring;
        await sleep(environment, backoffMs(environment, tries), options.signal);
      }
    }
  }

  /** One transaction. Resolves to the head that is stored after it. */
  async #try<Result>(
    known: Known<Head>,
    work: Work<Head, Result> | null,
    drafts: Map<string, Result>,
    options: TransactionOptions,
  ): Promise<Known<Head>> {
    const commit = await asService(this.#ring).commit(async tx => {
      if (known.version) {
        tx.partition(this.#place.partition).assume(this.#place.sortKey, known.version);
      } else {
        const found = await this.get(tx);
        if (found.stamp !== known.head.stamp) return found;
      }
      if (!work) return this.put(tx, known.head);
      const { head, result } = await work(tx);
      const stamped = this.put(tx, head);
      drafts.set(stamped.stamp, result);
      return stamped;
    }, options);
    return { head: commit.result, version: this.#versionIn(commit) };
  }

  #versionIn(commit: Commit<unknown>): KeyVersion | undefined {
    return commit.versionOf(this.#place.partition, this.#place.sortKey);
  }
}
