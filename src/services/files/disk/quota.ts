/** The part of the origin's quota that files leave to the ring's store: a fifth, within these bounds. */
const RESERVE_BYTES_MIN = 256e6;
const RESERVE_BYTES_MAX = 2e9;

/** Explains a refusal to a user whose browser reports free space. */
export const RESERVE_TEXT = `files leave a reserve of the browser's quota to the network's other data, usually at least ${RESERVE_BYTES_MIN / 1e6} MB`;

/** A private window keeps its files in RAM, and a probe allocates it. So the first bytes need a smaller reserve. */
const FIRST_BYTES = 16e6;
const FIRST_RESERVE_BYTES = 32e6;

/** A measured quota is trusted for this long: it shrinks when other programs fill the device. */
const TRUST_MS = 60_000;

/** A probe that reaches the quota fills it for some milliseconds. So a full disk is measured at most this often. */
const FULL_MS = 5_000;

/** The quota that an origin needs to store this many bytes and keep the reserve. */
export function quotaFor(usageBytes: number): number {
  if (usageBytes <= FIRST_BYTES) return usageBytes + FIRST_RESERVE_BYTES;
  return usageBytes + Math.min(RESERVE_BYTES_MAX, Math.max(RESERVE_BYTES_MIN, usageBytes / 4));
}

/** The inverse of `quotaFor`: what an origin with this quota may store. */
export function capacityOf(quotaBytes: number): number {
  const reserve = Math.min(RESERVE_BYTES_MAX, Math.max(RESERVE_BYTES_MIN, quotaBytes / 5));
  const first = Math.min(FIRST_BYTES, quotaBytes - FIRST_RESERVE_BYTES);
  return Math.max(0, first, quotaBytes - reserve);
}

type Measured = { readonly quotaBytes: number; readonly isExact: boolean; readonly atMs: number };

/**
 * Says how much the origin may still store. Chromium hides the quota: `estimate` always reports 10 GiB more than is
 * used. So the quota is measured by growing an empty file, which writes nothing.
 */
export class Quota {
  readonly #probe: (bytes: number) => Promise<number>;
  #measured: Measured | null = null;

  constructor(probe: (bytes: number) => Promise<number>) {
    this.#probe = probe;
  }

  /** What may be stored beyond the present usage; negative if that is too high. Measured up to `wantedBytes`. */
  async freeBytes(wantedBytes: number): Promise<number> {
    const { usage = 0, quota = Infinity } = await navigator.storage.estimate();
    let measured = this.#trusted();
    const isSettled = measured?.isExact && performance.now() - measured.atMs < FULL_MS;
    if (!measured || (!isSettled && measured.quotaBytes < quotaFor(usage + wantedBytes))) {
      // Half as much again, so that a growing disk is seldom measured.
      const aim = usage + wantedBytes;
      const tried = Math.ceil(quotaFor(aim <= FIRST_BYTES ? FIRST_BYTES : aim * 1.5) - usage);
      const free = await this.#probe(Math.min(tried, quota - usage));
      measured = { quotaBytes: usage + free, isExact: free < tried, atMs: performance.now() };
      this.#measured = measured;
    }
    return capacityOf(measured.quotaBytes) - usage;
  }

  /** Like `freeBytes`, but from the browser's estimate, unless a measurement has reached the quota. */
  async estimatedFreeBytes(): Promise<number> {
    const { usage = 0, quota = 0 } = await navigator.storage.estimate();
    const measured = this.#trusted();
    return capacityOf(measured?.isExact ? measured.quotaBytes : quota) - usage;
  }

  #trusted(): Measured | null {
    const measured = this.#measured;
    return measured && performance.now() - measured.atMs < TRUST_MS ? measured : null;
  }
}
