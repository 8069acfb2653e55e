import { normalise, pointAt, type Point } from './circle.ts';
import { touches, type Box, type Disc } from './labels.ts';
import { orbitOf, type Stage } from './stage.ts';

export interface PinWish {
  readonly angle: number;
  /** Undefined if the replica has no known owner. */
  readonly ownerAngle: number | undefined;
}

export interface PinObstacles {
  readonly dots: readonly Disc[];
  readonly boxes: readonly Box[];
}

/** Distance between two places that are tried for a pin, along the orbit. */
const STEP_PX = 3;
/** A pin moves at most this far, in radians. */
const SHIFT_MAX = Math.PI;

export function pinAt(angle: number, stage: Stage): Point {
  return pointAt(angle, orbitOf(stage) + stage.pinPx - 2);
}

/**
 * The angles of the replicas' pins. Each is the nearest to its wish at which it touches no obstacle and no other pin.
 * A pin never moves past its owner, because its line runs clockwise to that peer. Without a free place, it has its wish.
 */
export function placePins(
  wishes: readonly PinWish[],
  { stage, dots, boxes }: PinObstacles & { readonly stage: Stage },
): number[] {
  const discs = [...dots];
  const discAt = (angle: number): Disc => ({
    centre: pinAt(angle, stage),
    radius: stage.pinPx + 1,
  });
  const isFree = (pin: Disc): boolean =>
    !discs.some(disc => meets(disc, pin)) && !boxes.some(box => touches(box, pin));

  return wishes.map(wish => {
    const angle = nearestAngle(wish, STEP_PX / orbitOf(stage), each => isFree(discAt(each)));
    discs.push(discAt(angle));
    return angle;
  });
}

function nearestAngle(
  { angle, ownerAngle }: PinWish,
  step: number,
  isFree: (angle: number) => boolean,
): number {
  const ahead = ownerAngle === undefined ? SHIFT_MAX : normalise(ownerAngle - angle);
  for (let shift = 0; shift < SHIFT_MAX; shift += step) {
    if (isFree(angle - shift)) return angle - shift;
    if (shift < ahead && isFree(angle + shift)) return angle + shift;
  }
  return angle;
}

function meets(a: Disc, b: Disc): boolean {
  return Math.hypot(a.centre.x - b.centre.x, a.centre.y - b.centre.y) < a.radius + b.radius;
}
