import { pause } from '../bounded.ts';
import type { Health } from '../page/health.ts';
import { describeStatus, statusOf, type Problem, type Status } from './status.ts';

const LOOK_MS = 3_000;

/** Follows the status of the running peer's network, and logs each change. */
export class Monitor {
  readonly #network: string;
  readonly #report: (line: string) => void;
  #status: Status;

  constructor(network: string, report: (line: string) => void) {
    this.#network = network;
    this.#report = report;
    this.#status = statusOf(network, null);
  }

  get status(): Status {
    return this.#status;
  }

  /** Looks every few seconds until the signal fires. `look` resolves to null while no tab is on the ring. */
  async run(
    look: () => Promise<Health | null>,
    problems: () => readonly Problem[],
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted) {
      const health = await look();
      if (!signal.aborted) this.update(health, problems());
      await pause(LOOK_MS, signal);
    }
  }

  update(health: Health | null, problems: readonly Problem[] = []): void {
    const before = this.#status;
    const found = statusOf(this.#network, health, problems);
    // The time of the last backup matters most while it cannot be read.
    const lastBackup = found.lastBackup === 'unknown' ? before.lastBackup : found.lastBackup;
    this.#status = { ...found, lastBackup };
    const known = describeStatus(before);
    for (const line of describeStatus(this.#status)) {
      if (!known.includes(line)) this.#report(`status: ${line}`);
    }
    if (before.conflicts && found.conflicts === 0) this.#report('status: conflicts: none');
    const isSolved = before.problems.length > 0 && found.problems.length === 0;
    if (isSolved && found.isAvailable) this.#report('status: problems: none');
  }
}
