import type { Value } from '../../../index.ts';
import { isValue } from '../../../kit/codec.ts';
import { withSignals, withTimeout } from '../../../kit/waiting.ts';
import type { StoreCallOptions } from '../../collections/index.ts';
import {
  rowIntent,
  visible,
  withEngine,
  type OperationContext,
  type QueryOptions,
  type RemoteRows,
  type RowCall,
  type RowFeed,
  type RowPage,
  type RowSink,
  type RowStep,
  type RowWindow,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { AccessError, checks } from '../errors.ts';
import { pack } from '../protocol/arguments.ts';
import type { WireQuery } from '../protocol/frames.ts';
import type { Connection } from './connection.ts';
import { LiveQuery } from './live-query.ts';
import type { RemoteSender } from './remote-sender.ts';

/** As the frames allow. A gateway closes the link of a client that sends more. */
const NAME_LENGTH_MAX = 200;
const FIELD_COUNT_MAX = 16;
const TEXT_LENGTH_MAX = 2_048;

export function unsupported(what: string): AccessError {
  return new AccessError(
    'unsupported',
    `a client cannot use ${what}: define an action, which the gateway runs`,
  );
}

/** The calls of one collection of a client. */
export class RemoteCollection implements RemoteRows {
  readonly #connection: Connection;
  readonly #sender: RemoteSender;
  readonly #context: OperationContext;

  constructor(connection: Connection, sender: RemoteSender, context: OperationContext) {
    this.#connection = connection;
    this.#sender = sender;
    this.#context = context;
    // At once, so that this page sends the writes of earlier visits. If the code fails to load, each write says so.
    withEngine(context.layout.store, engine => engine.declare(context)).catch(() => {});
  }

  async read(
    query: QueryOptions,
    { size, after }: RowWindow,
    options: StoreCallOptions,
  ): Promise<RowPage> {
    if (
      after !== undefined &&
      !(typeof after === 'string' && after.length <= TEXT_LENGTH_MAX && after.isWellFormed())
    ) {
      throw checks.refusal('after', 'the end of a page of the same query', after);
    }
    const call = {
      ...this.#about(query),
      size: size === Infinity ? null : size,
      after: after ?? null,
    };
    const { items, value } = await this.#connection.call(
      { type: 'read', ...call },
      checks.wait(options),
    );
    return { rows: items as StoredRow[], end: value as string | null };
  }

  async count(query: QueryOptions, options: StoreCallOptions): Promise<number> {
    return (
      await this.#connection.call({ type: 'count', ...this.#about(query) }, checks.wait(options))
    ).value as number;
  }

  observe(query: QueryOptions, size: number, sink: RowSink): RowFeed {
    return new LiveQuery(this.#connection, { type: 'query', ...this.#about(query), size }, sink);
  }

  keep(call: RowCall): RowCall {
    try {
      return structuredClone(call);
    } catch (error) {
      throw new AccessError(
        'invalid-argument',
        `a client's write must be plain data: ${String(error)}`,
      );
    }
  }

  async write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown> {
    if (call.type === 'update' && call.changes === null) {
      throw unsupported('update with a function');
    }
    const { environment, signal: closed } = this.#connection;
    const { signal: given, timeoutMs } = checks.wait(options);
    return withSignals([given, closed], either =>
      withTimeout(environment, { signal: either, timeoutMs }, AccessError, async signal => {
        const result = await this.#commit(call, step);
        const { id, row } = await step;
        if (row) return visible(row);
        // The answer was lost with a gateway, or another tab has sent the write.
        if (call.type === 'delete') return result ?? true;
        const known = { [this.#context.key]: id, ...(call.type === 'update' && call.changes) };
        return (result === undefined ? await this.#get(id, signal) : result) ?? known;
      }),
    );
  }

  async #commit(call: RowCall, step: Promise<RowStep>): Promise<Value | undefined> {
    const [context, { results }] = [this.#context, this.#sender];
    const intent = () => step.then(prepared => rowIntent(context, call, prepared));
    const ticket = await withEngine(context.layout.store, engine => engine.queue(intent()));
    ticket.saved.catch(() => {}); // `committed` rejects, too.
    const id = await ticket.id;
    results.set(id, undefined);
    try {
      await ticket.committed;
      return results.get(id);
    } finally {
      results.delete(id);
    }
  }

  /** The write has committed, so a row that cannot be read must not fail the call. */
  #get(id: string | number, signal: AbortSignal): Promise<StoredRow | undefined> {
    const query = {
      equal: new Map([[this.#context.key, id]]),
      ranges: new Map(),
      order: [],
      isReversed: false,
      isScanAllowed: false,
    };
    return this.read(query, { size: 1 }, { signal }).then(
      ({ rows }) => rows[0],
      () => undefined,
    );
  }

  #about({ equal, ranges, order, isReversed, isScanAllowed }: QueryOptions): {
    collection: string;
    query: WireQuery;
  } {
    checks.type('reverse', isReversed, 'boolean');
    if (isScanAllowed) throw unsupported('scan');
    const conditions = pack(Object.fromEntries<unknown>([...equal, ...ranges]));
    const isSmall =
      order.length <= FIELD_COUNT_MAX && order.every(field => field.length <= NAME_LENGTH_MAX);
    if (
      !isSmall ||
      !isValue(conditions) ||
      !isValue(order) ||
      JSON.stringify(conditions).length > FIELD_COUNT_MAX * TEXT_LENGTH_MAX
    ) {
      throw new AccessError(
        'invalid-argument',
        'the conditions or the order of the query are too long, or not plain values',
      );
    }
    return {
      collection: this.#context.name,
      query: { conditions, order: [...order], isReversed },
    };
  }
}
