import { isOffer, KEEP_ALIVE } from './messages.ts';
import type { Head, RelayedRequest, TabMessage, WorkerMessage } from './messages.ts';

/** A read that the service worker has not pulled for this long is ended. The next pull begins a new one. */
const IDLE_MS = 30_000;

/** Firefox stops a service worker 30 s after its last event, even during a response. */
const KEEP_ALIVE_MS = 10_000;

/** A tab's response. It can be continued in another tab only if it has an `etag`. */
export interface Answer extends Head {
  /** Opens the body without its first `skip` bytes. It may be called again. Null if there is no body. */
  readonly body: ((skip: number) => ReadableStream<Uint8Array>) | null;
}

/** Computes a response in a tab. `signal` fires when it is no longer needed. */
export type Responder = (request: RelayedRequest, signal: AbortSignal) => Promise<Answer>;

/**
 * In a page: answers the requests that the service worker relays under this topic. Does nothing where there are no
 * service workers. Returns a function that stops it, after which running responses continue in another tab.
 */
export function answerWorker(topic: string, respond: Responder): () => void {
  const stopping = new AbortController();
  const { signal } = stopping;
  const onMessage = ({ data, ports, source }: MessageEvent<unknown>): void => {
    const [port] = ports;
    // With a handler on the port, another listener of this page has accepted the request.
    if (!port || port.onmessage || !isOffer(data) || data.topic !== topic) return;
    const keepAlive = (): void => (source as ServiceWorker | null)?.postMessage(KEEP_ALIVE);
    answerOn(port, ended => respond(data.request, ended), { signal, keepAlive });
  };
  const container = serviceWorkers();
  container?.addEventListener('message', onMessage, { signal });
  container?.startMessages();
  return () => stopping.abort();
}

/** Undefined in Node, on insecure pages and in sandboxed frames. */
export function serviceWorkers(): ServiceWorkerContainer | undefined {
  return globalThis.origin === 'null' ? undefined : globalThis.navigator?.serviceWorker;
}

/** Options of `answerOn`. */
export interface AnswerOptions {
  /** Ends the response, which the service worker then continues in another tab. */
  readonly signal: AbortSignal;
  /** Called now and then while the response is read. */
  readonly keepAlive?: () => void;
}

/** Accepts one relayed request, and answers it on its port. */
export function answerOn(
  port: MessagePort,
  respond: (signal: AbortSignal) => Promise<Answer>,
  { signal: stopped, keepAlive }: AnswerOptions,
): void {
  const cancelling = new AbortController();
  const signal = AbortSignal.any([stopped, cancelling.signal]);
  const send = (message: TabMessage): void =>
    port.postMessage(message, message.type === 'chunk' ? [message.bytes.buffer] : []);
  const fail = (error: unknown): void => send({ type: 'failed', message: String(error) });
  let body: Body | undefined;
  let keptAliveMs = performance.now();
  const start = async (skip: number): Promise<TabMessage> => {
    const { status, headers, body: open } = await respond(signal);
    if (open) body = new Body(open, skip);
    return { type: 'head', status, headers, hasBody: open !== null };
  };
  port.onmessage = ({ data }: MessageEvent<WorkerMessage>) => {
    if (performance.now() - keptAliveMs > KEEP_ALIVE_MS) {
      keptAliveMs = performance.now();
      keepAlive?.();
    }
    if (data.type === 'cancel' || stopped.aborted) {
      fail('the tab has stopped answering');
      cancelling.abort();
      body?.rest();
      port.close();
    } else if (data.type === 'start') start(data.skip).then(send, fail);
    else if (data.type === 'pull') body?.next().then(send, fail);
    else send({ type: 'pong' });
  };
  send({ type: 'accept' });
}

/** A body that holds nothing while it is not pulled: a paused video, or a stopped service worker, sends no cancel. */
class Body {
  readonly #open: (skip: number) => ReadableStream<Uint8Array>;
  #offset: number;
  #reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(open: (skip: number) => ReadableStream<Uint8Array>, skip: number) {
    this.#open = open;
    this.#offset = skip;
  }

  async next(): Promise<TabMessage> {
    clearTimeout(this.#timer);
    this.#reader ??= this.#open(this.#offset).getReader();
    const { value } = await this.#reader.read();
    if (!value) return { type: 'end' };
    this.#offset += value.length;
    this.#timer = setTimeout(() => this.rest(), IDLE_MS);
    // A copy, because the source may still use the buffer that is transferred.
    return { type: 'chunk', bytes: new Uint8Array(value) };
  }

  rest(): void {
    clearTimeout(this.#timer);
    // Rejects only with an error of the stream, which a pull has reported or would meet again.
    this.#reader?.cancel().catch(() => {});
    this.#reader = null;
  }
}
