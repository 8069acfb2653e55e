import { isRetryable } from '../../kit/errors.ts';
import { doubledMs } from '../../kit/waiting.ts';
import type { Site } from './site.ts';

/** The pause before an exchange. It lets a group show its first rows, and gathers changes. */
const PAUSE_MS = 1_000;
const PAUSE_MS_MAX = 5 * 60_000;

/** A link ends before the device that has changed it has sent the new one. So this many further exchanges look for it. */
const LOOK_COUNT = 4;

interface Work {
  sync(): Promise<void>;
  /** Whether a group has no working link. */
  lacksLink(): boolean;
}

/** Decides when a list is exchanged without a call: soon after a reason, and again after a failure that may pass. */
export class SyncSchedule {
  readonly #environment: Site['environment'];
  readonly #work: Work;
  #failureCount = 0;
  #looksLeft = 0;
  #isStopped = false;
  #cancel = (): void => {};

  constructor(environment: Site['environment'], work: Work) {
    this.#environment = environment;
    this.#work = work;
  }

  soon(): void {
    this.#failureCount = 0;
    this.#after(0);
  }

  onLinkEnded(): void {
    this.#looksLeft = LOOK_COUNT;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  #after(doublingCount: number): void {
    if (this.#isStopped) return;

    this.#cancel();
    const delayMs = doubledMs(PAUSE_MS, doublingCount, PAUSE_MS_MAX);
    this.#cancel = this.#environment.after(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    try {
      await this.#work.sync();
    } catch (error) {
      // The list's state has the failure.
      this.#failureCount += 1;
      if (isRetryable(error)) this.#after(this.#failureCount);
      return;
    }

    this.#failureCount = 0;
    if (this.#looksLeft === 0 || !this.#work.lacksLink()) return;
    this.#looksLeft -= 1;
    this.#after(LOOK_COUNT - this.#looksLeft);
  }
}
