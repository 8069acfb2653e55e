import { TabringError } from '../../core/kernel/errors.ts';
import { newPageId } from '../bootstrap/page-id.ts';
import { Deferred } from '../wait.ts';
import { createMemoryLinks } from './memory-link.ts';
import type { Link, LinkNegotiation, LinkNegotiationOptions } from './link.ts';

/** The beginning of an initiator's signal; the rest is the token of its offer. */
const PREFIX = 'memory:';

type Offer = (link: Link) => void;

/**
 * Opens links between peers of one page. They are negotiated over the ring like all others, so that their peers see
 * no difference; but the signal contains only the token of an offer that is waiting here. A signal without a valid
 * token, as any from another page, fails its negotiation.
 */
export class Switchboard {
  readonly #offers = new Map<string, Offer>();

  /** Number of offers that have not been answered yet. */
  get offerCount(): number {
    return this.#offers.size;
  }

  negotiate(options: LinkNegotiationOptions): LinkNegotiation {
    return new MemoryNegotiation(this.#offers, options);
  }
}

/** Invariant: `link` is settled exactly once, after `timeoutMs` at the latest. */
class MemoryNegotiation implements LinkNegotiation {
  readonly #opened = new Deferred<Link>();
  readonly link = this.#opened.reached;
  readonly #offers: Map<string, Offer>;
  readonly #token: string | null;
  readonly #timer: ReturnType<typeof setTimeout>;

  constructor(offers: Map<string, Offer>, options: LinkNegotiationOptions) {
    const { isInitiator, timeoutMs, onSignal } = options;
    this.#offers = offers;
    this.#timer = setTimeout(() => this.#fail('the other side did not answer in time'), timeoutMs);
    this.#token = isInitiator ? newPageId() : null; // It cannot be guessed outside the page.
    if (this.#token === null) return;
    const text = PREFIX + this.#token;
    offers.set(this.#token, link => this.#settle(link));
    // Asynchronous like a browser's offer, because the caller does not have this negotiation yet.
    queueMicrotask(() => {
      if (this.#isOffered()) onSignal(text);
    });
  }

  signal(data: string): void {
    if (this.#token !== null) return this.#fail('both sides of the negotiation took the same role');
    const token = data.startsWith(PREFIX) ? data.slice(PREFIX.length) : '';
    const offer = this.#offers.get(token);
    if (!offer) return this.#fail('the other side made no offer in this page');
    this.#offers.delete(token);
    const [ours, theirs] = createMemoryLinks();
    offer(theirs);
    this.#settle(ours);
  }

  cancel(): void {
    this.#end(new TabringError('aborted', 'the negotiation of a link was cancelled'));
  }

  #isOffered(): boolean {
    return this.#token !== null && this.#offers.has(this.#token);
  }

  #settle(link: Link): void {
    clearTimeout(this.#timer);
    this.#opened.reach(link);
  }

  #fail(reason: string): void {
    this.#end(new TabringError('unreachable', `no link could be opened: ${reason}`));
  }

  #end(error: TabringError): void {
    clearTimeout(this.#timer);
    if (this.#token !== null) this.#offers.delete(this.#token);
    this.#opened.fail(error);
  }
}
