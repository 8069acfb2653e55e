import type { PeerId } from '../../core/kernel/machine.ts';
import { drawLatency, type Latency } from './latency.ts';
import { Random } from './random.ts';

/** Properties of the simulated network. Defaults are those of `LAN`. */
export type SimulatedNetwork = {
  /** The one-way delay of a message. */
  readonly latency?: Latency;
  /**
   * If true, each pair of peers draws its own latency once, and its messages take 0.9 to 1.2 times that. Otherwise
   * each message draws a new one.
   */
  readonly isPerPair?: boolean;
  /**
   * The rate at which each link carries bulk in each direction: large values, and copies of replicas. Unlimited by
   * default. Ignored with `processors`.
   */
  readonly bulkBytesPerSecond?: number;
  /** Peers are in `count` regions; a message between two regions takes `farMs` longer. */
  readonly regions?: { readonly count: number; readonly farMs: number };
  /**
   * A link that is cut fails after this time at both ends, and the messages on their way are lost. In WebRTC, ICE
   * reports `failed` some 15 s after the last response.
   */
  readonly linkFailureMs?: number;
  /** Pairs that can never have a direct link, nor a tunnel. Must be symmetric. */
  readonly canLink?: (a: PeerId, b: PeerId) => boolean;
  /** The share of pairs, 0 to 1, that can never have a direct link: drawn from the seed. */
  readonly unlinkableShare?: number;
};

/** Tabs on one continent. */
export const LAN: SimulatedNetwork = { latency: { type: 'uniform', minMs: 1, maxMs: 20 } };

/** ICE reports `failed` some 15 s after the last response. */
export const LINK_FAILURE_MS = 15_000;

/** A node of the network: a small permanent number, and an id. The peer of a vault is wherever its `runner` is. */
export type Node = { readonly id: PeerId; readonly number: number; readonly runner?: Node };

/** The delay between the peer of a vault and that of its runner. */
const IN_PAGE_MS = 0.1;

/** The id under which partitions and blocks know the node. */
export function addressOf(node: Node): PeerId {
  return (node.runner ?? node).id;
}

/** Determines which peers can reach each other, and the delay of messages. */
export class Network {
  readonly linkFailureMs: number;
  readonly bulkBytesPerSecond: number | null;
  /** Factor for all delays. */
  slowness = 1;
  /** The peers of each page that its phone has stopped. They are cut off from all others. */
  readonly stopped = new Map<object, readonly PeerId[]>();
  readonly #options: SimulatedNetwork;
  readonly #latency: Latency;
  readonly #random: Random;
  readonly #seed: number;
  readonly #blocked = new Map<PeerId, Set<PeerId>>();
  #sides: Map<PeerId, number> | null = null;
  #sideCount = 0;
  /** The part with the peers that are in no group, or else an empty group; null if there is neither. */
  #restSide: number | null = null;

  constructor(options: SimulatedNetwork, seed: number) {
    this.#options = options;
    this.#latency = options.latency ?? { type: 'uniform', minMs: 1, maxMs: 20 };
    this.#random = new Random(seed);
    this.#seed = seed;
    this.bulkBytesPerSecond = options.bulkBytesPerSecond ?? null;
    if (!((this.bulkBytesPerSecond ?? 1) > 0)) {
      throw new RangeError(`bulkBytesPerSecond must be positive, got ${this.bulkBytesPerSecond}`);
    }
    this.linkFailureMs = options.linkFailureMs ?? LINK_FAILURE_MS;
  }

  /** Draws the delay of a message from one node to another, in milliseconds. */
  delayMs(from: Node, to: Node): number {
    if (from.runner === to || to.runner === from) return IN_PAGE_MS;
    const { isPerPair, regions } = this.#options;
    let delayMs = isPerPair
      ? drawLatency(this.#latency, this.#pairRandom(from, to)) * this.#random.between(0.9, 1.2)
      : drawLatency(this.#latency, this.#random);
    if (regions && from.number % regions.count !== to.number % regions.count) {
      delayMs += regions.farMs;
    }
    return delayMs * this.slowness;
  }

  /** Partitions the peers; those in no group form another one. Replaces an existing partition. */
  partition(groups: readonly (readonly PeerId[])[], all: Iterable<PeerId>): void {
    const sides = new Map<PeerId, number>();
    groups.forEach((group, side) => group.forEach(peer => sides.set(peer, side)));
    this.#sideCount = groups.length;
    const emptySide = groups.findIndex(group => group.length === 0);
    this.#restSide = emptySide < 0 ? null : emptySide;
    for (const peer of all) {
      if (sides.has(peer)) continue;
      sides.set(peer, groups.length);
      this.#restSide = groups.length;
      this.#sideCount = groups.length + 1;
    }
    this.#sides = sides;
  }

  /** Ends the partition and every block. */
  heal(): void {
    this.#sides = null;
    this.#blocked.clear();
  }

  /** Assigns a new peer that no group names to a random part, or with `joinsRest` to the other such peers, if there are any. */
  place(peer: PeerId, { joinsRest = false } = {}): void {
    if (!this.#sides || this.#sides.has(peer)) return;
    const drawn = this.#random.below(this.#sideCount);
    this.#sides.set(peer, joinsRest ? (this.#restSide ?? drawn) : drawn);
  }

  /** Gives a new peer the partition side and the blocks of another one, whose tab it shares. */
  placeBeside(peer: PeerId, other: PeerId): void {
    this.#sides?.set(peer, this.sideOf(other));
    for (const to of this.#blocked.get(other) ?? []) this.block(peer, to);
    for (const blocked of this.#blocked.values()) if (blocked.has(other)) blocked.add(peer);
  }

  block(from: PeerId, to: PeerId): void {
    const blocked = this.#blocked.get(from) ?? new Set();
    this.#blocked.set(from, blocked.add(to));
  }

  unblock(from: PeerId, to: PeerId): void {
    this.#blocked.get(from)?.delete(to);
  }

  /** Whether there is no partition and no block now. */
  get isWhole(): boolean {
    if (this.#sides || this.stopped.size > 0) return false;
    for (const blocked of this.#blocked.values()) if (blocked.size > 0) return false;
    return true;
  }

  /** The part of a partitioned network in which the peer is; 0 when there is no partition. */
  sideOf(peer: PeerId): number {
    return this.#sides?.get(peer) ?? 0;
  }

  isCut(from: PeerId, to: PeerId): boolean {
    for (const peers of this.stopped.values()) {
      if (peers.includes(from) !== peers.includes(to)) return true;
    }
    if (this.#sides && this.#sides.get(from) !== this.#sides.get(to)) return true;
    return this.#blocked.get(from)?.has(to) ?? false;
  }

  /** Whether a new link between these two could open now. */
  canOpen(a: Node, b: Node): boolean {
    if (a.runner === b || b.runner === a) return true;
    const from = addressOf(a);
    const to = addressOf(b);
    return !this.isCut(from, to) && !this.isCut(to, from) && this.canLink(a, b);
  }

  /** Whether a link between these two is possible without partitions and blocks. */
  canLink(a: Node, b: Node): boolean {
    const { canLink, unlinkableShare = 0 } = this.#options;
    if (canLink && !canLink(addressOf(a), addressOf(b))) return false;
    return unlinkableShare === 0 || this.#pairRandom(a, b).next() >= unlinkableShare;
  }

  /** A random source that always gives the same values for the same pair, without any stored state. */
  #pairRandom(a: Node, b: Node): Random {
    const [low, high] = a.number < b.number ? [a.number, b.number] : [b.number, a.number];
    return new Random(
      Math.imul(low + 1, 0x9e3779b1) ^ Math.imul(high + 1, 0x85ebca6b) ^ this.#seed,
    );
  }
}
