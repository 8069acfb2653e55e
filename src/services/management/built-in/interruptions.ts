import { sleep } from '../../../kit/waiting.ts';
import type { Kit } from '../kit.ts';

/** Time for the reply to a command to leave this tab. */
const REPLY_MS = 250;

/** Runs work that interrupts this tab's peer, one piece at a time, after the command for it has been answered. */
export class Interruptions {
  readonly #kit: Kit;
  #isBusy = false;

  constructor(kit: Kit) {
    this.#kit = kit;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Does nothing while earlier work is under way: its loop will give the command again. */
  start(loop: string, work: () => unknown): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    void this.#run(loop, work);
  }

  async #run(loop: string, work: () => unknown): Promise<void> {
    await sleep(this.#kit.ring.environment, REPLY_MS, this.#kit.signal);
    try {
      if (!this.#kit.signal.aborted) await work();
    } catch (error) {
      this.#kit.fail(loop, error);
    } finally {
      this.#isBusy = false;
    }
  }
}
