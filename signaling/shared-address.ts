/** The addresses of this many pages are compared at a time. */
const SAMPLE_COUNT = 100;

/** So many of them are nearly all. */
const SHARED_COUNT = 90;

const SHARED =
  "Nearly all visitors have the same address. If it is a proxy's, they all share the limits of one address. Pass --client-ip-header with the header in which your host sends the visitor's address.";

/**
 * Warns the operator once if the server cannot tell its visitors apart.
 *
 * Some hosts end `X-Forwarded-For` with an address of their own. One visitor can then use up the limits for everybody.
 * A class behind one router looks the same, so the server only warns, and keeps the limits.
 */
export class SharedAddressWatch {
  readonly #clientIpHeader: string | undefined;
  readonly #warn: (message: string) => void;
  /** The pages of the current sample, by address. */
  readonly #counts = new Map<string | null, number>();
  #pageCount = 0;
  #hasWarned = false;

  constructor(clientIpHeader: string | undefined, warn: (message: string) => void) {
    this.#clientIpHeader = clientIpHeader;
    this.#warn = warn;
  }

  /** A page has connected from this address, or from an unknown one. */
  add(address: string | null): void {
    if (this.#hasWarned) return;
    this.#counts.set(address, (this.#counts.get(address) ?? 0) + 1);
    this.#pageCount += 1;
    if (this.#pageCount < SAMPLE_COUNT) return;

    const warning = this.#judgeSample();
    this.#counts.clear();
    this.#pageCount = 0;
    if (warning === null) return;

    this.#hasWarned = true;
    this.#warn(warning);
  }

  #judgeSample(): string | null {
    const shared = [...this.#counts].find(([, count]) => count >= SHARED_COUNT);
    if (!shared) return null;
    if (shared[0] !== null) return SHARED;

    // Unknown addresses are normal in a private network. They are a mistake only if the operator has named a header.
    if (this.#clientIpHeader === undefined) return null;
    return `Nearly no visitor has a public address in the header ${this.#clientIpHeader}, so the limits of one address do not apply. Check the name in --client-ip-header.`;
  }
}
