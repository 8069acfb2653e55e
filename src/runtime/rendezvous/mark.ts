// The rules for the content of one mark, as pure functions. `MarkTable` applies them.
import type { Keeper, Mark } from './mark-store.ts';
import type { MarkClaim } from './protocol.ts';

/** The lineage of a page of 0.9.0, which names none. */
export const ANY_LINEAGE = '*';

/**
 * The claim for a page of 0.9.0. It writes without asking, so it counts as having data. It has a new id at each load, so all
 * of them are one keeper. No page can send that id, so none can drop it.
 */
export const PREVIOUS_KEEPER: MarkClaim = {
  keeper: '*',
  lineage: ANY_LINEAGE,
  isOnDisk: true,
  data: 'kept',
};

/** A mark lists this many browsers with a disk, and this many connected pages in memory. */
const KEEPER_COUNT_MAX = 8;

/** It lists this many pages in memory that are not connected to this process. */
const ABSENT_COUNT_MAX = 16;

/** How long a page with its data in memory is expected back after it was frozen or cut off. */
export const MEMORY_PAGE_MS = 300_000;

/** The mark of a network with connected members is looked at this often. */
export const REVIEW_MS = 30_000;

/** While a keeper is connected, `seenAtMs` is written this often. */
const SEEN_MS = 600_000;

/** The mark without the keepers whose time is over. Null if it has ended. */
export function liveMark(mark: Mark | null, nowMs: number): Mark | null {
  return withKeepers(mark, keeper => nowMs < (keeper.untilMs ?? Infinity));
}

/** A crowd stays whole: its unlisted browsers may have the lineage of this one. */
export function withoutKeeper(mark: Mark | null, id: string): Mark | null {
  const isCrowd = mark?.isCrowd === true;
  return withKeepers(mark, keeper => keeper.id !== id || (isCrowd && keeper.untilMs === null));
}

/** A keeper's page has disconnected. If its data is in memory, it counts until `untilMs`. */
export function withAbsent(mark: Mark, { keeper: id, lineage }: MarkClaim, untilMs: number): Mark {
  const others = mark.keepers.filter(keeper => keeper.id !== id);
  return { ...mark, keepers: [...others, { id, lineage, untilMs }] };
}

/** Lists the keepers whose pages are connected to this process. */
export function withConnected(mark: Mark, claims: readonly MarkClaim[], nowMs: number): Mark {
  const onDisk = listOnDisk(mark, claims);
  const keepers = [...onDisk.keepers, ...listInMemory(mark, claims, nowMs)];
  const isSeen = claims.length > 0 && Math.abs(nowMs - (mark.seenAtMs ?? -Infinity)) >= SEEN_MS;
  return { ...mark, keepers, isCrowd: onDisk.isCrowd, seenAtMs: isSeen ? nowMs : mark.seenAtMs };
}

export function isSameMark(a: Mark | null, b: Mark | null): boolean {
  if (!a || !b) return a === b;
  return (
    a.isCrowd === b.isCrowd &&
    a.seenAtMs === b.seenAtMs &&
    a.keepers.length === b.keepers.length &&
    a.keepers.every(one => b.keepers.some(other => isSameKeeper(one, other)))
  );
}

function isSameKeeper(a: Keeper, b: Keeper): boolean {
  return a.id === b.id && a.lineage === b.lineage && a.untilMs === b.untilMs;
}

function withKeepers(mark: Mark | null, isKept: (keeper: Keeper) => boolean): Mark | null {
  const keepers = mark?.keepers.filter(isKept) ?? [];
  return mark && keepers.length > 0 ? { ...mark, keepers } : null;
}

function isEntryOf(keeper: Keeper, claim: MarkClaim): boolean {
  return keeper.id === claim.keeper && keeper.lineage === claim.lineage;
}

function listOnDisk(mark: Mark, all: readonly MarkClaim[]): Pick<Mark, 'keepers' | 'isCrowd'> {
  const claims = all.filter(claim => claim.isOnDisk);
  const hasMoved = (keeper: Keeper): boolean =>
    claims.some(claim => claim.keeper === keeper.id) &&
    !claims.some(claim => isEntryOf(keeper, claim));

  const keepers = mark.keepers.filter(keeper => keeper.untilMs === null && !hasMoved(keeper));
  let { isCrowd } = mark;
  for (const claim of claims) {
    if (keepers.some(keeper => isEntryOf(keeper, claim))) continue;

    // A full list changes only for a further lineage. So the visitors of a busy network cause no writes.
    if (keepers.length >= KEEPER_COUNT_MAX) {
      isCrowd = true;
      if (keepers.some(keeper => keeper.lineage === claim.lineage)) continue;
      keepers.splice(Math.max(keepers.findIndex(isRepeated), 0), 1);
    }
    keepers.push({ id: claim.keeper, lineage: claim.lineage, untilMs: null });
  }
  return { keepers, isCrowd };
}

/** A connected page has a lease, so that it also counts for `MEMORY_PAGE_MS` after a crash of the server. */
function listInMemory(mark: Mark, all: readonly MarkClaim[], nowMs: number): Keeper[] {
  const claims = all.filter(claim => !claim.isOnDisk);
  const listed = mark.keepers.filter(keeper => keeper.untilMs !== null);
  const absent = listed.filter(keeper => !claims.some(claim => claim.keeper === keeper.id));

  const connected: Keeper[] = [];
  for (const claim of claims) {
    const isNamed = connected.some(keeper => keeper.lineage === claim.lineage);
    if (connected.length >= (isNamed ? KEEPER_COUNT_MAX : 2 * KEEPER_COUNT_MAX)) continue;

    const leaseMs = listed.find(keeper => isEntryOf(keeper, claim))?.untilMs ?? 0;
    const isLong = leaseMs > nowMs + MEMORY_PAGE_MS + REVIEW_MS;
    const untilMs = isLong ? leaseMs : nowMs + MEMORY_PAGE_MS + 3 * REVIEW_MS;
    connected.push({ id: claim.keeper, lineage: claim.lineage, untilMs });
  }
  return [...absent.slice(-ABSENT_COUNT_MAX), ...connected];
}

/** Whether a later keeper has the same lineage. */
function isRepeated({ lineage }: Keeper, index: number, keepers: readonly Keeper[]): boolean {
  return keepers.findLastIndex(keeper => keeper.lineage === lineage) > index;
}
