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
  ARCHIVED_KEY,
  countBits,
  fillOf,
  hasBit,
  headSchema,
  isSendersId,
  NEW_HEAD,
  UNLISTED_KEY,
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

/** A message with a sender's id, and its position in its row. */
type Named = { readonly id: string; readonly endMs: number; readonly index: number };

/** The messages with a sender's id in a segment or a bin; undefined if there are none. The row may be damaged. */
function namedIn(value: Value | undefined): Named[] | undefined {
  const { messages, parked } = (value ?? {}) as { messages?: unknown; parked?: unknown };
  const list: unknown = Array.isArray(parked) ? parked.map(one => one?.[4]) : messages;
  const named: Named[] = [];
  for (const [index, message] of Array.isArray(list) ? list.entries() : []) {
    const { id, endMs = Infinity } = (message ?? {}) as Partial<Named>;
    if (isSendersId(id)) named.push({ id, endMs, index });
  }
  return named.length > 0 ? named : undefined;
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
  readonly #named = new Map<string, Named[]>();
  readonly #bytes = new Map<string, number>();
  #allBytes = 0;
  #messageBytes = 0;

  /**
   * Reads a whole partition. An observer's first report is used because, unlike a range, it also
   * ends while the partition is written all the time.
   */
  static async read(ring: Tabring, partition: string, options: CallOptions): Promise<Mirror> {
    const { signal, timeoutMs = READ_TIMEOUT_MS } = options;
    const first = new Deferred<readonly ObservedRowChange[]>();
    const left = leaveSignal(ring);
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

  get hasUnlisted(): boolean {
    return this.#bytes.has(UNLISTED_KEY);
  }

  get hasArchive(): boolean {
    return this.#bytes.has(ARCHIVED_KEY);
  }

  /** The senders' ids of the messages that have neither ended nor expired. */
  waitingIds(nowMs: number): Set<string> {
    const ids = new Set<string>();
    for (const [sortKey, named] of this.#named) {
      const bits = this.#takenOf(sortKey);
      for (const { id, endMs, index } of named) {
        if (endMs > nowMs && !hasBit(bits, index)) ids.add(id);
      }
    }
    return ids;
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
        record(this.#named, sortKey, namedIn(value));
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
      waiting += Math.max(0, count - countBits(this.#takenOf(sortKey)));
    }
    const counts = heads.reduce((sum, head) => addCounts(sum, head.counts), NEW_HEAD.counts);
    return { ...counts, waiting, fill: this.fill(capacity), isPaused: this.isPaused };
  }

  #takenOf(sortKey: string): Uint8Array | undefined {
    for (const { taken } of this.heads.values()) if (taken[sortKey]) return taken[sortKey];
    return undefined;
  }
}
