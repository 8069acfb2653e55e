import type { Value } from '../../../index.ts';
import { imported } from '../../../kit/errors.ts';
import { onAbort, withSignals, withTimeout } from '../../../kit/waiting.ts';
import { beginWrite, trackWrite } from '../../../kit/writes.ts';
import type { StoreCallOptions } from '../../collections/index.ts';
import {
  hasFunction,
  isLongList,
  isReopened,
  PAGE_SIZES,
  rowIntent,
  withEngine,
  type Backend,
  type Intent,
  type QueryOptions,
  type Read,
  type RowCall,
  type RowContext,
  type RowPage,
  type RowSource,
  type RowStep,
  type RowWindow,
  type SourcePorts,
  type StoredRow,
  type Watch,
} from '../../collections/remote/client-side.ts';
import type { FileCall } from '../../collections/remote/file-side.ts';
import { AccessError, checks } from '../errors.ts';
import type { Answer, Call } from '../protocol/frames.ts';
import type { FilesOnDemand } from './client-files.ts';
import type { Connection } from './connection.ts';
import { QueryWatch } from './query-watch.ts';
import { RemoteCopy } from './remote-copy.ts';
import type { RemoteSender } from './remote-sender.ts';
import { about, checkCursor, unsupported } from './wire-query.ts';

export { unsupported };

export function needsRing(
  what = 'this call, which needs a ring (search and SQL need offline: true)',
): AccessError {
  return unsupported(what);
}

/** The backend of a client: one collection behind a gateway. */
export class RemoteCollection implements Backend {
  readonly #connection: Connection;
  readonly #sender: RemoteSender;
  readonly #files: FilesOnDemand;
  readonly #context: RowContext;

  constructor(
    connection: Connection,
    sender: RemoteSender,
    files: FilesOnDemand,
    context: RowContext,
  ) {
    this.#connection = connection;
    this.#sender = sender;
    this.#files = files;
    this.#context = context;
    // Now, so that attachments work when the page is offline later. Each use reports a failure.
    if (context.files[0]) files.load().catch(() => {});
    if (isReopened(context.store, ['remote', context.name, context.validator.version])) return;
    // At once, so that this page sends the writes of earlier visits. If the code fails to load, each write says so.
    withEngine(context.store, engine => engine.declare(context)).catch(() => {});
  }

  async read(
    query: QueryOptions,
    { size, after }: RowWindow,
    options: StoreCallOptions,
  ): Promise<RowPage> {
    const call = {
      ...about(this.#context, query),
      size: size === Infinity ? null : size,
      after: checkCursor(after),
    };
    const { items, value } = await this.#ask({ type: 'read', ...call }, options);
    return { rows: items as StoredRow[], end: value as string | null };
  }

  async count(query: QueryOptions, options: StoreCallOptions): Promise<number> {
    const call = { type: 'count', ...about(this.#context, query) } as const;
    return (await this.#ask(call, options)).value as number;
  }

  async watch(onStale: () => void, { query, window, isObserved }: Read): Promise<Watch> {
    const connection = this.#connection;
    if (!isObserved) {
      const { RemoteWatch } = await connection.environment.external(
        imported(import('./remote-watch.ts')),
      );
      return new RemoteWatch(connection, onStale);
    }
    const { size } = window;
    const sizes = isLongList(size) ? { size: PAGE_SIZES[1], longSize: size } : { size };
    const topic = { type: 'query', ...about(this.#context, query), ...sizes } as const;
    return new QueryWatch(connection, { topic, onStale });
  }

  source(ports: SourcePorts): RowSource {
    return this.otherSource(this.#context.name, ports);
  }

  otherSource(name: string, ports: SourcePorts): RowSource {
    return new RemoteCopy(this.#connection, name, ports);
  }

  async file(call: FileCall): Promise<Blob> {
    return (await this.#files.load()).read(this.#context, call);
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
    const written = withSignals([given, closed], either =>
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
    return written.finally(this.#delayClose());
  }

  /**
   * A saved write is safe, so the page does not ask for it. But its caller waits for the commit, which `close` would
   * report as `aborted`. So `close` waits unless the client is offline, until the returned function is called.
   */
  #delayClose(): () => void {
    const connection = this.#connection;
    const end = beginWrite(this.#context.store, () => false);
    const endIfOffline = (): void => {
      if (connection.status === 'offline') end();
    };
    const stop = connection.listeners.add(endIfOffline);
    endIfOffline();
    return () => {
      stop();
      end();
    };
  }

  #ask(call: Call, options: StoreCallOptions): Promise<Answer> {
    return this.#connection.call(call, checks.wait(options));
  }

  async #commit(intent: Promise<Intent>, signal: AbortSignal): Promise<Value | undefined> {
    const context = this.#context;
    const { results } = this.#sender;
    const ticket = await trackWrite(
      context.store,
      withEngine(context.store, engine => engine.queue(intent)),
    );
    ticket.saved.catch(() => {}); // `committed` rejects, too.
    const id = await ticket.id;
    results.set(id, undefined);
    // A caller that has given up does not hear of a rejection, so the outbox then reports it.
    const endHandling = await withEngine(context.store, engine => engine.handle(id));
    const stopWatching = onAbort(signal, endHandling);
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
      stopWatching();
      endHandling();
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
}
