import { isTransient } from '../../../kit/errors.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { CallOptions, Tabring } from '../../../index.ts';
import { ID_COUNT_MAX, ID_LIFETIME_MS, SESSION_COUNT_MAX, SESSION_IDLE_MS } from '../limits.ts';
import { timeOf, type Mirror } from '../mirror.ts';
import { parseSegmentKey } from '../rows.ts';
import { Wakeup } from '../support/wakeup.ts';

const ROW_COUNT_MAX = 250;
const INTERVAL_MS = 60_000;
/** Rows above a limit are removed once there are this many, so that they share a commit. */
const SURPLUS_COUNT = 100;

type Row = readonly [sortKey: string, atMs: number];

/** Removes the ids and the senders' rows of a lane that are too old or too many. */
export class Janitor {
  readonly #ring: Tabring;
  readonly #partition: string;
  readonly #mirror: Mirror;
  readonly #wakeup = new Wakeup();

  constructor(ring: Tabring, partition: string, mirror: Mirror) {
    this.#ring = ring;
    this.#partition = partition;
    this.#mirror = mirror;
  }

  /** The mirror has changed. */
  onChange(): void {
    const { ids, sessions } = this.#mirror;
    const surplus = Math.max(ids.size - ID_COUNT_MAX, sessions.size - SESSION_COUNT_MAX);
    if (surplus >= SURPLUS_COUNT) this.#wakeup.notify();
  }

  async run(options: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    onAbort(options.signal, () => this.#wakeup.notify());
    while (!options.signal.aborted) {
      const rows = this.#findObsolete().slice(0, ROW_COUNT_MAX);
      try {
        if (rows.length > 0) await this.#remove(rows, options);
      } catch (error) {
        if (!isTransient(error)) throw error; // Otherwise the next round tries again.
      }
      const delayMs = rows.length === ROW_COUNT_MAX ? 100 : INTERVAL_MS;
      if (!options.signal.aborted) await this.#wakeup.waitAtMost(this.#ring.environment, delayMs);
    }
  }

  #findObsolete(): Row[] {
    const { ids, sessions, messageRows } = this.#mirror;
    const nowMs = this.#ring.environment.wallMs();
    const oldest = (rows: Iterable<Row>, surplus: number, ageMs: number): Row[] =>
      [...rows]
        .sort((a, b) => a[1] - b[1])
        .filter(([, atMs], i) => i < surplus || nowMs - atMs > ageMs);
    // A sender that lost its row continues under a new name, and would overtake its own segments.
    const active = new Set([...messageRows.keys()].map(key => parseSegmentKey(key)?.session));
    const idle = [...sessions].filter(([sortKey]) => !active.has(sortKey.slice('p/'.length)));
    return [
      ...oldest(ids, ids.size - ID_COUNT_MAX, ID_LIFETIME_MS),
      ...oldest(idle, idle.length - SESSION_COUNT_MAX, SESSION_IDLE_MS),
    ];
  }

  /** Removes only the rows that have not been written again. */
  async #remove(obsolete: readonly Row[], options: CallOptions): Promise<void> {
    await this.#ring.transaction(async tx => {
      const rows = tx.partition(this.#partition);
      const values = await Promise.all(obsolete.map(([sortKey]) => rows.get(sortKey)));
      obsolete.forEach(([sortKey, atMs], i) => {
        if (values[i] !== undefined && timeOf(values[i]) === atMs) rows.delete(sortKey);
      });
    }, options);
  }
}
