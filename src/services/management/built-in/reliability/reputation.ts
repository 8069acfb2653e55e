import { SPACE } from '../../../../index.ts';
import { median } from '../../numbers.ts';
import { shortId } from '../shared.ts';

/** A reputation needs reports from this many other browsers. */
const WITNESS_COUNT_MIN = 3;

/** What one tab says about itself and about the peers that it is linked to. */
export interface Testimony {
  readonly peer: string;
  readonly browser: string;
  readonly role: string;
  readonly position: number;
  /** It has run for too short a time to have a say about others. */
  readonly isNewcomer: boolean;
  /** Its own recent pauses. */
  readonly pauses: number;
  /** Recent incidents of each linked peer, by its short id. */
  readonly incidents: Readonly<Record<string, number>>;
  /** `demoted`: this loop made it a guest. `ready`: it also has waited long enough. `new`: it waits for its first promotion. */
  readonly standby: 'no' | 'demoted' | 'ready' | 'new';
}

export type RoleChange =
  | {
      readonly type: 'demote';
      readonly peer: string;
      readonly incidents: number;
      readonly isOwn: boolean;
    }
  | {
      readonly type: 'promote';
      readonly peer: string;
      readonly position: number | null;
      readonly isNeeded: boolean;
    };

/**
 * The median of what other browsers report about a tab; 0 without three of them. Each browser has one voice however
 * many tabs it has, so a single liar changes nothing.
 */
export function reputation(subject: Testimony, all: readonly Testimony[]): number {
  const voices = new Map<string, number>();
  for (const { browser, isNewcomer, incidents } of all) {
    const count = incidents[shortId(subject.peer)];
    if (typeof count !== 'number' || isNewcomer || browser === subject.browser) continue;
    voices.set(browser, Math.max(count, voices.get(browser) ?? 0));
  }
  return voices.size < WITNESS_COUNT_MIN ? 0 : median([...voices.values()]);
}

/** The changes of role that are due, the most urgent first. */
export function roleChanges(
  all: readonly Testimony[],
  { degree, incidentsMax }: { readonly degree: number; readonly incidentsMax: number },
): RoleChange[] {
  const members = all.filter(({ role }) => ['member', 'host', 'always-on'].includes(role));
  const isNeeded = members.length < degree;
  const promotions = all
    .filter(
      ({ standby }) =>
        standby === 'ready' || standby === 'new' || (standby === 'demoted' && isNeeded),
    )
    .map(({ peer, standby }): RoleChange => {
      const position = standby === 'new' ? middleOfWidestRange(members, all) : null;
      return { type: 'promote', peer, position, isNeeded };
    });
  const scored = members.map(member => ({
    member,
    incidents: Math.max(member.pauses, reputation(member, all)),
  }));
  // When most members stumble, the cause is not one of them, and fewer members would only carry more load.
  const limit = Math.max(incidentsMax, 2 * median(scored.map(({ incidents }) => incidents)));
  const demotions = scored
    .filter(({ member, incidents }) => incidents > limit && isSpare(member, members, degree))
    .sort((a, b) => b.incidents - a.incidents)
    .map(({ member, incidents }): RoleChange => ({
      type: 'demote',
      peer: member.peer,
      incidents,
      isOwn: incidents === member.pauses,
    }));
  return [...demotions, ...promotions];
}

/** Whether the others are enough for all replicas, in as many browsers as before or as there are replicas. */
function isSpare(member: Testimony, members: readonly Testimony[], degree: number): boolean {
  const browsersOf = (tabs: readonly Testimony[]): number =>
    new Set(tabs.map(({ browser }) => browser)).size;
  const others = members.filter(other => other !== member);
  return (
    member.role === 'member' &&
    others.length >= degree &&
    browsersOf(others) >= Math.min(degree, browsersOf(members))
  );
}

/** Null if there is no member, or if a tab is at that position already. */
function middleOfWidestRange(
  members: readonly Testimony[],
  all: readonly Testimony[],
): number | null {
  const positions = members.map(({ position }) => position).sort((a, b) => a - b);
  const [widest] = positions
    .map((from, i) => ({ from, width: (positions[i + 1] ?? (positions[0] ?? 0) + SPACE) - from }))
    .sort((a, b) => b.width - a.width);
  const middle = widest ? (widest.from + Math.floor(widest.width / 2)) % SPACE : null;
  return all.some(({ position }) => position === middle) ? null : middle;
}
