import type { Value } from '../../../index.ts';
import { isValue } from '../../../kit/codec.ts';
import { withSignals, withTimeout } from '../../../kit/waiting.ts';
import type { StoreCallOptions } from '../../collections/index.ts';
import {
  hasFunction,
  isReopened,
  rowIntent,
  withEngine,
  type Backend,
  type Intent,
  type ObserveTerms,
  type QueryOptions,
  type RowCall,
  type RowContext,
  type RowFeed,
  type RowPage,
  type RowSink,
  type RowSource,
  type RowStep,
  type RowWindow,
  type SourcePorts,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { AccessError, checks } from '../errors.ts';
import { pack } from '../protocol/arguments.ts';
import type { WireQuery } from '../protocol/frames.ts';
import type { Connection } from './connection.ts';
import { LiveQuery } from './live-query.ts';
import { RemoteCopy } from './remote-copy.ts';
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

export function needsRing(
  what = 'this call, which needs a ring (search and SQL need offline: true)',
): AccessError {
  return unsupported(what);
}

/** The backend of a client: one collection behind a gateway. */
export class RemoteCollection implements Backend {
  readonly #connection: Connection;
  readonly #sender: RemoteSender;
  readonly #context: RowContext;

  constructor(connection: Connection, sender: RemoteSender, context: RowContext) {
    this.#connection = connection;
    this.#sender = sender;
    this.#context = context;
    if (isReopened(context.store, ['remote', context.name, context.validator.version])) return;
    // At once, so that this page sends the writes of earlier visits. If the code fails to load, each write says so.
    withEngine(context.store, engine => engine.declare(context)).catch(() => {});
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

  observe(query: QueryOptions, { size }: ObserveTerms, sink: RowSink): RowFeed {
    return new LiveQuery(this.#connection, { type: 'query', ...this.#about(query), size }, sink);
  }

  source(ports: SourcePorts): RowSource {
    return new RemoteCopy(this.#connection, this.#context.name, ports);
  }

  copy(): never {
    throw needsRing();
  }

  in(): never {
    throw needsRing();
  }

  close(): void {}

  async write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown> {
    if (hasFunction(call)) {
      throw unsupported('update with a function');
    }
    const { environment, signal: closed } = this.#connection;
    const { signal: given, timeoutMs } = checks.wait(options);
    return withSignals([given, closed], either =>
      withTimeout(environment, { signal: either, timeoutMs }, AccessError, async signal => {
        const intent = step.then(prepared => rowIntent(this.#context, call, prepared));
        intent.catch(() => {}); // The outbox reports it in its turn.
        const result = await this.#commit(intent, signal);
        const { id, row } = await step;
        if (row) return (await intent).args;
        // The answer was lost with a gateway, or another tab has sent the write.
        if (call.type === 'delete') return result ?? true;
        const known = {
          [this.#context.key]: id,
          ...(call.type === 'update' && (call.update as object)),
        };
        return (result === undefined ? await this.#get(id, signal) : result) ?? known;
      }),
    );
  }

  async #commit(intent: Promise<Intent>, signal: AbortSignal): Promise<Value | undefined> {
    const [context, { results }] = [this.#context, this.#sender];
    const ticket = await withEngine(context.store, engine => engine.queue(intent));
    ticket.saved.catch(() => {}); // `committed` rejects, too.
    const id = await ticket.id;
    results.set(id, undefined);
    try {
      await ticket.committed;
      return results.get(id);
    } catch (error) {
      // The caller gets the refusal, as on a peer. If it cannot be dismissed, it only stays listed.
      const dismissal = signal.aborted
        ? []
        : [withEngine(context.store, engine => engine.dismiss(id))];
      await Promise.allSettled(dismissal);
      throw error;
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
