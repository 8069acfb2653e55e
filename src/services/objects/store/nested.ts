import type { Environment } from '../../../index.ts';
import { SerialQueue } from '../../../kit/serial-queue.ts';
import { WatchedCalls } from '../../../kit/unawaited.ts';
import { sleep } from '../../../kit/waiting.ts';
import { invalid } from '../errors.ts';

/** The calls that one method makes through `in`, including those that it does not await. */
export class Nested {
  /** The calls run one at a time, so that each can be taken back. */
  readonly #turns = new SerialQueue();
  readonly #calls = new WatchedCalls({ isSilent: true });
  #isOver = false;

  /** The first call that has failed without being awaited. */
  get failure(): WatchedCalls['failure'] {
    return this.#calls.failure;
  }

  /** `prepare` checks the call and copies its arguments at once. It returns the function that runs the call. */
  add<T>(prepare: () => () => Promise<T>): Promise<T> {
    if (this.#isOver) {
      return Promise.reject(invalid('in cannot be used after its method has returned'));
    }
    const start = async (): Promise<T> => this.#turns.take(prepare());
    return this.#calls.add(start());
  }

  /** The method has returned. Waits for its open calls, and for those that their continuations make. */
  async end(timers: Pick<Environment, 'after'>): Promise<void> {
    this.#calls.onReturned();
    while (this.#calls.hasOpen) {
      await this.#turns.ended;
      await sleep(timers, 0);
    }
    this.#isOver = true;
  }
}
