import { distance, type Id } from '../kernel/identifier.ts';
import { INTERVALS_MAX, type Interval } from './broadcast-message.ts';

/** Joins intervals, in clockwise order from `start`, to no more than a report holds. */
export function joinIntervals(intervals: readonly Interval[], start: Id): Interval[] {
  const sorted = [...intervals].sort((a, b) => distance(start, a.from) - distance(start, b.from));
  const joined: { from: Id; to: Id }[] = [];
  for (const { from, to } of sorted) {
    const last = joined.at(-1);
    if (last?.to === from || (last && joined.length >= INTERVALS_MAX)) last.to = to;
    else joined.push({ from, to });
  }
  return joined;
}
