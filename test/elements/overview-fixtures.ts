import { SPACE } from '../../src/core/kernel/identifier.ts';
import type { OverviewPeer, RingOverview } from '../../src/elements/index.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { ref } from './fixtures.ts';

/**
 * Peers `0` to `count - 1`, evenly placed clockwise; `next` says the number of each one's successor,
 * by default that of the next place.
 */
export function overviewOf(
  count: number,
  next: (number: number) => number = number => (number + 1) % count,
  more: (number: number) => Partial<OverviewPeer> = () => ({}),
): RingOverview {
  const refs = Array.from({ length: count }, (_, i) => {
    return ref(String(i), Math.floor(((i + 0.5) * SPACE) / count));
  });
  return {
    peers: refs.map((each, number) => ({
      ref: each,
      name: each.peer,
      isOnRing: true,
      successors: [refs[next(number)]!],
      pred: null,
      suspected: [],
      passive: [],
      mergingWith: null,
      isPaused: false,
      isCleared: false,
      side: 0,
      ...more(number),
    })),
  };
}

/** Two rings of the even and of the odd numbers. */
export function twoRings(count: number): RingOverview {
  return overviewOf(
    count,
    number => (number + 2) % count,
    number => ({ side: number % 2 }),
  );
}

export function id(number: number): PeerId {
  return String(number) as PeerId;
}
