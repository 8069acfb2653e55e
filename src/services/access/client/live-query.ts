import { codeOf } from '../../../kit/errors.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import type { RowFeed, RowSink, StoredRow } from '../../collections/remote/client-side.ts';
import {
  endsRows,
  type Answer,
  type QueryHead,
  type Topic,
  type Update,
} from '../protocol/frames.ts';
import { Rounds } from '../rounds.ts';
import type { Connection } from './connection.ts';
import { Entries } from './entries.ts';

/** A subscription has to wait this often for the budget of calls before its observer hears of it. */
const THROTTLE_COUNT_MAX = 8;

/** Feeds an observed query from a gateway. */
export class LiveQuery implements RowFeed {
  readonly #connection: Connection;
  readonly #sink: RowSink;
  readonly #subscription: ReturnType<Connection['subscribe']>;
  readonly #rows = new Entries<StoredRow>();
  readonly #syncs = new Rounds(() => this.#sync());
  /** The order that the gateway has sent last. */
  #keys: readonly string[] = [];
  /** Null before the first answer, and after an error. */
  #head: QueryHead | null = null;
  #toldCode: unknown = null;
  #syncCount = 0;
  #throttleCount = 0;

  constructor(connection: Connection, topic: Topic, sink: RowSink) {
    this.#connection = connection;
    this.#sink = sink;
    const resumed = (): Topic => ({
      ...topic,
      ...(connection.offers('digests') && { digests: this.#rows.digests() }),
    });
    this.#subscription = connection.subscribe(resumed, {
      onAnswer: answer => this.#onUpdate(answer),
      onError: error => this.#fail(error),
      onLost: () => (this.#head ? this.#tell() : this.#fail(connection.unreachable())),
      onThrottled: error => void (++this.#throttleCount >= THROTTLE_COUNT_MAX && this.#fail(error)),
    });
    // Later, because the observer is not ready for a call yet.
    inMicrotask(() => {
      if (connection.status === 'closed') this.#fail(connection.signal.reason);
      else if (connection.status === 'offline') this.#fail(connection.unreachable());
    });
  }

  refresh(): void {
    this.#syncCount += 1;
    void this.#syncs.next();
  }

  stop(): void {
    this.#subscription.stop();
  }

  /** Only a reading that began after a commit may replace the pending write, so updates wait meanwhile. */
  async #sync(): Promise<void> {
    const [count, tell] = [this.#syncCount, this.#sink.beginReading()];
    const call = { type: 'sync', subscription: this.#subscription.id, keys: null } as const;
    const isFresh = await this.#connection.call(call, {}).then(
      () => true,
      () => false, // The subscription reports the cause, and its next update replaces the write.
    );
    this.#syncCount -= count;
    if (isFresh) this.#tell(tell);
  }

  #onUpdate(answer: Answer): void {
    this.#rows.apply(answer.items, answer.value);
    this.#head = (answer.value as Update).head as QueryHead;
    this.#keys = this.#head.keys.flatMap(key =>
      typeof key === 'string' ? key : this.#keys.slice(...key),
    );
    this.#toldCode = null;
    this.#throttleCount = 0;
    if (this.#syncCount === 0) this.#tell();
  }

  #tell(tell = this.#sink.beginReading()): void {
    if (!this.#head) return;
    const rows = this.#keys.map(key => this.#rows.get(key)).filter(row => row !== undefined);
    tell({
      rows: structuredClone(rows),
      end: this.#head.end,
      isLocal: this.#connection.status !== 'online',
    });
  }

  #fail(error: unknown): void {
    this.#head = null;
    if (endsRows(codeOf(error))) this.#rows.clear();
    if (codeOf(error) !== this.#toldCode) this.#sink.onError(error);
    this.#toldCode = codeOf(error);
  }
}
