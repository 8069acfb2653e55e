import type { ReactiveController, ReactiveElement } from 'lit';
import type { PeerId } from '../../core/kernel/machine.ts';
import { Frame } from '../shared/frame.ts';
import { isMotionWelcome } from '../shared/stillness.ts';
import { normalise, shortestTurn } from './circle.ts';

/** Duration of a movement: long enough to follow, short enough not to delay the user. */
const DURATION_MS = 450;

/** The place of a peer in the drawing. */
export interface Place {
  readonly angle: number;
  /** Distance from the circle in CSS pixels: outwards on a branch, inwards (negative) on another ring. */
  readonly outPx: number;
}

interface Tween {
  readonly from: ReadonlyMap<PeerId, Place>;
  readonly to: ReadonlyMap<PeerId, Place>;
  readonly startedAt: number;
}

/** A departed peer, still shown for a moment at its last place. */
export interface Ghost extends Place {
  readonly peer: PeerId;
}

/**
 * Moves peers to their target places on and beside the circle, and remembers the places of departed peers for a
 * moment. Skips the motion if the user prefers that, and on hidden pages.
 */
export class MotionController implements ReactiveController {
  readonly #host: ReactiveElement;
  readonly #frame: Frame;
  #tween: Tween = { from: new Map(), to: new Map(), startedAt: -DURATION_MS };
  #ghosts: readonly Ghost[] = [];

  constructor(host: ReactiveElement) {
    this.#host = host;
    this.#frame = new Frame(host);
    host.addController(this);
  }

  hostDisconnected(): void {
    this.#tween = { ...this.#tween, startedAt: -DURATION_MS };
    this.#ghosts = [];
  }

  hostUpdated(): void {
    if (this.#progress() < 1) this.#frame.request();
    else if (this.#ghosts.length > 0) {
      this.#ghosts = [];
      this.#frame.request();
    }
  }

  get ghosts(): readonly Ghost[] {
    return this.#ghosts;
  }

  /** The current places of the peers on the way to their targets. */
  aim(targets: ReadonlyMap<PeerId, Place>): ReadonlyMap<PeerId, Place> {
    const { to } = this.#tween;
    if (!isSame(targets, to)) {
      const now = this.#places();
      this.#ghosts = isMotionWelcome(this.#host) && targets.size > 0 ? departed(now, targets) : [];
      // A new peer appears at its target at once. If no other moves or leaves, no further frame is drawn.
      const from = new Map([...targets].map(([peer, place]) => [peer, now.get(peer) ?? place]));
      const isMoving = this.#ghosts.length > 0 || !isSame(from, targets);
      this.#tween = {
        from,
        to: targets,
        startedAt: isMotionWelcome(this.#host) && isMoving ? performance.now() : -DURATION_MS,
      };
    }
    return this.#places();
  }

  #progress(): number {
    return Math.min(1, (performance.now() - this.#tween.startedAt) / DURATION_MS);
  }

  #places(): ReadonlyMap<PeerId, Place> {
    const { from, to } = this.#tween;
    const progress = this.#progress();
    if (progress === 1) return to;
    const eased = 1 - (1 - progress) ** 3;
    return new Map(
      [...to].map(([peer, end]) => {
        const start = from.get(peer) ?? end;
        const angle = normalise(start.angle + shortestTurn(start.angle, end.angle) * eased);
        return [peer, { angle, outPx: start.outPx + (end.outPx - start.outPx) * eased }];
      }),
    );
  }
}

function isSame(a: ReadonlyMap<PeerId, Place>, b: ReadonlyMap<PeerId, Place>): boolean {
  const isUnmoved = ([peer, place]: [PeerId, Place]): boolean => {
    const other = b.get(peer);
    return other !== undefined && other.angle === place.angle && other.outPx === place.outPx;
  };
  return a.size === b.size && [...a].every(isUnmoved);
}

function departed(
  before: ReadonlyMap<PeerId, Place>,
  after: ReadonlyMap<PeerId, Place>,
): readonly Ghost[] {
  return [...before]
    .filter(([peer]) => !after.has(peer))
    .map(([peer, place]) => ({ peer, ...place }));
}
