import { isTransient } from '../../../kit/errors.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService } from '../../../kit/transactions.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { CallOptions, Tabring } from '../../../index.ts';
import { ID_COUNT_MAX, ID_LIFETIME_MS, SESSION_COUNT_MAX, SESSION_IDLE_MS } from '../limits.ts';
import { timeOf, type Mirror } from '../mirror.ts';
import { parseSegmentKey, UNLISTED_KEY } from '../rows.ts';
import { Wakeup } from '../support/wakeup.ts';

const ROW_COUNT_MAX = 250;
const INTERVAL_MS = 60_000;
/** Rows above a limit are removed once there are this many, so that they share a commit. */
const SURPLUS_COUNT = 100;

type Row = readonly [sortKey: string, atMs: number];

export interface JanitorPorts {
  readonly ring: Tabring;
  readonly partition: string;
  readonly mirror: Mirror;
  waitingIds(): ReadonlySet<string>;
}

/**
 * Removes the ids and the senders' rows of a lane that are too old or too many. The id of a waiting message is never
 * too old. If it is one too many, the flag `unlisted` tells senders to search the messages themselves.
 */
export class Janitor {
  readonly #ports: JanitorPorts;
  readonly #wakeup = new Wakeup();

  constructor(ports: JanitorPorts) {
    this.#ports = ports;
  }

  /** The mirror has changed. */
  onChange(): void {
    const { ids, sessions } = this.#ports.mirror;
    const surplus = Math.max(ids.size - ID_COUNT_MAX, sessions.size - SESSION_COUNT_MAX);
    if (surplus >= SURPLUS_COUNT) this.#wakeup.notify();
  }

  async run(options: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { ring, mirror } = this.#ports;
    onAbort(options.signal, () => this.#wakeup.notify());
    while (!options.signal.aborted) {
      await sharedTime(ring).ready();
      if (options.signal.aborted) return;
      const waiting = new Set([...this.#ports.waitingIds()].map(id => `id/${id}`));
      const rows = this.#findObsolete(waiting).slice(0, ROW_COUNT_MAX);
      const hasUnlisted =
        rows.some(([sortKey]) => waiting.has(sortKey)) ||
        [...waiting].some(sortKey => !mirror.ids.has(sortKey));
      try {
        const hasWork = rows.length > 0 || hasUnlisted !== mirror.hasUnlisted;
        if (hasWork) await this.#remove(rows, hasUnlisted, options);
      } catch (error) {
        if (!isTransient(error)) throw error; // Otherwise the next round tries again.
      }
      const delayMs = rows.length === ROW_COUNT_MAX ? 100 : INTERVAL_MS;
      if (!options.signal.aborted) await this.#wakeup.waitAtMost(ring.environment, delayMs);
    }
  }

  #findObsolete(waiting: ReadonlySet<string>): Row[] {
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
      ...oldest(ids, ids.size - ID_COUNT_MAX, time.cutoff(ID_LIFETIME_MS)),
      ...oldest(idle, idle.length - SESSION_COUNT_MAX, time.cutoff(SESSION_IDLE_MS)),
    ];
  }

  /** Removes only the rows that have not been written again. */
  async #remove(
    obsolete: readonly Row[],
    hasUnlisted: boolean,
    options: CallOptions,
  ): Promise<void> {
    await asService(this.#ports.ring).transaction(async tx => {
      const rows = tx.partition(this.#ports.partition);
      const sortKeys = [UNLISTED_KEY, ...obsolete.map(([sortKey]) => sortKey)];
      const [flag, ...values] = await Promise.all(sortKeys.map(sortKey => rows.get(sortKey)));
      if (hasUnlisted && !flag) rows.put(UNLISTED_KEY, true);
      if (!hasUnlisted && flag) rows.delete(UNLISTED_KEY);
      obsolete.forEach(([sortKey, atMs], i) => {
        if (values[i] !== undefined && timeOf(values[i]) === atMs) rows.delete(sortKey);
      });
    }, options);
  }
}
