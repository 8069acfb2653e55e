import type { Random } from '../../src/simulation/index.ts';

type Range = readonly [min: number, max: number];

/** When the people of a group have the page open. A day is shortened to minutes. */
export interface Group {
  readonly personCount: number;
  /** The chance that a person comes on a day. */
  readonly presentShare: number;
  /** The chance that a visit ends without a goodbye, as when a laptop is shut. */
  readonly crashShare: number;
  readonly arrivalMs: Range;
  readonly stayMs: Range;
}

export const GROUPS: Readonly<Record<string, Group>> = {
  // Short visits that seldom overlap.
  family: {
    personCount: 4,
    presentShare: 0.8,
    crashShare: 0.5,
    arrivalMs: [0, 900_000],
    stayMs: [80_000, 100_000],
  },
  // All who come are there together.
  club: {
    personCount: 8,
    presentShare: 0.7,
    crashShare: 0.3,
    arrivalMs: [0, 30_000],
    stayMs: [90_000, 150_000],
  },
  // People arrive one by one, and their visits overlap.
  office: {
    personCount: 6,
    presentShare: 0.9,
    crashShare: 0.5,
    arrivalMs: [0, 180_000],
    stayMs: [180_000, 240_000],
  },
};

export interface Visit {
  readonly person: number;
  /** From the start of the day. */
  readonly arrivalMs: number;
  readonly stayMs: number;
  readonly end: 'crash' | 'close';
}

/** The visits of an ordinary day. */
export function drawDay(group: Group, random: Random): Visit[] {
  return drawEverybody(group, random).filter(() => random.next() < group.presentShare);
}

/** On the first day all are there together, for long enough that each browser gets a replica or a standby copy. */
export function drawFirstDay(group: Group, random: Random): Visit[] {
  const visits = drawEverybody({ ...group, stayMs: [120_000, 180_000] }, random);
  return visits.map(visit => ({ ...visit, arrivalMs: 5_000 * visit.person }));
}

function drawEverybody(group: Group, random: Random): Visit[] {
  return Array.from({ length: group.personCount }, (_, person) => ({
    person,
    arrivalMs: random.between(...group.arrivalMs),
    stayMs: random.between(...group.stayMs),
    end: random.next() < group.crashShare ? 'crash' : 'close',
  }));
}
