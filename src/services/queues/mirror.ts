import * as v from 'valibot';
import { leaveSignal } from '../../kit/closing.ts';
import { Deferred, onAbort, withTimeout } from '../../kit/waiting.ts';
import type { CallOptions, ObservedRowChange, Tabring, Value } from '../../index.ts';
import { utf8Length } from '../../kit/bytes.ts';
import { sizeOf } from '../../kit/value-size.ts';
import { QueueError } from './errors.ts';
import type { LaneSummary } from './protocol.ts';
import {
  addCounts,
  countBits,
  fillOf,
  headSchema,
  NEW_HEAD,
  type Head,
  type Size,
} from './rows.ts';

const READ_TIMEOUT_MS = 10_000;

/** The number of messages in a segment or a bin; 0 for any other value. */
export function messageCountOf(value: Value | undefined): number {
  const { messages, parked } = (value ?? {}) as { messages?: unknown; parked?: unknown };
  const list = messages ?? parked;
  return Array.isArray(list) ? list.length : 0;
}

/** The time in an `id/` or `p/` row; 0 if it has none. */
export function timeOf(value: Value | undefined): number {
  const atMs = typeof value === 'object' && value && 'atMs' in value ? value['atMs'] : value;
  return typeof atMs === 'number' ? atMs : 0;
}

function holdsMessages(sortKey: string): boolean {
  return sortKey.startsWith('s/') || sortKey.startsWith('w/');
}

/** An outline of a lane's rows, as an observer has reported them. It keeps no messages. */
export class Mirror {
  /** The number of messages in each segment and bin. */
  readonly messageRows = new Map<string, number>();
  /** By lineage. */
  readonly heads = new Map<string, Head>();
  /** The times of the `id/` rows and of the `p/` rows. */
  readonly ids = new Map<string, number>();
  readonly sessions = new Map<string, number>();
  readonly #bytes = new Map<string, number>();
  #allBytes = 0;
  #messageBytes = 0;

  /**
   * Reads a whole partition. An observer's first report is used because, unlike a range, it also
   * ends while the partition is written all the time.
   */
  static async read(ring: Tabring, partition: string, options: CallOptions): Promise<Mirror> {
    const { signal, timeoutMs = READ_TIMEOUT_MS } = options;
    const [first, left] = [new Deferred<readonly ObservedRowChange[]>(), leaveSignal(ring)];
    const stops = [
      ring.partition(partition).observe({}, changes => first.reach(changes)),
      onAbort(left, () => first.fail(left.reason)),
    ];
    try {
      const report = (): Promise<readonly ObservedRowChange[]> => first.reached;
      const rows = await withTimeout(ring.environment, { signal, timeoutMs }, QueueError, report);
      return new Mirror().apply(rows);
    } finally {
      for (const stop of stops) stop();
    }
  }

  get sortKeys(): string[] {
    return [...this.#bytes.keys()];
  }

  get isPaused(): boolean {
    return this.#bytes.has('paused');
  }

  /** The size of the rows that hold no messages. */
  get overhead(): Size {
    const rows = this.#bytes.size - this.messageRows.size;
    return { rows, bytes: this.#allBytes - this.#messageBytes };
  }

  fill(capacity: number): number {
    return fillOf({ rows: this.messageRows.size, bytes: this.#messageBytes }, capacity);
  }

  apply(changes: readonly ObservedRowChange[]): this {
    for (const { sortKey, value } of changes) {
      const record = <T>(map: Map<string, T>, key: string, entry: T | undefined): unknown =>
        value === undefined || entry === undefined ? map.delete(key) : map.set(key, entry);
      const bytes = value === undefined ? 0 : utf8Length(sortKey) + 1 + sizeOf(value);
      const growth = bytes - (this.#bytes.get(sortKey) ?? 0);
      record(this.#bytes, sortKey, bytes);
      this.#allBytes += growth;
      if (holdsMessages(sortKey)) {
        this.#messageBytes += growth;
        record(this.messageRows, sortKey, messageCountOf(value));
      } else if (sortKey.startsWith('head/')) {
        record(this.heads, sortKey.slice(5), v.is(headSchema, value) ? value : undefined);
      } else if (sortKey.startsWith('id/')) record(this.ids, sortKey, timeOf(value));
      else if (sortKey.startsWith('p/')) record(this.sessions, sortKey, timeOf(value));
    }
    return this;
  }

  summarize(capacity: number): Omit<LaneSummary, 'isBlocked'> {
    const heads = [...this.heads.values()];
    let waiting = 0;
    for (const [sortKey, count] of this.messageRows) {
      const bits = heads.find(({ taken }) => taken[sortKey])?.taken[sortKey];
      waiting += Math.max(0, count - countBits(bits));
    }
    const counts = heads.reduce((sum, head) => addCounts(sum, head.counts), NEW_HEAD.counts);
    return { ...counts, waiting, fill: this.fill(capacity), isPaused: this.isPaused };
  }
}
