import { SPACE, toId, type Id } from '../kernel/identifier.ts';

/** `first` and the points that lie symmetrically to it around the circle, `degree` in all. */
export function symmetricPoints(first: Id, degree: number): Id[] {
  return Array.from({ length: degree }, (_, j) => toId(first + (j * SPACE) / degree));
}
