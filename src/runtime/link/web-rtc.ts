import { Part } from '../part.ts';
import { throwIfAborted, unlessAborted } from '../wait.ts';
import type { Link, LinkNegotiation, LinkNegotiationOptions } from './link.ts';

/** simple-peer and the code that makes links with it. A tab that is alone loads them after it has joined. */
export const webRtcPart = new Part(() => import('./simple-peer-link.ts'));

/** Maximum number of signals that wait for the part: a description and the candidates of two hosts are far fewer. */
const EARLY_SIGNAL_COUNT_MAX = 64;

/** Opens a link to another page by WebRTC, as soon as the part for it is loaded, and the ICE servers are known. */
export function negotiateWebRtc(options: LinkNegotiationOptions): LinkNegotiation {
  const { iceServers } = options;
  const part = webRtcPart.loaded;
  if (part === null || 'get' in iceServers) return new EarlyNegotiation(options);
  return part.negotiateSimplePeer({ ...options, iceServers });
}

/** A negotiation that began before it could. Settles like the real one that follows. */
class EarlyNegotiation implements LinkNegotiation {
  readonly link: Promise<Link>;
  readonly #signals: string[] = [];
  #negotiation: LinkNegotiation | null = null;
  readonly #cancelled = new AbortController();

  constructor(options: LinkNegotiationOptions) {
    this.link = this.#negotiate(options);
    this.link.catch(() => {}); // A caller that cancels need not await the link as well.
  }

  signal(data: string): void {
    if (this.#negotiation) this.#negotiation.signal(data);
    else if (this.#signals.length < EARLY_SIGNAL_COUNT_MAX) this.#signals.push(data);
  }

  cancel(): void {
    this.#cancelled.abort();
    this.#negotiation?.cancel();
  }

  async #negotiate(options: LinkNegotiationOptions): Promise<Link> {
    const late = AbortSignal.any([this.#cancelled.signal, AbortSignal.timeout(options.timeoutMs)]);
    const given = options.iceServers;
    const needed = Promise.all([webRtcPart.load(), 'get' in given ? given.get() : given]);
    const [{ negotiateSimplePeer }, iceServers] = await unlessAborted(needed, late);
    throwIfAborted(late);
    this.#negotiation = negotiateSimplePeer({ ...options, iceServers });
    for (const data of this.#signals.splice(0)) this.#negotiation.signal(data);
    return this.#negotiation.link;
  }
}
