import type { PeerId } from '../../core/kernel/machine.ts';
import { BulkQueue } from '../../core/peer/bulk-queue.ts';
import type { PeerInput } from '../../core/peer/contract.ts';
import { encodeMessage, type PeerMessage } from '../../core/peer/protocol.ts';
import { FRAME_BYTES, type Bandwidth, type Transit } from './bandwidth.ts';
import { addressOf, type Network, type Node } from './network.ts';

/** One run of one peer, as its links see it. */
export interface LinkEnd extends Node {
  /** The links that this end considers open, by the peer at the other end. */
  readonly links: Map<PeerId, Link>;
  readonly isOver: boolean;
}

type Held = { readonly input: PeerInput; readonly isBulk: boolean };

type Transfer = { readonly queue: BulkQueue; readonly left: { input: PeerInput; bytes: number }[] };

/** The frames of pipes in one direction of a link. */
export interface PipeLane {
  /** Sends the frames that were held during a cut. */
  flush(): void;
  /** The link has ended at the sending end. */
  end(): void;
}

/** One direction of a link. */
type Lane = {
  readonly to: LinkEnd;
  /** The last time of arrival: later messages do not arrive earlier, so the order is kept. */
  lastArrivalMs: number;
  /** The same for `bulk` messages. */
  lastBulkMs: number;
  isCut: boolean;
  /** Whether the lane was stalled explicitly, besides the effects of the network. */
  isStalled: boolean;
  held: Held[];
  /** Only with a limited rate: the unconfirmed bulk, and the messages whose frames are still to be sent. */
  transfer?: Transfer;
  /** Missing until pipes use the link. */
  pipes?: PipeLane;
};

export type Link = {
  readonly a: LinkEnd;
  readonly b: LinkEnd;
  readonly toA: Lane;
  readonly toB: Lane;
  readonly isTunnel: boolean;
  /** The direct link for which this tunnel stands in. */
  readonly standby: Link | undefined;
  /** A tunnel that a direct link has replaced still delivers the messages on their way. */
  isReplaced: boolean;
  /** Whether the link is permanently dead, but neither end has noticed. */
  isLost: boolean;
  isOver: boolean;
  /** Number of times that it was cut, so that a failure scheduled for an earlier cut can be ignored. */
  cutCount: number;
};

/** The direction of the link in which this end sends. */
export function laneFrom(link: Link, from: LinkEnd): Lane {
  return link.a === from ? link.toB : link.toA;
}

/** What the links need of their environment. */
export interface LinkWorld {
  now(): number;
  readonly bandwidth: Bandwidth;
  at(atMs: number, happening: () => void): void;
  step(end: LinkEnd, input: PeerInput): void;
  /** Whether WebRTC between the two is blocked. */
  needsTunnel(a: LinkEnd, b: LinkEnd): boolean;
  /** A link has failed: neither end has hung up. */
  onLinkFailed(): void;
}

/** Factor for the delay of `bulk` messages. */
const BULK_DELAYS = 3;

/** Maximum difference between the times at which the two ends notice a failure, relative to the time that it takes. */
const FAILURE_SPREAD = 0.1;

/**
 * Links as data channels behave (SCTP over ICE): reliable and in order while open. Messages sent during a cut are
 * held, and delivered in order if the cut ends soon. If it lasts, the link fails at both ends, and the held messages
 * are lost.
 */
export class LinkLayer {
  readonly #network: Network;
  readonly #world: LinkWorld;

  constructor(network: Network, world: LinkWorld) {
    this.#network = network;
    this.#world = world;
  }

  /** Opens a link between two ends, unless they have a live one of the kind that they need. */
  open(a: LinkEnd, b: LinkEnd): void {
    const known = a.links.get(b.id);
    const isTunnel = this.#world.needsTunnel(a, b);
    const isLive = known && !known.isOver && known === b.links.get(a.id) && !known.isLost;
    if (isLive && known.isTunnel === isTunnel) return;
    if (isLive) known.isReplaced = known.isTunnel;
    const link: Link = {
      a,
      b,
      toA: { to: a, lastArrivalMs: 0, lastBulkMs: 0, isCut: false, isStalled: false, held: [] },
      toB: { to: b, lastArrivalMs: 0, lastBulkMs: 0, isCut: false, isStalled: false, held: [] },
      isTunnel,
      standby: isLive && isTunnel ? known : undefined,
      isReplaced: false,
      isLost: false,
      isOver: false,
      cutCount: 0,
    };
    for (const [end, old] of [
      [a, known],
      [b, b.links.get(a.id)],
    ] as const) {
      if (!old) continue;
      old.isOver = !isLive;
      laneFrom(old, end).pipes?.end();
    }
    a.links.set(b.id, link);
    b.links.set(a.id, link);
    this.#refresh(link);
  }

  /** Replaces a tunnel by the direct link for which it stands in. Returns false if that link has failed. */
  resume(a: LinkEnd, b: LinkEnd): boolean {
    const tunnel = a.links.get(b.id);
    const direct = tunnel?.standby;
    if (!direct || direct.isOver || b.links.get(a.id) !== tunnel) return false;
    tunnel.isReplaced = true;
    for (const end of [a, b]) laneFrom(tunnel, end).pipes?.end();
    a.links.set(b.id, direct);
    b.links.set(a.id, direct);
    this.#refresh(direct);
    return true;
  }

  /**
   * Sends a message. Returns false, and sends nothing, when the sender has no link. `isBulk`: later messages may
   * arrive earlier.
   */
  send(from: LinkEnd, to: PeerId, input: PeerInput, isBulk = false): boolean {
    const link = from.links.get(to);
    if (!link) return false;
    const lane = laneFrom(link, from);
    if (lane.isCut || lane.isStalled) lane.held.push({ input, isBulk });
    else this.#launch(link, from, lane, { input, isBulk });
    return true;
  }

  /** Sends on the media channel: unordered, and lost while the link is cut. Returns false without a link. */
  sendLossy(from: LinkEnd, to: PeerId, bytes: number, onArrival: (end: LinkEnd) => void): boolean {
    const link = from.links.get(to);
    if (!link) return false;
    const lane = laneFrom(link, from);
    if (link.isOver || lane.isCut || lane.isStalled) return true;

    const leftMs = this.#world.bandwidth.leave(transitOf(from, lane.to, () => bytes));
    this.#world.at(leftMs + this.#network.delayMs(from, lane.to), () => {
      if (!lane.to.isOver && lane.to.links.get(from.id) === link) onArrival(lane.to);
    });
    return true;
  }

  /** Sends a message frame by frame if it is bulk and the network limits the rate; otherwise returns false. */
  transfer(from: LinkEnd, to: PeerId, message: PeerMessage): boolean {
    const link = from.links.get(to);
    const rate = this.#network.bulkBytesPerSecond;
    if (!link || rate === null) return false;
    const lane = laneFrom(link, from);
    const world = this.#world;
    const step = (end: LinkEnd, input: PeerInput): void => {
      if (!end.isOver) world.step(end, input);
    };
    const { queue, left } = (lane.transfer ??= {
      queue: new BulkQueue(report =>
        world.at(world.now(), () => step(from, { type: 'bulk', ...report })),
      ),
      left: [],
    });
    const bytes = encodeMessage(message);
    const way = queue.classify(message, bytes);
    if (way !== 'bulk') return way === 'duplicate';
    queue.add(message, bytes);
    left.push({ input: { type: 'plainMessage', from: from.id, message }, bytes: bytes.length });
    const sendFrame = (): void => {
      const [first] = left;
      if (!first) return;
      world.at(world.now() + (1_000 * Math.min(first.bytes, FRAME_BYTES)) / rate, () => {
        if (link.isOver || from.isOver || from.links.get(to) !== link) return;
        if (lane.isCut || lane.isStalled || lane.to.isOver) return sendFrame();
        first.bytes -= FRAME_BYTES;
        const isLast = first.bytes <= 0;
        if (isLast) left.shift();
        this.send(from, to, isLast ? first.input : { type: 'linkHeard', peer: from.id });
        const roundTripMs = 2 * this.#network.delayMs(from, lane.to);
        world.at(world.now() + roundTripMs, () => queue.onProgress(Number(isLast), world.now()));
        this.send(lane.to, from.id, { type: 'linkHeard', peer: to });
        sendFrame();
      });
    };
    if (left.length === 1) sendFrame();
    return true;
  }

  /** Closes a link from one end; the other end notices after all messages sent before. */
  hangUp(from: LinkEnd, to: PeerId): void {
    const link = from.links.get(to);
    if (!link) return;
    from.links.delete(to);
    const lane = laneFrom(link, from);
    lane.pipes?.end();
    if (lane.isCut) return; // The other end finds out when the link fails.
    lane.lastArrivalMs = Math.max(lane.lastArrivalMs, lane.lastBulkMs);
    this.#whenArrived(link, from, null, () => this.#down(link, lane.to, from.id));
  }

  /** Closes the channel; both ends notice at once. */
  drop(a: LinkEnd, b: LinkEnd): boolean {
    const link = a.links.get(b.id);
    if (!link || link.isOver) return false;
    link.isOver = true;
    this.#world.onLinkFailed();
    this.#down(link, a, b.id);
    this.#down(link, b, a.id);
    return true;
  }

  /** Makes a link drop all messages; neither end notices until the link fails. */
  lose(a: LinkEnd, b: LinkEnd): boolean {
    const link = a.links.get(b.id);
    if (!link || link.isOver) return false;
    link.isLost = true;
    this.#refresh(link);
    return true;
  }

  /** Stalls one direction of a link, or releases it. */
  stall(from: LinkEnd, to: PeerId, isStalled: boolean): boolean {
    const link = from.links.get(to);
    if (!link || link.isOver) return false;
    const lane = laneFrom(link, from);
    lane.isStalled = isStalled;
    this.#flush(link, lane);
    return true;
  }

  /** Updates which links are cut, after a change of the network. The peer of a vault is not among `ends`. */
  refresh(ends: Iterable<LinkEnd>): void {
    for (const end of ends) {
      for (const link of end.links.values()) {
        if (link.a === end || link.a.runner) this.#refresh(link);
      }
    }
  }

  #refresh(link: Link): void {
    const wasCut = link.toA.isCut || link.toB.isCut;
    const a = addressOf(link.a);
    const b = addressOf(link.b);
    const isDead = link.isLost || (!link.isTunnel && this.#world.needsTunnel(link.a, link.b));
    link.toA.isCut = isDead || this.#network.isCut(b, a);
    link.toB.isCut = isDead || this.#network.isCut(a, b);
    this.#flush(link, link.toA);
    this.#flush(link, link.toB);
    const isCut = link.toA.isCut || link.toB.isCut;
    if (!isCut && wasCut) link.cutCount += 1;
    if (isCut && !wasCut) this.#failLater(link);
  }

  #flush(link: Link, lane: Lane): void {
    if (lane.isCut || lane.isStalled) return;
    if (!link.isOver) lane.pipes?.flush();
    if (lane.held.length === 0) return;
    const held = lane.held;
    lane.held = [];
    const from = lane === link.toA ? link.b : link.a;
    for (const one of held) this.#launch(link, from, lane, one);
  }

  #failLater(link: Link): void {
    const { linkFailureMs } = this.#network;
    const { cutCount } = link;
    this.#world.at(this.#world.now() + linkFailureMs, () => {
      if (link.cutCount !== cutCount || link.isOver) return;
      link.isOver = true;
      link.toA.held = [];
      link.toB.held = [];
      this.#world.onLinkFailed();
      this.#down(link, link.a, link.b.id);
      const spreadMs =
        (FAILURE_SPREAD * linkFailureMs * ((link.a.number + link.b.number) % 16)) / 16;
      this.#world.at(this.#world.now() + spreadMs, () => this.#down(link, link.b, link.a.id));
    });
  }

  #launch(link: Link, from: LinkEnd, lane: Lane, { input, isBulk }: Held): void {
    const arrive = (): void => {
      // A link that this end has replaced or closed delivers no more messages.
      if (lane.to.isOver || (lane.to.links.get(from.id) !== link && !link.isReplaced)) return;
      this.#world.step(lane.to, input);
    };
    if (!isBulk) return this.#whenArrived(link, from, input, arrive);
    if (link.isOver) return;

    const transit = transitOf(from, lane.to, () => sizeOf(input));
    this.#world.bandwidth.leaveInFrames(transit, () => {
      const delayMs = BULK_DELAYS * this.#network.delayMs(from, lane.to);
      lane.lastBulkMs = Math.max(this.#world.now() + delayMs, lane.lastBulkMs);
      this.#world.at(lane.lastBulkMs, arrive);
    });
  }

  #whenArrived(link: Link, from: LinkEnd, input: PeerInput | null, happening: () => void): void {
    if (link.isOver) return;
    const lane = laneFrom(link, from);
    const { bandwidth } = this.#world;
    const transit = transitOf(from, lane.to, () => sizeOf(input));
    const arrivalMs = bandwidth.leave(transit) + this.#network.delayMs(from, lane.to);
    lane.lastArrivalMs = Math.max(arrivalMs, lane.lastArrivalMs);
    bandwidth.arrive(lane.lastArrivalMs, transit, happening);
  }

  #down(link: Link, end: LinkEnd, other: PeerId): void {
    if (end.isOver || end.links.get(other) !== link) return;
    end.links.delete(other);
    laneFrom(link, end).pipes?.end();
    this.#world.step(end, { type: 'linkDown', peer: other });
  }
}

/** The peer of a vault uses the connection of the tab that runs it. */
function transitOf(from: LinkEnd, to: LinkEnd, bytes: () => number): Transit {
  return { from: addressOf(from), to: addressOf(to), bytes };
}

function sizeOf(input: PeerInput | null): number {
  if (input?.type === 'plainMessage') return encodeMessage(input.message).length;
  if (input?.type !== 'plainMessages') return 0;
  return input.messages.reduce((sum, message) => sum + encodeMessage(message).length, 0);
}
