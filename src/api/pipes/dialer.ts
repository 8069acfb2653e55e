import { TabringError } from '../../core/kernel/errors.ts';
import { remember, type PeerId } from '../../core/kernel/machine.ts';
import type { PeerEvent } from '../../core/peer/contract.ts';
import type { PipeLink } from '../../runtime/link/pipe-link.ts';
import { Deferred, pause } from '../../runtime/wait.ts';
import type { GivingUp } from '../calls/give-up.ts';
import type { PipePriority } from './pipe.ts';
import type { PipePorts } from './ports.ts';

/** A peer that has just joined or moved may not be found at the first attempt. */
const DIAL_COUNT_MAX = 3;

/** The pause between attempts, and the interval at which a negotiation is checked. */
const CHECK_MS = 250;

/** How long a pair without a route is not dialed again: each attempt holds a connection for seconds. */
const NO_ROUTE_MS = 60_000;
const NO_ROUTE_COUNT_MAX = 1_024;

type Waiter = { readonly peer: PeerId; readonly linked: Deferred<void> };

/** Makes links for pipes. A `live` pipe needs a direct one; a `bulk` pipe also takes a tunnel. */
export class Dialer {
  readonly #ports: PipePorts;
  readonly #waiters = new Set<Waiter>();
  /** Runs of peers that answered an offer, but could not be linked directly. */
  readonly #noRoutes = new Map<
    PeerId,
    { readonly incarnation: number; readonly untilMs: number; readonly hasTunnel: boolean }
  >();

  constructor(ports: PipePorts) {
    this.#ports = ports;
  }

  /** Resolves to an open link to a peer that is not suspected. Rejects with `unreachable`, or as `patience` does. */
  async link(peer: PeerId, priority: PipePriority, patience: GivingUp): Promise<PipeLink> {
    const { environment } = this.#ports;
    let dialCount = 0;
    for (;;) {
      const { driver } = await Promise.race([this.#ports.ready(), patience.givenUp]);
      const link = driver?.pipeLink(peer);
      const isFit = link?.isOpen && !(link.isTunnel && priority === 'live');
      if (isFit && !driver?.peer.detector.isSuspected(peer)) return link;
      // Dialing during a negotiation repeats its signals, at intervals that the link table chooses.
      const isNew = !driver?.peer.links.dialingPeers.includes(peer);
      if (isNew) dialCount += 1;
      const dial = async (): Promise<void> => {
        await this.#checkRoute(peer, priority, patience);
        if (dialCount > DIAL_COUNT_MAX) {
          throw new TabringError('unreachable', 'the peer is not on the ring, or does not answer');
        }
        await this.#ports.call({ type: 'dial', peer, isFresh: isNew && dialCount > 1 }, patience);
        await Promise.race([pause(environment, CHECK_MS), patience.givenUp]);
      };
      await this.#unlessLinked(peer, dial);
    }
  }

  onEvent(event: PeerEvent): void {
    const hasFailed = event.type === 'link.failed' || event.type === 'link.noRoute';
    if (hasFailed && event.answeredBy !== undefined) {
      const untilMs = this.#ports.environment.now() + NO_ROUTE_MS;
      const hasTunnel = this.#ports.driver()?.pipeLink(event.peer)?.isTunnel === true;
      const noRoute = { incarnation: event.answeredBy, untilMs, hasTunnel };
      remember(this.#noRoutes, event.peer, noRoute, NO_ROUTE_COUNT_MAX);
    } else if (event.type === 'link.up' || event.type === 'detector.alive') {
      if (this.#ports.driver()?.peer.links.isRelayed(event.peer)) return; // It carries no pipes.
      this.#noRoutes.delete(event.peer);
      for (const waiter of this.#waiters) if (waiter.peer === event.peer) waiter.linked.reach();
    }
  }

  /** Throws `unreachable` if a link to the peer's current run has failed recently. */
  async #checkRoute(peer: PeerId, priority: PipePriority, patience: GivingUp): Promise<void> {
    const noRoute = this.#noRoutes.get(peer);
    if (!noRoute || noRoute.untilMs <= this.#ports.environment.now()) return;
    if (noRoute.hasTunnel && priority === 'bulk') return; // A new tunnel may open.
    const result = await this.#ports.call({ type: 'resolve', peer }, patience);
    const ref = result.type === 'resolved' ? result.ref : null;
    if (ref && ref.incarnation > noRoute.incarnation) return;
    const text =
      'no direct link to the peer could be opened; the network may need a STUN or TURN server';
    throw new TabringError('unreachable', text);
  }

  /** Settles like the work, but resolves as soon as the peer has a link or is heard again. */
  async #unlessLinked(peer: PeerId, work: () => Promise<void>): Promise<void> {
    const waiter = { peer, linked: new Deferred<void>() };
    this.#waiters.add(waiter);
    await Promise.race([work(), waiter.linked.reached]).finally(() => this.#waiters.delete(waiter));
  }
}
