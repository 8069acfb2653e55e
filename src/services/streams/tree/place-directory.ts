import type { Address, Offer, PlacesReply, PlacesRequest } from './messages.ts';
import { suits } from './subtree.ts';

/** A viewer connects to this many nodes, and takes one. */
const OFFERS_GIVEN = 3;
/** An offer that has been given out counts as used for this long. */
const GIVEN_MS = 500;
/** The requests a second that a waiting crowd may cause. */
const REQUESTS_PER_SECOND = 200;
const RETRY_MS_MIN = 300;
const RETRY_MS_MAX = 8_000;
const BROWSERS_MAX = 4_096;
const LOCAL_MAX = 4;

/** The source's answers to viewers that ask for a place. */
export class PlaceDirectory {
  /** The latest nodes of each browser, oldest first. Some of them may be gone. */
  readonly #browsers = new Map<string, Address[]>();
  readonly #source: { readonly address: Address; readonly browser: string };
  /** Until when each viewer counts as waiting. */
  readonly #waiting = new Map<Address, number>();
  readonly #given = new Map<Address, number>();
  #givenSinceMs = 0;

  constructor(source: { readonly address: Address; readonly browser: string }) {
    this.#source = source;
  }

  /** The viewers that have found no place and keep asking. */
  get waiting(): number {
    return this.#waiting.size;
  }

  answer(request: PlacesRequest, offers: readonly Offer[], nowMs: number): PlacesReply {
    const crowdMs = Math.round((1_000 * this.#waiting.size) / REQUESTS_PER_SECOND);
    const retryMs = Math.min(Math.max(RETRY_MS_MIN, crowdMs), RETRY_MS_MAX);
    if (request.isWaiting && this.#waiting.size < BROWSERS_MAX) {
      this.#waiting.set(request.address, nowMs + 2 * retryMs + 1_000);
    }
    return { offers: this.#choose(request, offers), local: this.#register(request), retryMs };
  }

  tick(nowMs: number): void {
    if (nowMs - this.#givenSinceMs < GIVEN_MS) return;
    this.#givenSinceMs = nowMs;
    this.#given.clear();
    for (const [address, untilMs] of this.#waiting) {
      if (nowMs > untilMs) this.#waiting.delete(address);
    }
  }

  /** The highest offers, except that a crowd is spread over all of them. */
  #choose({ address, strength }: PlacesRequest, offers: readonly Offer[]): Offer[] {
    const load = (offer: Offer): number =>
      (this.#given.get(offer.address) ?? 0) / (OFFERS_GIVEN * Math.max(1, offer.free));
    // A displacement makes another viewer move, so a free place at the same depth is better.
    const rank = (offer: Offer): number => offer.depth + 2 * load(offer) + (offer.free ? 0 : 0.5);
    const chosen = offers
      .filter(offer => offer.address !== address && suits(offer, strength) && load(offer) < 2)
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, OFFERS_GIVEN);
    for (const { address } of chosen) this.#given.set(address, (this.#given.get(address) ?? 0) + 1);
    return chosen;
  }

  /** Returns only nodes that asked before this one, so that two tabs never wait for each other. */
  #register({ address, browser }: PlacesRequest): Address[] {
    const known = this.#browsers.get(browser) ?? [];
    const index = known.indexOf(address);
    this.#browsers.delete(browser);
    this.#browsers.set(browser, index < 0 ? [...known, address].slice(-LOCAL_MAX) : known);
    const [oldest] = this.#browsers.keys();
    if (oldest !== undefined && this.#browsers.size > BROWSERS_MAX) this.#browsers.delete(oldest);
    const earlier = index < 0 ? known : known.slice(0, index);
    return browser === this.#source.browser ? [this.#source.address, ...earlier] : earlier;
  }
}
