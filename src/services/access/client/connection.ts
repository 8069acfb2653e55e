import type { Environment, Value } from '../../../index.ts';
import { Listeners, type Reporter } from '../../../kit/listeners.ts';
import {
  backoffMs,
  Deferred,
  onAbort,
  sleep,
  withSignals,
  withTimeout,
  type WaitOptions,
} from '../../../kit/waiting.ts';
import type { Dialer } from '../channels/channel.ts';
import { AccessError } from '../errors.ts';
import {
  encodeFrame,
  type Answer,
  type Call,
  type ClientFrame,
  type GatewayFrame,
  type Topic,
  type Welcome,
} from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import { errorOf, GatewayLink, type Credentials } from './handshake.ts';

/**
 * - `connecting`: the first attempt is under way.
 * - `online`: a gateway serves this client.
 * - `offline`: none does, and the client keeps trying. `error` says why.
 * - `closed`: the client was closed.
 */
export type ClientStatus = 'connecting' | 'online' | 'offline' | 'closed';

export const TIMEOUT_MS = 10_000;
const SILENCE_MS = 10_000;
const DIAL_MS = 20_000;
/** The pauses between attempts grow to this many times the usual backoff, because a WebRTC attempt is expensive. */
const PATIENCE_MAX = 5;
const THROTTLE_MS = 250;

/** A call or a subscription. It is sent again on each new link, because gateways keep no session. */
interface Request {
  readonly frame: ClientFrame;
  onAnswer(answer: Answer): void;
  onError(error: Error): void;
  /** The link has ended. */
  onLost?(error: Error): void;
  /** The gateway's budget has refused it, and it will be sent again. */
  onThrottled?(error: Error): void;
}

type Entry = Request & { items: Value[]; throttleCount: number; cancelRetry(): void };

/** Keeps a link to some gateway, and carries calls and subscriptions over it. */
export class Connection {
  status: ClientStatus = 'connecting';
  error: Error | null = null;
  user: User;
  /** That of the latest link. */
  welcome: Welcome | null = null;
  readonly environment: Environment;
  /** Called when `status`, `error`, `user` or `welcome` has changed. */
  readonly listeners: Listeners;
  readonly #credentials: Credentials;
  readonly #dialer: Dialer;
  readonly #lifetime = new AbortController();
  readonly #requests = new Map<number, Entry>();
  #link: GatewayLink | null = null;
  #pause: AbortController | undefined;
  #count = 0;

  constructor(credentials: Credentials, dialer: Dialer, user: User, reporter: Reporter) {
    this.environment = credentials.environment;
    this.listeners = new Listeners(reporter);
    this.user = user;
    this.#credentials = credentials;
    this.#dialer = dialer;
    void this.#run();
  }

  get signal(): AbortSignal {
    return this.#lifetime.signal;
  }

  /** Ends the pause before the next attempt. */
  hurry(): void {
    this.#pause?.abort();
  }

  /** Waits for a gateway until the deadline, and repeats the call if the link ends. */
  call(call: Call, options: WaitOptions): Promise<Answer> {
    return this.#call(call, options, false);
  }

  /** Rejects with `unreachable` if the link ends, or there is none after the first attempt. */
  async callOnce(call: Call, options: WaitOptions): Promise<Answer> {
    await this.reach();
    return this.#call(call, options, true);
  }

  /** Resolves when the first attempt has ended. Rejects unless the client is online then. */
  async reach(): Promise<Welcome> {
    if (this.status === 'connecting') {
      const ended = new Deferred<void>();
      await ended.reached.finally(this.listeners.add(() => ended.reach()));
    }
    this.signal.throwIfAborted();
    if (this.status === 'online' && this.welcome) return this.welcome;
    throw this.unreachable();
  }

  unreachable(): AccessError {
    const reason = this.error ? `: ${this.error.message}` : '';
    return new AccessError('unreachable', `no gateway serves this client${reason}`, {
      cause: this.error,
    });
  }

  subscribe(topic: Topic, handlers: Omit<Request, 'frame'>): { readonly id: number; stop(): void } {
    const id = ++this.#count;
    const remove = this.#add(id, { ...handlers, frame: { type: 'subscribe', id, topic } });
    return { id, stop: () => void (remove() && this.send({ type: 'unsubscribe', id })) };
  }

  /** Does nothing without a link. */
  send(frame: ClientFrame): void {
    this.#link?.channel.send(encodeFrame(frame));
  }

  close(): void {
    if (this.signal.aborted) return;
    const reason = new AccessError('aborted', 'the client is closed');
    this.#lifetime.abort(reason);
    this.#link?.end(reason);
    this.#link = null;
    this.#dialer.close();
    this.hurry();
    for (const entry of this.#requests.values()) entry.cancelRetry();
    this.#requests.clear();
    this.status = 'closed';
    this.listeners.emit();
  }

  async #call(
    call: Call,
    { signal: given, timeoutMs = TIMEOUT_MS }: WaitOptions,
    isOnce: boolean,
  ): Promise<Answer> {
    this.signal.throwIfAborted();
    const [id, answer] = [++this.#count, new Deferred<Answer>()];
    let [remove, throttled]: [() => unknown, Error?] = [() => {}];
    const send = (): Promise<Answer> => {
      if (isOnce && !this.#link) throw this.unreachable();
      remove = this.#add(id, {
        frame: { type: 'call', id, call },
        onAnswer: result => answer.reach(result),
        onError: error => answer.fail(error),
        onLost: () => isOnce && answer.fail(this.unreachable()),
        onThrottled: error => (throttled = error),
      });
      return answer.reached;
    };
    try {
      return await withSignals([given, this.signal], signal =>
        withTimeout(this.environment, { signal, timeoutMs }, AccessError, send),
      );
    } catch (error) {
      if (!(error instanceof AccessError) || error.code !== 'timeout') throw error;
      // The outcome is open in any case. These errors name the likely cause.
      throw this.status === 'online' ? (throttled ?? error) : this.unreachable();
    } finally {
      remove();
    }
  }

  #add(id: number, request: Request): () => boolean {
    const entry: Entry = { ...request, items: [], throttleCount: 0, cancelRetry: () => {} };
    if (!this.signal.aborted) this.#requests.set(id, entry);
    this.send(entry.frame);
    return () => {
      entry.cancelRetry();
      return this.#requests.delete(id);
    };
  }

  async #run(): Promise<void> {
    const { environment, signal } = this;
    for (let failureCount = 0; !signal.aborted; failureCount++) {
      const startMs = environment.now();
      const reason = await this.#attempt();
      if (signal.aborted) return;
      if (this.#link && environment.now() - startMs > SILENCE_MS) failureCount = 0;
      this.#onLost(reason);
      this.#pause = new AbortController();
      const pauseMs =
        backoffMs(environment, failureCount) * Math.min(1 + failureCount / 10, PATIENCE_MAX);
      if (!signal.aborted) await sleep(environment, pauseMs, this.#pause.signal);
    }
  }

  /** Resolves when the attempt has failed, or its link has ended. */
  async #attempt(): Promise<Error> {
    const { environment } = this;
    let link: GatewayLink | undefined;
    let cancel = (): void => {};
    const watch = (own: GatewayLink): void => {
      const leftMs = own.heardMs + SILENCE_MS - environment.now();
      if (leftMs > 0) cancel = environment.after(Math.ceil(leftMs), () => watch(own));
      else own.end(new AccessError('unreachable', `the gateway was silent for ${SILENCE_MS} ms`));
    };
    const open = async (signal: AbortSignal): Promise<GatewayLink> => {
      const own = (link = new GatewayLink(await this.#dialer.dial(signal), this.#credentials));
      const stop = onAbort(signal, () => own.end(signal.reason as Error));
      signal.throwIfAborted();
      watch(own);
      await own.open(signal, welcome => this.#onWelcome(own, welcome)).finally(stop);
      return own;
    };
    try {
      const own = await withTimeout(
        environment,
        { signal: this.signal, timeoutMs: DIAL_MS },
        AccessError,
        open,
      );
      return await own.ended.reached;
    } catch (error) {
      link?.end(error as Error);
      return error as Error;
    } finally {
      cancel();
    }
  }

  #onWelcome(link: GatewayLink, welcome: Welcome): (frame: GatewayFrame) => void {
    this.#link = link;
    this.welcome = welcome;
    this.user = welcome.user;
    this.status = 'online';
    this.error = null;
    for (const { frame } of this.#requests.values()) this.send(frame);
    this.listeners.emit();
    return frame => this.#onFrame(frame);
  }

  #onLost(reason: Error): void {
    this.#link = null;
    this.status = 'offline';
    this.error = reason;
    for (const entry of [...this.#requests.values()]) {
      entry.cancelRetry();
      entry.items = [];
      entry.onLost?.(reason);
    }
    this.listeners.emit();
  }

  #onFrame(frame: GatewayFrame): void {
    if (frame.type === 'user') {
      this.user = frame.user;
      return this.listeners.emit();
    }
    const entry = 'id' in frame ? this.#requests.get(frame.id) : undefined;
    if (!entry) return;
    if (frame.type === 'items') entry.items = entry.items.concat(frame.items);
    else if (frame.type === 'answer') {
      entry.onAnswer({ items: entry.items.splice(0).concat(frame.items), value: frame.value });
    } else if (frame.type === 'error' && !frame.isThrottled) entry.onError(errorOf(frame.failure));
    else if (frame.type === 'error') {
      const pauseMs = THROTTLE_MS + backoffMs(this.environment, entry.throttleCount++);
      entry.cancelRetry = this.environment.after(pauseMs, () => this.send(entry.frame));
      entry.onThrottled?.(errorOf(frame.failure));
    }
  }
}
