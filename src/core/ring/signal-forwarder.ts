import type { Id } from '../kernel/identifier.ts';
import type { Outbox, PeerId, PeerRef } from '../kernel/machine.ts';
import { HOPS_MAX } from '../kernel/schema.ts';
import type { LinkMessage, LinkSignal, LinkUnreachable } from './link-message.ts';

/** What the forwarder needs from the link table. */
type Ports<Out> = {
  self(): PeerRef;
  /** Whether the link to the peer is open, and the peer is not suspected. */
  isUsable(peer: PeerId): boolean;
  /** The router's best linked peer towards a position, apart from those that were tried. */
  nextHop(position: Id, tried: readonly PeerId[]): PeerId | null;
  /** An offer of this peer has found no way to its receiver. */
  onUnreachable(message: LinkUnreachable, out: Out): void;
};

/**
 * Carries the signals of a negotiation between two peers that have no link yet, so that a peer on the ring needs
 * no server for further links. `LinkTable` passes it both this peer's own signals and those of other peers.
 *
 * Each peer sends a signal on by the first of these that is usable:
 *
 * 1. its own link to the receiver;
 * 2. a peer of the signal's `path`, which the sender expects to lead to the receiver;
 * 3. the next hop towards the receiver's position on the ring.
 *
 * Invariants:
 *
 * 1. A peer forwards a signal at most once on its way, and the way has at most `HOPS_MAX` peers.
 * 2. Delivery is not guaranteed, and nothing is repeated here. A peer that drops an offer tries to tell its sender.
 */
export class SignalForwarder<Out extends Pick<Outbox<LinkMessage, never>, 'send' | 'count'>> {
  readonly #ports: Ports<Out>;

  constructor(ports: Ports<Out>) {
    this.#ports = ports;
  }

  /** Sends a signal one hop towards its receiver. */
  forward(signal: LinkSignal, out: Out): void {
    const { isUsable, nextHop } = this.#ports;
    const self = this.#ports.self().peer;
    const isCircling = signal.trail.length >= HOPS_MAX || signal.trail.includes(self);
    if (isCircling) {
      this.#drop(signal, out);
      return;
    }

    const trail = [...signal.trail, self];
    if (isUsable(signal.to)) {
      out.send(signal.to, { ...signal, trail });
      return;
    }

    // Peers of the path that this one cannot reach are skipped.
    const index = signal.path.findIndex(isUsable);
    const named = signal.path[index];
    if (named) {
      out.send(named, { ...signal, trail, path: signal.path.slice(index + 1) });
      return;
    }

    // A receiver without a position cannot be searched for. Its own link was found unusable above.
    const next = signal.position === null ? null : nextHop(signal.position, trail);
    if (next === null || next === signal.to) {
      this.#drop(signal, out);
      return;
    }
    out.send(next, { ...signal, trail, path: [] });
  }

  /** Sends the report of a dropped offer one hop back towards the offer's sender, which may be this peer. */
  sendBack(message: LinkUnreachable, out: Out): void {
    const { self, isUsable, onUnreachable } = this.#ports;
    if (message.to === self().peer) {
      onUnreachable(message, out);
      return;
    }

    if (isUsable(message.to)) {
      out.send(message.to, message);
      return;
    }

    const index = message.path.findIndex(isUsable);
    const next = message.path[index];
    if (next === undefined) {
      out.count('link.noWayBack'); // The sender's request times out instead.
      return;
    }
    out.send(next, { ...message, path: message.path.slice(index + 1) });
  }

  /**
   * Drops a signal that has no way on. For an offer, its sender is told, so that it need not wait for its deadline.
   * The loss of another signal does not show that the negotiation has failed.
   */
  #drop(signal: LinkSignal, out: Out): void {
    out.count('link.signalLost');
    if (!signal.isOffer) return;

    const { to, from, session, trail } = signal;
    const path = [...trail].reverse();
    this.sendBack({ type: 'link.unreachable', from: to, to: from.peer, session, path }, out);
  }
}
