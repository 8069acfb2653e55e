import type { PeerId } from '../core/kernel/machine.ts';
import { createMemoryLinks } from './link/memory-link.ts';
import { Switchboard } from './link/switchboard.ts';
import type { PeerDriver } from './driver.ts';
import type { LinkNegotiation, LinkNegotiationOptions } from './link/link.ts';
import type { LocalLinks, LocalLinksChoice } from './link/local-links.ts';
import type { PeerTunnels } from './tunnel/tunnel-calls.ts';

type PagePeer = { readonly id: PeerId; readonly driver: PeerDriver };

/**
 * The peers that one tab runs: its own, and those of closed siblings. Links between them are made in memory; a page
 * need not ask the browser for a connection to itself.
 */
export class PagePeers {
  readonly #peers = new Map<PeerId, PagePeer>();
  readonly #switchboard = new Switchboard();
  /** The negotiations of this page's peers, each with the peer at its other end. */
  readonly #negotiations = new Map<LinkNegotiation, PeerId>();
  /** When links to peers of other pages of this browser need no WebRTC. */
  readonly localLinks: LocalLinksChoice;
  /** Missing without a signaling server. */
  readonly tunnels: Promise<PeerTunnels | null> | undefined;

  constructor(localLinks: LocalLinksChoice = 'fallback', tunnels?: PagePeers['tunnels']) {
    this.localLinks = localLinks;
    this.tunnels = tunnels;
  }

  has(peer: PeerId): boolean {
    return this.#peers.has(peer);
  }

  driverOf(peer: PeerId): PeerDriver | null {
    return this.#peers.get(peer)?.driver ?? null;
  }

  add(peer: PagePeer): void {
    this.#peers.set(peer.id, peer);
    this.#cancelNegotiations(peer.id);
  }

  /** Removes this run of a peer; a later run of the same peer stays. */
  delete(peer: PagePeer): void {
    if (this.#peers.get(peer.id) !== peer) return;
    this.#peers.delete(peer.id);
    this.#cancelNegotiations(peer.id);
  }

  /** Whether any peer of this page has a link to a peer of another page. */
  get haveOthers(): boolean {
    return [...this.#peers.values()].some(({ driver }) =>
      [...driver.peer.links.openLinks.keys()].some(peer => !this.#peers.has(peer)),
    );
  }

  /** Opens a link from a peer of this page to `peer`: in memory if that is here too, and otherwise with `outside`. */
  negotiate(
    peer: PeerId,
    options: LinkNegotiationOptions,
    outside: Pick<LocalLinks, 'negotiate'>,
  ): LinkNegotiation {
    const negotiation = this.has(peer)
      ? this.#switchboard.negotiate(options)
      : outside.negotiate(peer, options);
    this.#negotiations.set(negotiation, peer);
    const forget = (): void => void this.#negotiations.delete(negotiation);
    negotiation.link.then(forget, forget);
    return negotiation;
  }

  /** Makes a first contact between two peers of this page. Rejects with `TabringError` `unreachable`. */
  async introduce(one: PagePeer, other: PagePeer): Promise<void> {
    const [link, otherLink] = createMemoryLinks();
    await Promise.all([one.driver.addLink(link), other.driver.addLink(otherLink)]);
  }

  /**
   * The peer has moved into this page, or out of it, so it cannot answer the kind of offer that was made before. The
   * core would repeat that offer until its timeout, and an adopted peer would get no place meanwhile.
   */
  #cancelNegotiations(peer: PeerId): void {
    for (const [negotiation, other] of this.#negotiations) if (other === peer) negotiation.cancel();
  }
}
