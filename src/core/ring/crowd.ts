import { isEligible, type Traits } from './traits.ts';

/** From this number of browsers that take cells on, a network is a crowd. */
const CROWD_SIZE = 5;

/** What a peer knows of the network, and of its own device. */
type Outlook = {
  readonly own: Traits;
  readonly isPhone: boolean;
  readonly others: readonly Traits[];
  readonly degree: number;
};

/**
 * Whether this peer's card says `seesCrowd`. The network is a crowd while any card does.
 *
 * Outside a crowd, members keep half of the cells, so that they outlast visitors who vanish together. But the crash of a
 * lone member then blocks all others. Among five browsers that is the greater risk, so there visitors may own any number.
 *
 * Phones are the exception, because they do leave together, as a class does at the bell. So where the members are too
 * few to have half with one cell each, it takes a visitor on a computer to make a crowd. Only that visitor says so: the
 * card of a phone looks like that of a computer with Firefox.
 */
export function seesCrowd({ own, isPhone, others, degree }: Outlook): boolean {
  const takers = [own, ...others].filter(isEligible);
  if (browserCount(takers) < CROWD_SIZE) return false;

  const memberCount = browserCount(takers.filter(({ role }) => role !== 'probation'));
  const hasFewMembers = memberCount > 0 && 2 * memberCount < degree;
  if (!hasFewMembers) return true;

  return own.role === 'probation' && isEligible(own) && !isPhone;
}

function browserCount(peers: readonly Traits[]): number {
  return new Set(peers.map(({ browser }) => browser)).size;
}
