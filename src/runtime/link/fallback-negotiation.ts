import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../clock.ts';
import { Deferred } from '../wait.ts';
import type { Link, LinkNegotiation, LinkNegotiationOptions } from './link.ts';
import { negotiateWebRtc } from './web-rtc.ts';

/** WebRTC opens a link on one machine in 20 to 80 ms. After this time a local link is tried as well. */
const WEB_RTC_FIRST_MS = 400;

/** A local link opens in a few milliseconds. After this time the other side is probably in another browser. */
const LOCAL_FIRST_MS = 150;

/** A page that is known to be in this browser may be busy, but a local link is enough for it. */
const LOCAL_HERE_MS = 1_000;

/** How long a local link may still take when WebRTC has failed. */
const LOCAL_LAST_MS = 2_000;

export type FallbackNegotiationOptions = LinkNegotiationOptions & {
  readonly clock: Clock;
  /** Try a local link at once and WebRTC later, instead of the reverse. */
  readonly isLocalFirst: boolean;
  /** Whether the other side is in this browser, which then decides the order; null if that cannot be known. */
  readonly isHere: Promise<boolean> | null;
  /** Opens a local link; only the initiator does. Keeps trying until the signal fires. */
  callLocally(signal: AbortSignal): Promise<Link>;
};

/**
 * Opens a link by WebRTC or locally, and tries the other kind as well when that takes too long; the first open link
 * is kept. The signals are those of WebRTC only.
 *
 * Invariants: 1. `link` is settled exactly once; 2. every other link that opens is closed.
 */
export class FallbackNegotiation implements LinkNegotiation {
  readonly #opened = new Deferred<Link>();
  readonly link = this.#opened.reached;
  readonly #options: FallbackNegotiationOptions;
  readonly #over = new AbortController();
  #webRtc: LinkNegotiation | null = null;
  #isCalling = false;

  constructor(options: FallbackNegotiationOptions) {
    this.#options = options;
    const { isInitiator, isLocalFirst, isHere } = options;
    if (!isInitiator) this.#connect();
    else if (isHere) {
      this.#callLocally(); // At once: where no page receives the call, it does no harm.
      void isHere.then(is =>
        is ? this.#after(LOCAL_HERE_MS, () => this.#connect()) : this.#connect(),
      );
    } else if (isLocalFirst) {
      this.#callLocally();
      this.#after(LOCAL_FIRST_MS, () => this.#connect());
    } else {
      this.#connect();
      this.#after(WEB_RTC_FIRST_MS, () => this.#callLocally());
    }
  }

  signal(data: string): void {
    this.#webRtc?.signal(data); // Signals that come before this side has made an offer are not answers.
  }

  cancel(): void {
    this.#fail(new TabringError('aborted', 'the negotiation of a link was cancelled'));
  }

  /** Accepts a local link that the other side has opened; false when there is a link already. */
  take(link: Link): boolean {
    if (this.#over.signal.aborted) return false;
    this.#end();
    this.#opened.reach(link);
    return true;
  }

  #connect(): void {
    if (this.#over.signal.aborted) return;
    const webRtc = negotiateWebRtc(this.#options);
    this.#webRtc = webRtc;
    webRtc.link.then(
      link => this.#takeOrClose(link),
      (error: unknown) => {
        // The answering side need not wait: a local link can be opened to it without this negotiation, too.
        if (!this.#options.isInitiator) return this.#fail(error);
        this.#callLocally();
        this.#after(LOCAL_LAST_MS, () => this.#fail(error));
      },
    );
  }

  #callLocally(): void {
    const { isInitiator, callLocally } = this.#options;
    if (!isInitiator || this.#isCalling || this.#over.signal.aborted) return;
    this.#isCalling = true;
    callLocally(this.#over.signal).then(
      link => this.#takeOrClose(link),
      () => {}, // The negotiation is over, or local links are not possible: WebRTC decides.
    );
  }

  #takeOrClose(link: Link): void {
    if (!this.take(link)) link.close();
  }

  #fail(error: unknown): void {
    if (this.#over.signal.aborted) return;
    this.#end();
    this.#opened.fail(error);
  }

  #end(): void {
    this.#over.abort();
    this.#webRtc?.cancel(); // Does not affect an open link.
  }

  /** Calls `callback` after this delay, unless the negotiation is over by then. */
  #after(delayMs: number, callback: () => void): void {
    if (this.#over.signal.aborted) return;
    const cancel = this.#options.clock.after(delayMs, callback);
    this.#over.signal.addEventListener('abort', cancel, { once: true });
  }
}
