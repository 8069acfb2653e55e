import { Session } from 'node:inspector/promises';

/**
 * Counts the calls of functions in `src/services`, with V8's coverage.
 *
 * V8 misses some calls of functions that ran before the start. Which ones depends on its compiler and its garbage
 * collector. So the counter must start before the process loads the services, and it never stops.
 */
export class CallCounter {
  readonly #session = new Session();

  static async start(): Promise<CallCounter> {
    const counter = new CallCounter();
    counter.#session.connect();
    await counter.#session.post('Profiler.enable');
    await counter.#session.post('Profiler.startPreciseCoverage', { callCount: true });
    return counter;
  }

  /** The number of calls since the last `take`. */
  async take(): Promise<number> {
    const { result } = await this.#session.post('Profiler.takePreciseCoverage');
    return result
      .filter(({ url }) => url.includes('/src/services/'))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
  }
}
