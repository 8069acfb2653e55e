/** A shorter transfer is not worth a message, and a longer one is reported this often. */
const REPORT_MS = 500;

/** The size of the blocks is known only after the records, so these stand for a fixed share of a download. */
const RECORDS_SHARE = 0.25;

export type OnProgress = (share: number) => void;

/** The listeners for the two steps of a log's download. */
export function stepsOf(onProgress?: OnProgress): Record<'records' | 'blocks', OnProgress> {
  return {
    records: share => onProgress?.(RECORDS_SHARE * share),
    blocks: share => onProgress?.(RECORDS_SHARE + (1 - RECORDS_SHARE) * share),
  };
}

/** How far a long transfer of a log has got. */
export class TransferProgress {
  /** From 0 to 1; null while no long transfer is under way. */
  share: number | null = null;
  readonly #clock: { now(): number };
  readonly #onChanged: () => void;
  #reportedMs: number;

  constructor(clock: { now(): number }, onChanged: () => void) {
    this.#clock = clock;
    this.#onChanged = onChanged;
    this.#reportedMs = clock.now();
  }

  /** Null ends the transfer. */
  readonly advance = (share: number | null): void => {
    const nowMs = this.#clock.now();
    const isDue = share === null || nowMs >= this.#reportedMs + REPORT_MS;
    if (!isDue || share === this.share) return;
    this.share = share;
    this.#reportedMs = nowMs;
    this.#onChanged();
  };
}
