import type { PeerId } from '../../core/kernel/machine.ts';

/** The rates of a tab's connection, in kbit/s. Null is unlimited; a rate that is not given keeps its value. */
export type BandwidthOptions = {
  readonly uplinkKbps?: number | null;
  readonly downlinkKbps?: number | null;
};

export interface BandwidthWorld {
  now(): number;
  at(atMs: number, happening: () => void): void;
  /** Whether both peers are tabs of one browser. Their traffic passes no connection. */
  isLocal(a: PeerId, b: PeerId): boolean;
}

/** The size of the fragments of a bulk message, as on real links. */
export const FRAME_BYTES = 16 * 1024;

/** A bulk message that has not left completely. */
type Bulk = { leftBytes: number; readonly onLeft: () => void };

/** One direction of a connection. */
type Line = { bytesPerMs: number; freeAtMs: number; readonly bulk: Bulk[] };

/** A message on its way, with its size, which is computed only where a line needs it. */
export type Transit = { readonly from: PeerId; readonly to: PeerId; bytes(): number };

/**
 * The uplinks and downlinks of tabs. Each is one unbounded queue that loses nothing, as in a router with a large
 * buffer: a sender that exceeds the rate delays everything else on that line.
 */
export class Bandwidth {
  readonly #world: BandwidthWorld;
  readonly #uplinks = new Map<PeerId, Line>();
  readonly #downlinks = new Map<PeerId, Line>();

  constructor(world: BandwidthWorld) {
    this.#world = world;
  }

  isLocal(a: PeerId, b: PeerId): boolean {
    return this.#world.isLocal(a, b);
  }

  /** Throws `RangeError` unless each rate is above zero or null. */
  set(peer: PeerId, { uplinkKbps, downlinkKbps }: BandwidthOptions): void {
    for (const [name, kbps = null] of Object.entries({ uplinkKbps, downlinkKbps })) {
      if (kbps === null || (typeof kbps === 'number' && kbps > 0)) continue;
      throw new RangeError(`${name} must be a number above 0 or null, got ${kbps}`);
    }
    setRate(this.#uplinks, peer, uplinkKbps);
    setRate(this.#downlinks, peer, downlinkKbps);
  }

  /** Queues a message on the sender's uplink. Returns the time at which it has left. */
  leave(transit: Transit): number {
    return this.#pass(this.#uplinks.get(transit.from), transit);
  }

  /**
   * Queues a bulk message on the sender's uplink, and calls back when it has left. Only one frame of bulk is in the queue
   * at a time, so other messages overtake the rest. Without a limit, it calls back at once.
   */
  leaveInFrames(transit: Transit, onLeft: () => void): void {
    const line = this.#uplinks.get(transit.from);
    if (!line || this.isLocal(transit.from, transit.to)) {
      onLeft();
      return;
    }

    line.bulk.push({ leftBytes: transit.bytes(), onLeft });
    if (line.bulk.length === 1) this.#sendFrame(line);
  }

  #sendFrame(line: Line): void {
    const [first] = line.bulk;
    if (!first) return;

    const bytes = Math.min(first.leftBytes, FRAME_BYTES);
    first.leftBytes -= bytes;
    this.#world.at(this.#occupy(line, bytes), () => {
      if (first.leftBytes === 0) {
        line.bulk.shift();
        first.onLeft();
      }
      this.#sendFrame(line);
    });
  }

  /** Schedules the arrival of a message that reaches the receiver's downlink at this time. */
  arrive(atMs: number, transit: Transit, happening: () => void): void {
    const line = this.#downlinks.get(transit.to);
    const world = this.#world;
    world.at(atMs, line ? () => world.at(this.#pass(line, transit), happening) : happening);
  }

  #pass(line: Line | undefined, transit: Transit): number {
    if (!line || this.isLocal(transit.from, transit.to)) return this.#world.now();
    return this.#occupy(line, transit.bytes());
  }

  /** Returns the time at which these bytes have passed the line. */
  #occupy(line: Line, bytes: number): number {
    line.freeAtMs = Math.max(line.freeAtMs, this.#world.now()) + bytes / line.bytesPerMs;
    return line.freeAtMs;
  }
}

/** A line stays once it has been limited, so that later messages do not overtake its queue. */
function setRate(lines: Map<PeerId, Line>, peer: PeerId, kbps: number | null | undefined): void {
  if (kbps === undefined) return;
  const line = lines.get(peer) ?? { bytesPerMs: Infinity, freeAtMs: 0, bulk: [] };
  line.bytesPerMs = (kbps ?? Infinity) / 8;
  lines.set(peer, line);
}
