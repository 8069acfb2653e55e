import { inNextTask } from '../../runtime/next-task.ts';
import type { Timeline } from './timeline.ts';

type Driver = {
  readonly isImplicit: boolean;
  isDone: boolean;
  finish(): void;
  fail(error: unknown): void;
};

/** Resolves when all promise reactions that are due have run. It uses no timer, because a test may have faked those. */
function afterMicrotasks(): Promise<void> {
  return new Promise(resolve => inNextTask(resolve));
}

/**
 * Runs asynchronous code in virtual time. After each event that reaches such code, the loop lets all promises settle
 * before it takes the next event. So the order of everything depends on the seed alone.
 */
export class EventLoop {
  readonly #time: Timeline;
  readonly #drivers = new Set<Driver>();
  /** Real work, in the order in which it began. Each entry resolves to the function that delivers the result. */
  readonly #external: Promise<() => void>[] = [];
  readonly #errors: unknown[] = [];
  #isRunning = false;
  #isAwake = false;

  constructor(time: Timeline) {
    this.#time = time;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Whether a call of `drive` is under way, which decides when time stops. */
  get isDriven(): boolean {
    return [...this.#drivers].some(({ isImplicit }) => !isImplicit);
  }

  /** Like `drive`, for a call that is made outside it. */
  advance<T>(work: () => Promise<T>, withinMs: number): Promise<T> {
    return this.drive(work, withinMs, { isImplicit: true });
  }

  sleep(durationMs: number): Promise<void> {
    return new Promise(resolve =>
      this.#time.after(durationMs, () => {
        this.wake();
        resolve();
      }),
    );
  }

  /** See `Simulation.drive`. */
  drive<T>(work: () => Promise<T> | T, withinMs: number, { isImplicit = false } = {}): Promise<T> {
    return new Promise((resolve, reject) => {
      const driver: Driver = {
        isImplicit,
        isDone: false,
        finish: () => {},
        fail: reject,
      };
      const end = (finish: () => void): void => {
        if (!driver.isDone) Object.assign(driver, { isDone: true, finish });
        this.wake();
      };
      this.#drivers.add(driver);
      if (!this.#isRunning) void this.#run();
      this.#time.after(withinMs, () => end(() => reject(tooLong(withinMs))));
      new Promise<T>(settle => settle(work())).then(
        value => end(() => resolve(value)),
        (error: unknown) => end(() => reject(error)),
      );
      this.wake();
    });
  }

  /** The current event has reached asynchronous code. */
  wake(): void {
    this.#isAwake = true;
  }

  /** Ends the run with this error. */
  fail(error: unknown): void {
    this.#errors.push(error);
    this.wake();
  }

  /** See `Environment.external`. Results are delivered in the order of the calls, whichever work ends first. */
  external<T>(work: Promise<T>): Promise<T> {
    if (!this.#isRunning) return work;
    this.wake();
    return new Promise(resolve => {
      const deliver = () => (): void => resolve(work);
      this.#external.push(work.then(deliver, deliver));
    });
  }

  /** Rejects unless the loop runs now or starts in this task: a call would otherwise wait forever without a hint. */
  async checkRunning(): Promise<void> {
    if (!this.#isRunning) await afterMicrotasks();
    if (this.#isRunning) return;
    throw new Error(
      'virtual time is stopped: make this call inside simulation.drive(async () => …)',
    );
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      for (;;) {
        await this.#settle();
        if (this.#errors.length > 0) throw this.#errors.splice(0)[0];
        const done = [...this.#drivers].filter(({ isDone }) => isDone);
        for (const driver of done) {
          this.#drivers.delete(driver);
          driver.finish();
        }
        if (this.#drivers.size === 0) return;
        this.#isAwake = done.length > 0;
        while (!this.#isAwake) this.#time.happen();
      }
    } catch (error) {
      for (const driver of this.#drivers) driver.fail(error);
      this.#drivers.clear();
    } finally {
      this.#isRunning = false;
    }
  }

  async #settle(): Promise<void> {
    await afterMicrotasks();
    for (let next = this.#external.shift(); next; next = this.#external.shift()) {
      (await next)();
      await afterMicrotasks();
    }
  }
}

function tooLong(withinMs: number): Error {
  return new Error(
    `simulation.drive did not finish within ${withinMs} ms of virtual time. ` +
      'Raise withinMs, or check that it awaits no call of a crashed tab, no join that waits for data, no real timer, ' +
      'and no real I/O outside simulation.external',
  );
}
