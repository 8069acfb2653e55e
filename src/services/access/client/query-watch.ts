import { codeOf } from '../../../kit/errors.ts';
import type { Read, Snapshot, StoredRow, Watch } from '../../collections/remote/client-side.ts';
import {
  endsRows,
  type Answer,
  type QueryHead,
  type Topic,
  type Update,
} from '../protocol/frames.ts';
import type { Connection } from './connection.ts';
import { Entries } from './entries.ts';

/** A subscription has to wait this often for the budget of calls before its observer hears of it. */
const THROTTLE_COUNT_MAX = 8;

export interface QueryPorts {
  readonly topic: Omit<Extract<Topic, { type: 'query' }>, 'digests'>;
  readonly onStale: () => void;
}

/** Follows the read of an observed query. A gateway shares its topic among clients. */
export class QueryWatch implements Watch {
  readonly #connection: Connection;
  readonly #ports: QueryPorts;
  readonly #rows = new Entries<StoredRow>();
  #subscription: ReturnType<Connection['subscribe']> | undefined;
  /** The order that the gateway has sent last. */
  #keys: readonly string[] = [];
  /** Null before the first answer. */
  #state: { readonly end: string | null } | { readonly error: unknown } | null = null;
  #throttleCount = 0;

  constructor(connection: Connection, ports: QueryPorts) {
    this.#connection = connection;
    this.#ports = ports;
  }

  async take(reads: readonly Read[], isFresh: boolean): Promise<Snapshot> {
    const connection = this.#connection;
    const { id } = (this.#subscription ??= this.#subscribe());
    if (isFresh && connection.status === 'online') {
      const call = { type: 'sync', subscription: id, keys: null } as const;
      await connection.callOnce(call, {}).catch((error: unknown) => {
        // Without a link, the rows are marked as the last known ones, and are taken again with the next link.
        if (connection.status === 'online') throw error;
      });
    }
    const state = this.#state;
    if (!state) return new Map();
    if ('error' in state) return new Map(reads.map(read => [read, state]));
    const rows = this.#keys.map(key => this.#rows.get(key)).filter(row => row !== undefined);
    const { longSize = 0 } = this.#ports.topic;
    const isCut = state.end !== null && rows.length < longSize;
    const page = { rows, end: state.end, isLocal: connection.status !== 'online', isCut };
    return new Map(reads.map(read => [read, { page }]));
  }

  stop(): void {
    this.#subscription?.stop();
    this.#subscription = undefined;
    this.#state = null;
  }

  #subscribe(): ReturnType<Connection['subscribe']> {
    const connection = this.#connection;
    const { topic, onStale } = this.#ports;
    if (connection.status === 'closed') this.#fail(connection.signal.reason);
    if (connection.status === 'offline') this.#fail(connection.unreachable());
    const resumed = (): Topic => ({ ...topic, digests: this.#rows.digests() });
    return connection.subscribe(resumed, {
      onAnswer: answer => this.#onUpdate(answer),
      onError: error => this.#fail(error),
      onLost: () =>
        this.#state && 'end' in this.#state ? onStale() : this.#fail(connection.unreachable()),
      onThrottled: error => {
        if (++this.#throttleCount >= THROTTLE_COUNT_MAX) this.#fail(error);
      },
    });
  }

  #onUpdate({ items, value }: Answer): void {
    this.#rows.apply(items, value);
    const { keys, end } = (value as Update).head as QueryHead;
    this.#keys = keys.flatMap(key => (typeof key === 'string' ? key : this.#keys.slice(...key)));
    this.#state = { end };
    this.#throttleCount = 0;
    this.#ports.onStale();
  }

  #fail(error: unknown): void {
    const state = this.#state;
    if (endsRows(codeOf(error))) this.#rows.clear();
    if (state && 'error' in state && codeOf(state.error) === codeOf(error)) return;
    this.#state = { error };
    this.#ports.onStale();
  }
}
