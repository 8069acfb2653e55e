/** A member as the rendezvous knows it. */
export type Member = {
  heardAt: number;
  /** Newcomers that could not reach it lately. */
  failureCount: number;
  failedAt: number;
  readonly isAlwaysOn: boolean;
  /** Members that have joined through it. */
  reachedCount: number;
};

type PickOptions = {
  readonly asker: string;
  readonly now: number;
  readonly random: () => number;
  readonly contactCountMax: number;
  readonly freshMs: number;
  readonly failureMs: number;
};

/**
 * A few members to contact, the most promising first: those that nobody failed to reach,
 * then those heard lately. Among equals the choice is random, so that newcomers do not all knock at one door.
 *
 * Some newcomers reach only one member. So the always-on peer always comes first. Without one, the member that most
 * others have reached comes third, where a page turns if the first two do not answer.
 */
export function pickMembers(
  members: ReadonlyMap<string, Member>,
  { asker, now, random, contactCountMax, freshMs, failureMs }: PickOptions,
): readonly string[] {
  const ranked = [...members]
    .filter(([id]) => id !== asker)
    .map(([id, member]) => ({
      id,
      member,
      failureCount: now - member.failedAt > failureMs ? 0 : member.failureCount,
      staleness: Math.floor((now - member.heardAt) / freshMs),
      lot: random(),
    }));
  ranked.sort(
    (a, b) => a.failureCount - b.failureCount || a.staleness - b.staleness || a.lot - b.lot,
  );
  const alwaysOn = ranked.find(({ member }) => member.isAlwaysOn);
  const mostReached = ranked.toSorted((a, b) => b.member.reachedCount - a.member.reachedCount)[0];
  const [chosen, place] = alwaysOn ? [alwaysOn, 0] : [mostReached, 2];
  if (chosen && ranked.indexOf(chosen) > place) {
    ranked.splice(place, 0, ...ranked.splice(ranked.indexOf(chosen), 1));
  }
  return ranked.slice(0, contactCountMax).map(({ id }) => id);
}

/** Removes the latest entry for which `isEvictable` holds; false if there is none. */
export function evict<Value>(
  entries: Map<string, Value>,
  isEvictable: (value: Value) => boolean,
): boolean {
  const id = [...entries].findLast(([, value]) => isEvictable(value))?.[0];
  return id !== undefined && entries.delete(id);
}
