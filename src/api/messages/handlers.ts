import { CODEC_VERSION, decode, encode } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { HandlerOutcome } from '../../core/messaging/messaging-contract.ts';
import {
  checkFunction,
  checkHandlerName,
  encodePayload,
  invalid,
  isQuestion,
  reasonOf,
} from '../arguments.ts';
import type { Environment } from '../platform/environment.ts';
import { HandlerRun } from './handler-context.ts';
import { toErrorData } from './error-data.ts';
import {
  requestsOf,
  runThrough,
  type InterceptedRequest,
  type Interceptor,
} from './interceptors.ts';
import type { HandleOptions, RequestHandler } from './messages.ts';

type Entry = { readonly handler: RequestHandler; readonly merge: HandleOptions['merge'] };

/** The application's request handlers, and their functions that merge answers to a question to all peers. */
export class Handlers {
  readonly #interceptors: readonly Interceptor[];
  /** By name; the key of the unnamed handler is undefined. */
  readonly #entries = new Map<string | undefined, Entry>();
  readonly #environment: Environment;
  readonly #running = new Set<HandlerRun>();
  #isOver = false;

  constructor(interceptors: readonly Interceptor[], environment: Environment) {
    this.#environment = environment;
    this.#interceptors = interceptors;
  }

  add(
    name: string | undefined,
    handler: RequestHandler | undefined,
    { merge }: HandleOptions,
  ): () => void {
    if (name !== undefined) checkHandlerName(name);
    checkFunction('handler', handler);
    if (merge !== undefined) checkFunction('merge', merge);
    if (this.#entries.has(name)) {
      const which = name === undefined ? 'an unnamed handler' : `handler ${JSON.stringify(name)}`;
      throw invalid(`${which} is already registered; remove it first`);
    }
    const entry = { handler, merge };
    this.#entries.set(name, entry);
    return () => {
      if (this.#entries.get(name) === entry) this.#entries.delete(name);
    };
  }

  /** The peer is leaving for good: requests under way are still answered, new ones are refused. */
  clear(): void {
    this.#isOver = true;
    this.#entries.clear();
  }

  /** Fires the signals of all running handlers. */
  abortAll(reason: TabringError): void {
    for (const run of [...this.#running]) run.abort(reason);
  }

  async run(asked: {
    readonly handler?: string;
    readonly payload: Uint8Array;
    readonly from: PeerId;
    readonly withinMs: number;
  }): Promise<HandlerOutcome> {
    const bytes = asked.payload.slice();
    if (isQuestion(bytes)) bytes[0] = CODEC_VERSION;
    const decoded = decode(bytes);
    if (!decoded) return { type: 'threw', text: 'the request is not a valid value' };
    const call: InterceptedRequest = {
      direction: 'in',
      peer: asked.from,
      handler: asked.handler,
      payload: decoded.value,
    };
    const missing = new Error();
    let didRun = false;
    const run = new HandlerRun(asked.withinMs, this.#environment);
    this.#running.add(run);
    try {
      const reply = await runThrough(
        requestsOf(this.#interceptors),
        call,
        ({ handler: name, payload, peer }) => {
          const entry = this.#entries.get(name);
          if (!entry) throw missing;
          didRun = true;
          return entry.handler(payload, peer, run.context);
        },
      );
      return { type: 'reply', payload: encodePayload(reply) };
    } catch (error) {
      if (error === missing) return { type: 'noHandler' };
      // An error thrown by the application is sent to the requester as the reply.
      const isBusy = !didRun && error instanceof TabringError && error.code === 'busy';
      const data = toErrorData(error);
      return { type: 'threw', text: reasonOf(error), isBusy, ...(data && { error: encode(data) }) };
    } finally {
      this.#running.delete(run);
      run.end();
    }
  }

  /** Whether answers to a question can be merged. True after the peer has left, so that callers get `left`. */
  canMerge(name: string): boolean {
    return this.#isOver || this.#entries.get(name)?.merge !== undefined;
  }

  /** Merges two answers. Throws `handler-failed` when `merge` throws or returns an invalid value. */
  merge(name: string, a: Uint8Array, b: Uint8Array): Uint8Array {
    const merge = this.#entries.get(name)?.merge;
    try {
      if (!merge) throw new Error('the handler has no merge function');
      const first = decode(a.slice());
      const second = decode(b.slice());
      if (!first || !second) throw new Error('an answer is not a valid value');
      return encodePayload(merge(first.value, second.value));
    } catch (cause) {
      const text = `the answers cannot be merged: ${reasonOf(cause)}`;
      throw new TabringError('handler-failed', text, { cause });
    }
  }
}
