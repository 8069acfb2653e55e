import { distance, inOpenOpen, SPACE, toId, type Id } from '../kernel/identifier.ts';
import type { RingTerms } from './ring-message.ts';

/**
 * The share of a cell's width, or of a range's within a cell, that positions are spread over: enough to tell
 * peers apart, and small enough that the width of a range still shows how many cells it has.
 */
const OFFSET_SHARE = 1 / 16;

/**
 * The position for a joiner in the range `(from, to]`; null when there is no room. It is snapped to the edge of
 * a cell, so that both halves hold equally many cells, plus a random share of a cell's width. The exact middle
 * is often where an absent peer stood, or where the other side of a partition puts one, and two peers at one
 * position never become one ring.
 *
 * The middle, but for ranges of two sectors or more (a sector is SPACE / degree, one cell of each slot): these
 * are cut a whole number of sectors after their beginning. So with as many peers as the degree each has one
 * sector, whatever the degree, if they join one by one, widest range first; and until then no peer has twice
 * the mean.
 */
export function splitPoint(
  from: Id,
  to: Id,
  terms: Pick<RingTerms, 'degree' | 'slotCount'>,
  random: () => number,
): Id | null {
  const { degree, slotCount } = terms;
  const cellWidth = SPACE / degree / slotCount;
  // A cell belongs to the owner of its last identifier. (See `Placement.anchor`.)
  const first = Math.floor((from + 1) / cellWidth);
  const end = Math.floor((to + 1) / cellWidth);
  const cellTotal = degree * slotCount;
  const width = distance(from, to) || SPACE;
  // Both ends are in one cell: the range has no cell, or all of them.
  const isAround = end === first && width > cellWidth;
  const cells = isAround ? cellTotal : (end - first + cellTotal) % cellTotal;
  if (cells < 2) {
    const place = toId(from + Math.floor(width * (0.5 + random() * OFFSET_SHARE)));
    return inOpenOpen(place, from, to) ? place : null;
  }
  const edge = (first + firstHalf(cells, slotCount)) * cellWidth;
  return toId(edge + Math.floor(random() * cellWidth * OFFSET_SHARE));
}

/** How many of `cells` the joiner gets: the first ones. */
function firstHalf(cells: number, slotCount: number): number {
  const sectors = cells / slotCount;
  if (sectors < 2) return Math.floor(cells / 2);
  return slotCount * Math.ceil(sectors / 2 - 0.5);
}
