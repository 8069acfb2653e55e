import { codeOf } from '../../../../kit/errors.ts';
import { remoteOf } from '../remote.ts';
import { Companion, type Copy } from './copy/copy.ts';
import { lostRowsOf } from './copy/lost-rows.ts';
import { isTransient } from './disk/failures.ts';
import { companionsOf } from './disk/joins.ts';
import type { Round, SenderPorts } from './outbox/sender.ts';

interface OpenerPorts extends SenderPorts {
  readonly onError: (error: unknown) => void;
  /** Whether this round is the first to reach the ring after an outage. */
  isAfterOutage(): boolean;
  /** Asks for a round that takes reported changes. */
  onReport(): void;
}

/**
 * The step of a round that decides which copies it reads, and opens their collections in the ring.
 *
 * Usually these are the tables of the collections that the page has opened, and their companions. A collection that the
 * ring refuses is left out, and gets a `failure`, so that it does not hold back the others. Each round tries it again.
 */
export class CopyOpener {
  readonly #ports: OpenerPorts;
  /** The lineage with which each copy was compared last, in case that a restore has founded it. */
  readonly #compared = new WeakMap<Copy, string>();

  constructor(ports: OpenerPorts) {
    this.#ports = ports;
  }

  /** Returns the copies that can be read. Rejects if the ring does not answer. */
  async openAll(round: Round): Promise<readonly Copy[]> {
    const { catalog, mirror } = this.#ports;
    // A collection that was opened after the round began is read from disk now. It would otherwise need a second exchange.
    if ([...catalog.tables.values()].some(({ revision }) => revision < 0)) await mirror.catchUp();
    await this.#updateCompanions();

    // A companion only keeps an existing copy up to date. It downloads none.
    const loaded = catalog.copies.filter(copy =>
      copy instanceof Companion ? copy.hasCopy : copy.revision >= 0,
    );
    await Promise.all(loaded.map(copy => this.#open(copy, round)));
    return loaded.filter(({ failure }) => failure === null);
  }

  async #open(copy: Copy, round: Round): Promise<void> {
    const isMoved = isOfOtherLineage(copy, round.meta.lineage);
    if (isMoved) await this.#reportLostRows(copy, round);

    try {
      // After a merge, this first moves the rows to their place.
      await copy.ring.open(isMoved);
      // Usually a round reads only the rows that observers have reported. But those know nothing of another lineage, and
      // report what they have missed in an outage only some time after it. So all rows are compared then.
      if (isMoved || this.#ports.isAfterOutage()) copy.ring.suspect();
      this.#setFailure(copy, null);
    } catch (error) {
      // A passing error of an open collection fails the round, which is then repeated. So does an error without a code,
      // which is no refusal. A round can do without a companion.
      const isPassing = isTransient(error) && !(copy instanceof Companion);
      if (isPassing || codeOf(error) === undefined) throw error;

      this.#setFailure(copy, error);
      if (endsCopy(error)) await this.#ports.mirror.drop(copy);
    }
  }

  /**
   * Tells a client's page, once for each lineage, which rows a restore has taken away. A peer hears of a restore by
   * `lineagechange`, and its former store is set aside. A client has only this copy, which the round is about to replace.
   */
  async #reportLostRows(copy: Copy, { meta, signal }: Round): Promise<void> {
    const { store, onError } = this.#ports;
    if (this.#compared.get(copy) === meta.lineage) return;

    const isRestored = await remoteOf(store)?.isRetired(copy.lineage as string, signal);
    const report = isRestored ? await lostRowsOf(copy) : null;
    this.#compared.set(copy, meta.lineage);
    if (report) onError(report);
  }

  /**
   * Keeps a companion for each closed copy that a live function has joined to an open one. They change only here, between
   * two readings, because a reading fails if one of its copies is stopped.
   */
  async #updateCompanions(): Promise<void> {
    const { catalog, mirror, environment } = this.#ports;
    const { tables, companions } = catalog;
    const names = companionsOf(mirror.joins, [...tables.keys()], environment.wallMs());

    for (const [name, { ring }] of companions) {
      if (names.includes(name)) continue;
      ring.stop();
      companions.delete(name);
    }

    // A companion has no declaration, so it reaches the ring through any open collection.
    const [open] = tables.values();
    const added = names.filter(name => !companions.has(name));
    if (!open || added.length === 0) return;
    for (const name of added) {
      companions.set(name, new Companion(name, open.context, () => this.#ports.onReport()));
    }
    await mirror.catchUp(); // Reads their rows from disk.
  }

  /** Each round gets a new error object, so views are told only if its code has changed. */
  #setFailure(copy: Copy, failure: unknown): void {
    const hasChanged = codeOf(failure) !== codeOf(copy.failure);
    copy.failure = failure;
    if (hasChanged) void this.#ports.mirror.publish();
  }
}

/** Whether the copy has rows on disk that were read in another lineage. */
export function isOfOtherLineage(copy: Copy, lineage: string): boolean {
  return copy.lineage !== null && copy.lineage !== lineage;
}

/** Whether a gateway refuses the copy of a table, so that the rows must not stay. */
export function endsCopy(error: unknown): boolean {
  return codeOf(error) === 'denied' || codeOf(error) === 'too-large';
}
