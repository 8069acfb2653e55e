import type { Simulation } from '../../simulation/index.ts';

/** Taken now, because a test may install fake timers later. */
const realTimeout = setTimeout.bind(globalThis);
const realClear = clearTimeout.bind(globalThis);

const STEP_MS = 5;

/** Fake timers that were installed before this module loaded do not hold a signal back. Only a timer keeps Node running. */
function realPause(delayMs: number): Promise<void> {
  return new Promise(resolve => {
    const timer = realTimeout(resolve, delayMs);
    AbortSignal.timeout(delayMs).addEventListener('abort', () => {
      realClear(timer);
      resolve();
    });
  });
}

/** Runs a simulation at about the speed of real time, so that a test needs no `drive`. */
export class Pacer {
  readonly #simulation: Simulation;
  readonly #running: Promise<void>;
  #pacing: Promise<void> | undefined;
  #hurryCount = 0;
  #isStopped = false;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#running = this.#run();
  }

  /** Runs as fast as possible until the work has settled. */
  async hurry<T>(work: () => Promise<T>): Promise<T> {
    this.#hurryCount++;
    try {
      return await work();
    } finally {
      this.#hurryCount--;
    }
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#simulation.drive(() => this.#pace(), { withinMs: Number.MAX_SAFE_INTEGER });
      } catch (error) {
        // As in a real page: the error is uncaught, and the peers continue.
        realTimeout(() => {
          throw error;
        });
      }
    }
  }

  /** One loop for all calls of `drive`: that of a failed call continues in the next. */
  #pace(): Promise<void> {
    const simulation = this.#simulation;
    const loop = async (): Promise<void> => {
      while (!this.#isStopped) {
        if (this.#hurryCount === 0) {
          await simulation.external(realPause(STEP_MS));
        }
        await simulation.sleep(STEP_MS);
      }
    };
    return (this.#pacing ??= loop());
  }
}
