import { isTransient } from '../../../kit/errors.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService } from '../../../kit/transactions.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { CallOptions, Tabring } from '../../../index.ts';
import type { IdArchive, TimedId } from '../id-archive.ts';
import { ID_COUNT_MAX, ID_LIFETIME_MS, SESSION_COUNT_MAX, SESSION_IDLE_MS } from '../limits.ts';
import { timeOf, type Mirror } from '../mirror.ts';
import { parseSegmentKey, UNLISTED_KEY } from '../rows.ts';
import { Wakeup } from '../support/wakeup.ts';

/** Of one commit. Each row may rewrite a bucket of the archive, which has up to 16 KiB. */
const ROW_COUNT_MAX = 64;
/** Commits of one round. They run at the same time, so that they keep up with the senders. */
const COMMIT_COUNT_MAX = 16;
const INTERVAL_MS = 60_000;
/** Rows above a limit are removed once there are this many, so that they share a commit. */
const SURPLUS_COUNT = 100;

type Row = readonly [sortKey: string, atMs: number];

export interface JanitorPorts {
  readonly ring: Tabring;
  readonly partition: string;
  readonly mirror: Mirror;
  readonly archive: IdArchive;
  waitingIds(): ReadonlySet<string>;
}

/**
 * Removes the ids and the senders' rows of a lane that are too old or too many. A recent id that is one too many moves
 * to the archive. The id of a waiting message is never too old. If it loses its row, the flag `unlisted` tells senders
 * to search the messages themselves.
 */
export class Janitor {
  readonly #ports: JanitorPorts;
  readonly #wakeup = new Wakeup();
  /** The latest time that this tab knows to be in the archive. */
  #archivedMs = -Infinity;

  constructor(ports: JanitorPorts) {
    this.#ports = ports;
  }

  /** The mirror has changed. */
  onChange(): void {
    if (this.#surplusCount >= SURPLUS_COUNT) this.#wakeup.notify();
  }

  async run(options: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { ring } = this.#ports;
    onAbort(options.signal, () => this.#wakeup.notify());
    while (!options.signal.aborted) {
      await sharedTime(ring).ready();
      if (options.signal.aborted) return;
      let hasMore = false;
      try {
        hasMore = await this.#clean(options);
      } catch (error) {
        if (!isTransient(error)) throw error; // Otherwise the next round tries again.
        hasMore = this.#surplusCount >= SURPLUS_COUNT;
      }
      const delayMs = hasMore ? 100 : INTERVAL_MS;
      if (!options.signal.aborted) await this.#wakeup.waitAtMost(ring.environment, delayMs);
    }
  }

  get #surplusCount(): number {
    const { ids, sessions } = this.#ports.mirror;
    return Math.max(ids.size - ID_COUNT_MAX, sessions.size - SESSION_COUNT_MAX);
  }

  /** One round. Resolves to whether it has left rows for the next. */
  async #clean(options: CallOptions): Promise<boolean> {
    const { ring, mirror, archive } = this.#ports;
    const oldMs = sharedTime(ring).cutoff(ID_LIFETIME_MS);
    const waiting = new Set([...this.#ports.waitingIds()].map(id => `id/${id}`));
    const obsolete = this.#findObsolete(waiting, oldMs);
    const rows = obsolete.slice(0, ROW_COUNT_MAX * COMMIT_COUNT_MAX);
    const hasUnlisted =
      rows.some(([sortKey]) => waiting.has(sortKey)) ||
      [...waiting].some(sortKey => !mirror.ids.has(sortKey));
    if (rows.length > 0 || hasUnlisted !== mirror.hasUnlisted) {
      const remove = (part: readonly Row[]): Promise<void> =>
        this.#remove(part, { hasUnlisted, oldMs }, options);
      // The first commit sets the flags, on which the others would conflict.
      const [first = [], ...others] = this.#split(rows);
      await remove(first);
      await Promise.all(others.map(remove));
    }
    if (mirror.hasArchive && this.#archivedMs <= oldMs) {
      this.#archivedMs = (await archive.sweep(oldMs, options)) ?? -Infinity;
    }
    return obsolete.length > rows.length;
  }

  /** Ids of one bucket go into one commit, as a rule, so that the commits do not conflict. */
  #split(rows: readonly Row[]): Row[][] {
    const bucketOf = (row: Row): string => this.#ports.archive.placeOf(idOf(row)).sortKey;
    const sorted = rows
      .map(row => ({ row, bucket: bucketOf(row) }))
      .sort((a, b) => (a.bucket < b.bucket ? -1 : Number(a.bucket > b.bucket)))
      .map(({ row }) => row);
    const length = Math.ceil(sorted.length / ROW_COUNT_MAX);
    return Array.from({ length }, (_, i) =>
      sorted.slice(i * ROW_COUNT_MAX, (i + 1) * ROW_COUNT_MAX),
    );
  }

  #findObsolete(waiting: ReadonlySet<string>, idsOldMs: number): Row[] {
    const { ids, sessions, messageRows } = this.#ports.mirror;
    const time = sharedTime(this.#ports.ring);
    const oldest = (rows: Iterable<Row>, surplus: number, oldMs: number): Row[] =>
      [...rows]
        .sort((a, b) => a[1] - b[1])
        .filter(([sortKey, atMs], i) => i < surplus || (atMs <= oldMs && !waiting.has(sortKey)));
    // A sender that lost its row continues under a new name, and would overtake its own segments.
    const active = new Set([...messageRows.keys()].map(key => parseSegmentKey(key)?.session));
    const idle = [...sessions].filter(([sortKey]) => !active.has(sortKey.slice('p/'.length)));
    return [
      ...oldest(ids, ids.size - ID_COUNT_MAX, idsOldMs),
      ...oldest(idle, idle.length - SESSION_COUNT_MAX, time.cutoff(SESSION_IDLE_MS)),
    ];
  }

  /** Removes only the rows that have not been written again. Recent ids move to the archive. */
  async #remove(
    obsolete: readonly Row[],
    { hasUnlisted, oldMs }: { readonly hasUnlisted: boolean; readonly oldMs: number },
    options: CallOptions,
  ): Promise<void> {
    const { ring, partition, archive } = this.#ports;
    const time = sharedTime(ring);
    // A time that a wrong clock has put far ahead would keep the archive for that long.
    const latestMs = time.isConfirmed ? Math.round(time.now()) + INTERVAL_MS : Infinity;
    const recent = obsolete
      .filter(([sortKey, atMs]) => sortKey.startsWith('id/') && atMs > oldMs)
      .map((row): TimedId => [idOf(row), Math.min(row[1], latestMs)]);
    this.#archivedMs = Math.max(this.#archivedMs, ...recent.map(([, atMs]) => atMs));
    await asService(ring).transaction(async tx => {
      const rows = tx.partition(partition);
      const sortKeys = [UNLISTED_KEY, ...obsolete.map(([sortKey]) => sortKey)];
      const [flag, ...values] = await Promise.all(sortKeys.map(sortKey => rows.get(sortKey)));
      if (hasUnlisted && !flag) rows.put(UNLISTED_KEY, true);
      if (!hasUnlisted && flag) rows.delete(UNLISTED_KEY);
      const removed = obsolete.filter(
        ([, atMs], i) => values[i] !== undefined && timeOf(values[i]) === atMs,
      );
      for (const [sortKey] of removed) rows.delete(sortKey);
      const ids = new Set(removed.map(idOf));
      const moved = recent.filter(([id]) => ids.has(id));
      if (moved.length > 0) await archive.add(tx, moved, oldMs);
    }, options);
  }
}

function idOf([sortKey]: Row): string {
  return sortKey.slice('id/'.length);
}
