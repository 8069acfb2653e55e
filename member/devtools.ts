import { EventEmitter } from 'node:events';
import type { Readable, Writable } from 'node:stream';

type Message = {
  readonly id?: number;
  readonly sessionId?: string;
  readonly method?: string;
  readonly params?: unknown;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
};

type Pending = {
  readonly method: string;
  readonly session: string;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
  readonly timeoutMs: number;
  waitedMs: number;
};

/** How long a command may take. It includes the longest task of a busy page on a slow machine. */
export const CALL_TIMEOUT_MS = 60_000;

/** Timeouts count ticks, so that a machine that was suspended does not take its browser for hung. */
const TICK_MS = 500;

/** A command was not answered in time. */
export class NoAnswer extends Error {}

/** The browser's own session; each tab has another one. */
export const BROWSER_SESSION = '';

/** The format of `--remote-debugging-pipe` is JSON, with a zero byte after every message. */
export function writeMessage(output: Writable, message: object): void {
  output.write(`${JSON.stringify(message)}\0`);
}

export function readMessages(input: Readable, onMessage: (message: Message) => void): void {
  let partial = '';
  input.setEncoding('utf8').on('data', (chunk: string) => {
    const parts = chunk.split('\0');
    parts[0] = partial + parts[0];
    partial = parts.pop() ?? '';
    for (const text of parts) onMessage(JSON.parse(text) as Message);
  });
}

/**
 * A client of the Chrome DevTools Protocol over `--remote-debugging-pipe`.
 * An automation library would add many megabytes to every installation of the package. Unlike a port, the pipe is
 * closed to other users of the machine, and the browser exits when this process does.
 */
export class DevTools {
  readonly #output: Writable;
  readonly #pending = new Map<number, Pending>();
  readonly #events = new Map<string, EventEmitter>();
  readonly #ticker = setInterval(() => this.#tick(), TICK_MS).unref();
  #lastId = 0;
  #isClosed = false;

  constructor(input: Readable, output: Writable) {
    this.#output = output;
    readMessages(input, message => this.#take(message));
    input.on('close', () => this.#close());
    for (const stream of [input, output]) stream.on('error', () => this.#close());
  }

  /** Sends a command. Rejects if it is refused, if its session or the browser ends first, or with `NoAnswer`. */
  send<Result = unknown>(
    session: string,
    method: string,
    params: object = {},
    timeoutMs = CALL_TIMEOUT_MS,
  ): Promise<Result> {
    if (this.#isClosed) return Promise.reject(new Error(`${method}: the browser has ended`));
    const id = ++this.#lastId;
    const target = session === BROWSER_SESSION ? {} : { sessionId: session };
    writeMessage(this.#output, { id, method, params, ...target });
    return new Promise<unknown>((resolve, reject) => {
      this.#pending.set(id, { method, session, resolve, reject, timeoutMs, waitedMs: 0 });
    }) as Promise<Result>;
  }

  /** Listens to an event of a session. The event `detached` fires when a tab's session ends. */
  on<Params>(session: string, method: string, listener: (params: Params) => void): void {
    const events = this.#events.get(session) ?? new EventEmitter();
    this.#events.set(session, events.on(method, listener));
  }

  #take({ id, sessionId = BROWSER_SESSION, method, params, result, error }: Message): void {
    if (id !== undefined) {
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      if (error) pending?.reject(new Error(`${pending.method}: ${error.message}`));
      else pending?.resolve(result);
    } else if (method === 'Target.detachedFromTarget') {
      this.#detach((params as { sessionId: string }).sessionId);
    } else if (method !== undefined) this.#events.get(sessionId)?.emit(method, params);
  }

  #tick(): void {
    for (const [id, pending] of this.#pending) {
      pending.waitedMs += TICK_MS;
      if (pending.waitedMs <= pending.timeoutMs) continue;
      this.#pending.delete(id);
      pending.reject(new NoAnswer(`no answer within ${pending.timeoutMs / 1_000} s`));
    }
  }

  #detach(session: string): void {
    this.#rejectPending('the tab has ended', pending => pending.session === session);
    this.#events.get(session)?.emit('detached');
    this.#events.delete(session);
  }

  #close(): void {
    this.#isClosed = true;
    clearInterval(this.#ticker);
    this.#rejectPending('the browser has ended', () => true);
  }

  #rejectPending(why: string, isAffected: (pending: Pending) => boolean): void {
    for (const [id, pending] of this.#pending) {
      if (!isAffected(pending)) continue;
      this.#pending.delete(id);
      pending.reject(new Error(`${pending.method}: ${why}`));
    }
  }
}
