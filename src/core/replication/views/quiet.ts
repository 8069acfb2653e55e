import type { ReplicaConfig } from '../replica-contract.ts';

type Config = Pick<ReplicaConfig, 'quietMs' | 'postponeMsMax'>;

/**
 * Tells when moves that only improve the balance may start. People often arrive together, and each arrival changes
 * where cells belong. After the last arrival a cell can go straight to its final owner.
 */
export class Quiet {
  /** Whether any move is still to be made. Further changes then do not extend the longest wait. */
  isAwaited = false;
  readonly #config: Config;
  #firstMs = -Infinity;
  #lastMs = -Infinity;

  constructor(config: Config) {
    this.#config = config;
  }

  /** A peer near this one has come, gone, or changed its role. */
  onChange(nowMs: number): void {
    if (!this.isAwaited) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
  }

  hasCome(nowMs: number): boolean {
    const { quietMs, postponeMsMax } = this.#config;
    return nowMs - this.#lastMs >= quietMs || nowMs - this.#firstMs >= postponeMsMax;
  }
}
