import { TabringError } from '../../core/kernel/errors.ts';
import type { Environment } from '../platform/environment.ts';
import type { HandlerContext } from './messages.ts';

/** The deadline and signal of one run of a handler. Only a handler that reads `signal` costs a timer. */
export class HandlerRun {
  readonly context: HandlerContext;
  readonly #environment: Environment;
  readonly #controller = new AbortController();
  #cancelTimer: (() => void) | null = null;
  #isOver = false;

  constructor(withinMs: number, environment: Environment) {
    this.#environment = environment;
    const signal = (): AbortSignal => this.#signal();
    this.context = {
      deadlineMs: environment.now() + withinMs,
      get signal() {
        return signal();
      },
    };
  }

  abort(reason: TabringError): void {
    this.end();
    this.#controller.abort(reason);
  }

  /** The handler has returned: the signal no longer fires. */
  end(): void {
    this.#isOver = true;
    this.#cancelTimer?.();
  }

  #signal(): AbortSignal {
    if (!this.#isOver && !this.#cancelTimer) {
      const leftMs = this.context.deadlineMs - this.#environment.now();
      const expire = (): void => this.abort(new TabringError('timeout', 'the request timed out'));
      if (leftMs <= 0) expire();
      else this.#cancelTimer = this.#environment.after(leftMs, expire);
    }
    return this.#controller.signal;
  }
}
