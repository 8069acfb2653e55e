import type { PeerId } from '../core/kernel/machine.ts';
import type { Ancestry } from '../core/replication/lineage/ancestry.ts';
import {
  nameOf,
  overKey,
  RECOVERED_KEY,
  replacedKey,
  RESERVED_KEY_PREFIX,
  staysKey,
} from '../core/replication/lineage/lineage-tag.ts';
import { isOriginsKey } from '../core/replication/lineage/origins-key.ts';
import { dateBefore, recoveryItems } from '../core/replication/lineage/recovery.ts';
import { AWAITED_KEY, awaitedIn, mergeNotes } from '../core/replication/lineage/reunions.ts';
import { survivorItems } from '../core/replication/lineage/survivors.ts';
import { compareLineages, type Lineage } from '../core/replication/views/view.ts';
import { CONTINUED_COUNT_MAX, type Founding } from '../core/ring/ring-message.ts';
import type { StoredItem } from './format.ts';
import { parseLineage, verifiedLineage } from './lineage-id.ts';
import type { SnapshotSummary } from './types.ts';

/** Followed by the id of a network from which a restore has brought the data. */
const SOURCE_PREFIX = `${RESERVED_KEY_PREFIX}restored-from/`;

/** The keys of a `staysKey` and a `replacedKey` begin with these. */
const OWN_PREFIXES = [`${RESERVED_KEY_PREFIX}stays/`, `${RESERVED_KEY_PREFIX}replaced/`];

/** The lineages and networks from which the data of a snapshot descends, and what a restore records about them. */
export class History {
  readonly #networkIds = new Set<string>();
  /** Lineages that were over at the time of the snapshot. */
  readonly #over: Lineage[] = [];
  /** Lineages that could still bring data, by their ids. */
  readonly #retired = new Map<string, Lineage>();
  /** The items by which partitions may state their names: see `survivors.ts`. */
  readonly #named: StoredItem[] = [];

  note([key, value]: StoredItem): void {
    if (!key.startsWith(RESERVED_KEY_PREFIX)) return;
    if (key.endsWith('~')) this.#named.push([key, value.slice()]);
    if (key.startsWith(SOURCE_PREFIX)) this.#networkIds.add(key.slice(SOURCE_PREFIX.length));
    if (key === AWAITED_KEY) for (const lineage of awaitedIn(value)) this.retire(lineage);
    const named = parseLineage(key.slice(key.indexOf('/', RESERVED_KEY_PREFIX.length) + 1));
    if (named && key === overKey(named)) this.#over.push(named);
    if (named && key === replacedKey(named)) this.retire(named);
  }

  retire(lineage: Lineage): void {
    this.#retired.set(nameOf(lineage), lineage);
  }

  /** Whether an earlier restore has brought the data from that network. Its lineage there is marked as over. */
  isFrom(networkId: string): boolean {
    return this.#networkIds.has(networkId);
  }

  /** What lets the new lineage recognise those that it replaces. With `restoredAtMs` 0, it replaces only the named ones. */
  ancestry({ root, continues, lineage }: SnapshotSummary, restoredAtMs: number): Ancestry {
    const known = [...this.#retired.values(), ...this.#over.toSorted(compareLineages)];
    return {
      root: foundingOf(verifiedLineage(root ?? continues?.at(-1) ?? lineage)),
      restoredAtMs,
      retired: known.slice(0, CONTINUED_COUNT_MAX).map(foundingOf),
    };
  }

  /** The new lineage, and the items by which it stays when it meets any of the former ones. */
  found(
    founder: PeerId,
    snapshot: SnapshotSummary,
    nowMs: number,
  ): { readonly lineage: Lineage; readonly items: StoredItem[] } {
    const former = [...this.#retired.values()];
    const lineage = { foundedAtMs: dateBefore([...former, ...this.#over], nowMs), id: founder };
    const marks = [
      SOURCE_PREFIX + snapshot.networkId,
      ...this.#over.map(one => staysKey(lineage, one)),
    ];
    const recovery = recoveryItems({ reason: 'restored', lineage, former, atMs: nowMs });
    if (snapshot.continues) {
      recovery.push(...this.#endContinuation(snapshot), ...mergeNotes(lineage, true));
    }
    const items = new Map([
      ...marks.map((key): StoredItem => [key, Uint8Array.of(1)]),
      ...recovery.map(({ key, value }): StoredItem => [key, value]),
    ]);
    return { lineage, items: [...items] };
  }

  /**
   * The copies from which a continuation began may lack slots, or not fit together. So it is recorded as having continued
   * for good: collections then find the rows that are left, and report their gaps.
   */
  #endContinuation(snapshot: SnapshotSummary): ReturnType<typeof recoveryItems> {
    const { continues = [], lackingShare, takenAtMs: atMs } = snapshot;
    const lineage = verifiedLineage(snapshot.lineage);
    const former = continues.map(verifiedLineage);
    const version = { counter: 1, writer: lineage.id, incarnation: 0 };
    const named = lackingShare ? this.#named.map(([key, value]) => ({ key, value, version })) : [];
    const { listCount, listed } = survivorItems(lineage, named);
    const items = recoveryItems({ reason: 'continued', lineage, former, atMs, listCount });
    // The former lineages are retired, so the marks that would let them merge are left out.
    return [...listed, ...items.filter(({ key }) => !isOfLineage(key))];
  }
}

function foundingOf({ foundedAtMs, id }: Lineage): Founding {
  return { foundedAtMs, founder: id };
}

/** Whether the item only describes the relations of the snapshot's own lineage, and must not be restored. */
export function isOfLineage(key: string): boolean {
  if (!key.startsWith(RESERVED_KEY_PREFIX)) return false;
  const isMark = key === RECOVERED_KEY || key === AWAITED_KEY;
  return isMark || isOriginsKey(key) || OWN_PREFIXES.some(prefix => key.startsWith(prefix));
}
