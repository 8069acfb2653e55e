import type { Mark, MarkEdit, MarkStore } from './mark-store.ts';
import {
  ANY_LINEAGE,
  isSameMark,
  liveMark,
  MEMORY_PAGE_MS,
  REVIEW_MS,
  withAbsent,
  withConnected,
  withoutKeeper,
} from './mark.ts';
import type { Away, Lineages, MarkClaim, MarkStanding } from './protocol.ts';

/** How many marks one address may create in a day. */
export const DAILY_MARK_COUNT_MAX = 1_000;

const DAY_MS = 86_400_000;

/** The daily counts begin again when this many addresses have one. */
const ADDRESS_COUNT_MAX = 50_000;

/** The interval of `REVIEW_MS` after a failure, and while another process may set the mark under a reading page. */
const HASTY_REVIEW_MS = 2_000;

/** The last keeper's departure is written unless `seenAtMs` is this recent. */
const DEPARTURE_MS = 60_000;

const EXPIRE_MS = 60_000;

/** Enough to tell addresses apart, and too few to name one. */
const SOURCE_CHARS = 3;

export type MarkPorts = {
  readonly store: MarkStore;
  /** A steady clock, in ms. */
  now(): number;
  /** The wall clock, in ms since 1970. */
  wallNow(): number;
  digestOf(text: string): string;
  /** Another page has set the mark. */
  onMarked(page: string, lineages: readonly string[], standing: 'own' | 'other'): void;
  onError(error: unknown): void;
};

/** What a network's mark says to a newcomer. */
export type MarkView = {
  readonly lineages: Lineages;
  /** Null if the network has no mark. */
  readonly away: Away | null;
  standingOf(lineage: string): MarkStanding;
};

/** `failed`: the store has failed. `limited`: the page's address may create no further mark today. */
export type ClaimOutcome = MarkStanding | 'failed' | 'limited';

/** A member that has registered, and is still connected. */
type Page = {
  readonly claim: MarkClaim;
  readonly address: string | null;
  /** What it has last been told; null until its claim is answered. */
  standing: MarkStanding | null;
};

/** The registered pages of one network. */
type Room = { readonly pages: Map<string, Page>; reviewAt: number };

/**
 * The marks of a signaling server. A mark says that a network has data, and lists the browsers that keep it. The store has
 * the marks, and this class knows the connected pages. Each decision is one atomic edit, so processes can share a store.
 *
 * Invariants:
 *
 * 1. While a network has a mark, no further lineage gets its first write granted.
 * 2. A mark is saved before its first write is granted.
 * 3. A browser that has data is never refused. It sets the mark again, so a server that has lost its marks learns them.
 * 4. A mark ends only when all its keepers have lost the data, by `delete`, or by eviction from a full store.
 * 5. Every connected member of a marked lineage is a keeper, because the writes reach its store too.
 */
export class MarkTable {
  readonly #ports: MarkPorts;
  readonly #rooms = new Map<string, Room>();
  readonly #networkOf = new Map<string, string>();
  /** By address, the marks created since `#dayAt`. */
  readonly #createdCounts = new Map<string, number>();
  #dayAt: number;
  #expiredAt: number;

  constructor(ports: MarkPorts) {
    this.#ports = ports;
    this.#dayAt = ports.now();
    this.#expiredAt = ports.now();
  }

  /** Rejects if the store fails. */
  async view(network: string): Promise<MarkView> {
    const stored = await this.#ports.store.read(network);
    const nowMs = this.#ports.wallNow();
    const mark = liveMark(stored, nowMs);
    const lineages = this.#lineagesOf(network, mark);
    const isPresent = this.#pagesIn(network).some(isKeeper);

    return {
      lineages: mark && lineages.length === 0 ? null : lineages,
      away: mark && awayOf(isPresent ? { ...mark, seenAtMs: nowMs } : mark, nowMs),
      standingOf: lineage => standingIn(mark, lineages, lineage),
    };
  }

  /** A member registers. Never rejects. */
  async claim(
    network: string,
    { id, address }: { readonly id: string; readonly address: string | null },
    claim: MarkClaim,
  ): Promise<ClaimOutcome> {
    const page: Page = { claim, address, standing: null };
    if (this.#networkOf.get(id) !== network) this.#leave(id);
    const room = this.#rooms.get(network) ?? { pages: new Map(), reviewAt: Infinity };
    this.#rooms.set(network, room);
    this.#networkOf.set(id, network);
    room.pages.set(id, page);

    try {
      await this.#update(network, same => same, page);
      const standing = page.standing ?? 'free';
      return standing === 'free' && claim.data === 'wanted' ? 'limited' : standing;
    } catch (error) {
      this.#ports.onError(error);
      return claim.data === 'kept' ? 'own' : 'failed'; // Invariant 3. The next review saves it.
    }
  }

  /** This browser has lost the network's data. Resolves to true if there is no mark then. Rejects if the store fails. */
  async drop(network: string, keeper: string): Promise<boolean> {
    for (const [id, { claim }] of this.#rooms.get(network)?.pages ?? []) {
      if (claim.keeper === keeper) this.#leave(id);
    }
    return (await this.#update(network, mark => withoutKeeper(mark, keeper))) === null;
  }

  /** The page says that its browser will not have the data any more. Rejects if the store fails. */
  async dropPage(id: string): Promise<void> {
    const left = this.#leave(id);
    if (left) await this.drop(left.network, left.page.claim.keeper);
  }

  /** The page is no member any more. If its data is in memory, it counts for `MEMORY_PAGE_MS`. Rejects if the store fails. */
  async depart(id: string): Promise<void> {
    const left = this.#leave(id);
    if (!left || !isKeeper(left.page)) return;

    const { network, page } = left;
    const nowMs = this.#ports.wallNow();
    const isLast = !this.#pagesIn(network).some(isKeeper);
    if (page.claim.isOnDisk && !isLast) return;

    await this.#update(network, mark => {
      if (!mark) return null;
      const isSeen = isLast && nowMs - (mark.seenAtMs ?? -Infinity) >= DEPARTURE_MS;
      const seen = isSeen ? { ...mark, seenAtMs: nowMs } : mark;
      return page.claim.isOnDisk ? seen : withAbsent(seen, page.claim, nowMs + MEMORY_PAGE_MS);
    });
  }

  /** A page starts afresh. Rejects if the store fails. */
  async delete(network: string): Promise<void> {
    await this.#update(network, () => null);
  }

  /** Renews leases, repeats failed writes, and removes ended marks. Never rejects. */
  async tidy(): Promise<void> {
    const { store } = this.#ports;
    const now = this.#ports.now();
    const jobs: Promise<unknown>[] = [];

    if (now - this.#dayAt >= DAY_MS || this.#createdCounts.size >= ADDRESS_COUNT_MAX) {
      this.#dayAt = now;
      this.#createdCounts.clear();
    }
    if (now - this.#expiredAt >= EXPIRE_MS) {
      this.#expiredAt = now;
      jobs.push(store.expire(this.#ports.wallNow()));
    }
    for (const [network, room] of this.#rooms) {
      if (now < room.reviewAt) continue;
      room.reviewAt = Infinity; // Until the update has ended.
      jobs.push(this.#update(network, same => same));
    }

    const failure = (await Promise.allSettled(jobs)).find(job => job.status === 'rejected');
    if (failure) this.#ports.onError(failure.reason);
  }

  /** Applies `edit`, and lists the connected keepers. `asker` is granted its first write if there is no mark. */
  async #update(network: string, edit: MarkEdit, asker?: Page): Promise<Mark | null> {
    let creator = undefined as Page | undefined;
    let reviewMs = HASTY_REVIEW_MS;

    const editStored: MarkEdit = stored => {
      const nowMs = this.#ports.wallNow();
      const edited = edit(liveMark(stored, nowMs));
      creator = edited ? undefined : this.#creatorIn(network, asker);
      const base = creator ? this.#newMark(creator, nowMs) : edited;
      const mark = base && withConnected(base, this.#keepersIn(network, base), nowMs);
      return isSameMark(stored, mark) ? stored : mark;
    };

    try {
      const mark = await this.#ports.store.update(network, editStored);
      if (creator?.address) this.#countCreation(creator.address);

      // In the same step, so that the next change finds the asker answered, and announces itself to it.
      if (asker) asker.standing = this.#standingOf(network, mark, asker.claim);
      if (mark) this.#announce(network, mark);
      if (mark || !this.#ports.store.isShared) reviewMs = REVIEW_MS;
      return mark;
    } finally {
      const room = this.#rooms.get(network);
      if (room) room.reviewAt = this.#ports.now() + reviewMs;
    }
  }

  #standingOf(network: string, mark: Mark | null, { data, lineage }: MarkClaim): MarkStanding {
    return data === 'kept' ? 'own' : standingIn(mark, this.#lineagesOf(network, mark), lineage);
  }

  /** The page that sets the mark of a network that has none. A keeper goes before a first write. */
  #creatorIn(network: string, asker: Page | undefined): Page | undefined {
    const keepers = this.#pagesIn(network).filter(isKeeper);
    const isWanted = keepers.length === 0 && asker?.claim.data === 'wanted';
    const pages = isWanted ? [asker] : keepers;
    return pages.find(({ address }) => {
      return address === null || (this.#createdCounts.get(address) ?? 0) < DAILY_MARK_COUNT_MAX;
    });
  }

  #newMark({ claim, address }: Page, nowMs: number): Mark {
    const source = address === null ? '' : this.#ports.digestOf(address).slice(0, SOURCE_CHARS);
    const untilMs = claim.isOnDisk ? null : nowMs + REVIEW_MS;
    const keepers = [{ id: claim.keeper, lineage: claim.lineage, untilMs }];
    return { keepers, isCrowd: false, seenAtMs: nowMs, source };
  }

  #countCreation(address: string): void {
    this.#createdCounts.set(address, (this.#createdCounts.get(address) ?? 0) + 1);
  }

  /** Invariant 5: the claims of the connected pages that have data, or whose lineage has. */
  #keepersIn(network: string, mark: Mark): MarkClaim[] {
    const pages = this.#pagesIn(network);
    const kept = pages.filter(isKeeper).map(({ claim }) => claim.lineage);
    const lineages = new Set([...this.#lineagesOf(network, mark), ...kept]);
    const claims = pages.map(({ claim }) => claim);
    return lineages.has(ANY_LINEAGE) ? claims : claims.filter(one => lineages.has(one.lineage));
  }

  /** Tells the pages without data of the mark. One of another lineage would otherwise go on reading an empty network. */
  #announce(network: string, mark: Mark): void {
    const lineages = this.#lineagesOf(network, mark);
    for (const [id, page] of this.#rooms.get(network)?.pages ?? []) {
      if (page.standing === null || isKeeper(page)) continue;
      const standing = isNamed(lineages, page.claim.lineage) ? 'own' : 'other';
      if (standing === page.standing) continue;

      page.standing = standing;
      this.#ports.onMarked(id, lineages, standing);
    }
  }

  /** `ANY_LINEAGE` counts only while a page of 0.9.0 is connected. Otherwise it would void invariant 1 for good. */
  #lineagesOf(network: string, mark: Mark | null): string[] {
    if (!mark) return [];
    const lineages = new Set(mark.keepers.map(keeper => keeper.lineage));
    const hasAny = this.#pagesIn(network).some(({ claim }) => claim.lineage === ANY_LINEAGE);
    if (hasAny) lineages.add(ANY_LINEAGE);
    else lineages.delete(ANY_LINEAGE);
    return [...lineages];
  }

  #pagesIn(network: string): Page[] {
    return [...(this.#rooms.get(network)?.pages.values() ?? [])];
  }

  #leave(id: string): { readonly network: string; readonly page: Page } | null {
    const network = this.#networkOf.get(id) ?? '';
    const room = this.#rooms.get(network);
    const page = room?.pages.get(id);
    if (!room || !page) return null;

    this.#networkOf.delete(id);
    room.pages.delete(id);
    if (room.pages.size === 0) this.#rooms.delete(network);
    return { network, page };
  }
}

function isKeeper({ claim, standing }: Page): boolean {
  return claim.data === 'kept' || standing === 'own';
}

function isNamed(lineages: readonly string[], lineage: string): boolean {
  return lineages.includes(lineage) || lineages.includes(ANY_LINEAGE);
}

function standingIn(mark: Mark | null, lineages: readonly string[], lineage: string): MarkStanding {
  if (!mark) return 'free';
  return isNamed(lineages, lineage) ? 'own' : 'other';
}

function awayOf({ keepers, isCrowd, seenAtMs }: Mark, nowMs: number): Away {
  const keeperCount = new Set(keepers.map(keeper => keeper.id)).size;
  const forMs = seenAtMs === null ? null : Math.max(Math.round(nowMs - seenAtMs), 0);
  return { keeperCount, isCrowd, forMs };
}
