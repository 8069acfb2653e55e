import type { PeerId } from '../kernel/machine.ts';
import type { Messaging } from '../messaging/messaging.ts';
import type { FailureDetector } from '../ring/failure-detector.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { Ring } from '../ring/ring.ts';
import type { FingerTable } from '../routing/finger-table.ts';
import type { LinkKeeper } from '../routing/link-keeper.ts';
import type { Router } from '../routing/router.ts';
import type { PeerOutbox } from './outbox.ts';
import type { RoutedPayload } from './protocol.ts';

/** A suspected peer's link is given up after this long without a sign of life. */
const SILENT_LINK_MS = 20_000;

type Parts = {
  readonly ring: Ring;
  readonly links: LinkTable;
  readonly detector: FailureDetector;
  readonly fingers: FingerTable;
  readonly linkKeeper: LinkKeeper;
  readonly router: Router<RoutedPayload>;
  readonly messaging: Messaging;
};

/** Tells the modules of a peer what a lost link, or a silent one, means for each of them. */
export class LostLinks {
  readonly #parts: Parts;
  readonly #out: PeerOutbox;
  readonly #suspectedSince = new Map<PeerId, number>();

  constructor(parts: Parts, out: PeerOutbox) {
    this.#parts = parts;
    this.#out = out;
  }

  /** Called on a new link, or a sign of life. */
  onAlive(peer: PeerId): void {
    this.#suspectedSince.delete(peer);
  }

  /** Called when a link has ended. A closed channel proves little: a neighbour gets the time to make a new one. */
  onDown(peer: PeerId, incarnation: number, isCertain: boolean): void {
    const { detector, linkKeeper, ring } = this.#parts;
    const out = this.#out;
    this.#suspectedSince.delete(peer); // The next link must not be given up for the silence of this one.
    if (!isCertain && linkKeeper.isAgreed(peer, out.now)) {
      this.#goOnWithout(peer); // A message sent just now may have crossed the end of the link.
      return detector.forget(peer);
    }
    if (!isCertain && ring.reconnect(peer, out)) {
      this.#goOnWithout(peer);
      return detector.onEvidence(peer, 'closed', out);
    }
    detector.forget(peer);
    this.#onLost(peer, incarnation, isCertain);
  }

  onSuspect(peer: PeerId, isCertain: boolean): void {
    const { links, ring } = this.#parts;
    // The peer may have no link just now: it was lost, and a new one is being made.
    const incarnation = links.incarnation(peer) ?? ring.knownIncarnation(peer) ?? 0;
    if (isCertain) {
      links.hangUp(peer, this.#out);
      return this.onDown(peer, incarnation, true);
    }
    this.#suspectedSince.set(peer, this.#out.now);
    this.#onLost(peer, incarnation, false);
  }

  /** Ends links of peers that have been silent for long: such a peer does not come back over the same link. */
  hangUpOnSilent(): void {
    const { links, detector } = this.#parts;
    for (const [peer, sinceMs] of this.#suspectedSince) {
      if (this.#out.now - sinceMs < SILENT_LINK_MS) continue;
      this.#suspectedSince.delete(peer);
      detector.forget(peer);
      // A link that is being made again is not affected.
      if (links.isOpen(peer)) links.hangUp(peer, this.#out);
    }
  }

  #onLost(peer: PeerId, incarnation: number, isCertain: boolean): void {
    const { ring, fingers } = this.#parts;
    ring.onSuspect(peer, incarnation, isCertain, this.#out);
    if (!isCertain) {
      const finger = fingers.finger(peer);
      if (finger) ring.onFingerLost(finger, this.#out);
    }
    this.#goOnWithout(peer);
  }

  /** Messages that went over the link to this peer take another way. */
  #goOnWithout(peer: PeerId): void {
    const { fingers, router, messaging } = this.#parts;
    fingers.onLost(peer, this.#out);
    router.onLost(peer, this.#out);
    messaging.onLost(peer, this.#out);
  }
}
