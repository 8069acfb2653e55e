import type { PeerId } from '../../core/kernel/machine.ts';
import { normalise, pointAt, shortestTurn, type Point } from '../ring-view/circle.ts';
import type { Layout, Spot } from './layout.ts';

/** The time in which a peer's distance to its target shrinks to about a third. */
const SETTLE_MS = 140;
const STILL_PX = 0.25;
const STILL_RADIANS = 0.0005;
/** How long a departed peer is still shown at its last place. */
const GHOST_MS = 900;

/** A peer at its current place in the drawing, on its way to its spot. */
export interface Drawn extends Point {
  readonly spot: Spot;
  readonly angle: number;
  readonly radiusPx: number;
}

export interface CrowdGhost extends Point {
  readonly untilMs: number;
}

/** Moves all peers towards their layout: in each frame by a part of the remaining distance. */
export class CrowdMotion {
  #drawn: ReadonlyMap<PeerId, Drawn> = new Map();
  #ghosts: readonly CrowdGhost[] = [];
  #lastMs = 0;
  #isStill = true;
  #sizePx = 0;

  /** Whether the next frame would look like this one. */
  get isStill(): boolean {
    return this.#isStill && this.#ghosts.length === 0;
  }

  get ghosts(): readonly CrowdGhost[] {
    return this.#ghosts;
  }

  /** Computes the next frame. `nowMs` may be of any clock. Without motion all peers are at their targets at once. */
  advance(
    { spots, stage }: Layout,
    { nowMs, isMotionWelcome }: { readonly nowMs: number; readonly isMotionWelcome: boolean },
  ): ReadonlyMap<PeerId, Drawn> {
    const isResized = stage.sizePx !== this.#sizePx;
    const share =
      isMotionWelcome && !isResized ? 1 - Math.exp((this.#lastMs - nowMs) / SETTLE_MS) : 1;
    this.#sizePx = stage.sizePx;
    this.#lastMs = nowMs;
    this.#isStill = true;
    const before = this.#drawn;
    const drawn = new Map<PeerId, Drawn>();
    for (const spot of spots) {
      const id = spot.peer.ref.peer;
      drawn.set(id, this.#move(before.get(id), spot, share));
    }
    const gone = [...before].filter(([id]) => !drawn.has(id));
    this.#ghosts = [
      ...this.#ghosts.filter(({ untilMs }) => untilMs > nowMs),
      ...gone.map(([, { x, y }]) => ({ x, y, untilMs: nowMs + GHOST_MS })),
    ];
    this.#drawn = drawn;
    return drawn;
  }

  #move(from: Drawn | undefined, spot: Spot, share: number): Drawn {
    const turn = shortestTurn(from?.angle ?? spot.angle, spot.angle);
    const rise = spot.radiusPx - (from?.radiusPx ?? spot.radiusPx);
    const isThere = Math.abs(turn) < STILL_RADIANS && Math.abs(rise) < STILL_PX;
    if (from === undefined || isThere || share === 1) {
      return drawnAt(spot, spot.angle, spot.radiusPx);
    }
    this.#isStill = false;
    return drawnAt(spot, normalise(from.angle + turn * share), from.radiusPx + rise * share);
  }
}

function drawnAt(spot: Spot, angle: number, radiusPx: number): Drawn {
  return { spot, angle, radiusPx, ...pointAt(angle, radiusPx) };
}
