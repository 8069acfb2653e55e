import type { Item } from '../replica-message.ts';
import type { Version } from '../content/version.ts';

/** The changes of one commit in a partition. `isTorn`: some may be missing. */
export type PartitionCommit = { readonly items: readonly Item[]; readonly isTorn: boolean };

/** The changes of one commit in a partition that have arrived so far. */
type Group = {
  /** Keys whose versions of this commit are missing here, with the counters of these. */
  readonly left: Map<string, number>;
  readonly items: Item[];
  readonly sinceMs: number;
  isTorn: boolean;
};

/** How long items wait for others of their commit; then they are reported without them. */
const WAIT_MS = 3_000;

/**
 * Reassembles the changes of one commit in a partition. Its items reach an owner one by one, and late if the owner had
 * not agreed to them.
 */
export class CommitGroups {
  readonly #open = new Set<Group>();

  /** When the oldest group is reported as it is; Infinity without one. */
  get dueMs(): number {
    const [oldest] = this.#open;
    return oldest ? oldest.sinceMs + WAIT_MS : Infinity;
  }

  /** These items were committed together, and are about to arrive. May be said again of those that are missing. */
  expect(
    items: Iterable<{ readonly key: string; readonly version: Version }>,
    nowMs: number,
  ): void {
    const left = new Map<string, number>();
    for (const { key, version } of items) left.set(key, version.counter);
    if (left.size === 0 || this.#isExpected(left)) return;
    this.#open.add({ left, items: [], sinceMs: nowMs, isTorn: false });
  }

  /** A version belongs to one commit: if a group waits for one of these, it waits for all of them. */
  #isExpected(versions: ReadonlyMap<string, number>): boolean {
    return [...this.#open].some(({ left }) =>
      [...versions].some(([key, counter]) => left.get(key) === counter),
    );
  }

  /** An item has arrived; returns the commits that can be reported now. */
  onItem(item: Item): PartitionCommit[] {
    const { key, version } = item;
    const told: PartitionCommit[] = [];
    let isAwaited = false;
    for (const group of this.#open) {
      const counter = group.left.get(key);
      if (counter === undefined || version.counter < counter) continue;
      group.left.delete(key);
      if (version.counter === counter) {
        group.items.push(item);
        isAwaited = true;
      } else group.isTorn = true; // A newer version has replaced it.
      if (group.left.size === 0) told.push(...this.#close(group));
    }
    // An item that was copied from another owner may belong to any commit.
    if (!isAwaited) told.push({ items: [item], isTorn: version.commit !== undefined });
    return told;
  }

  expire(nowMs: number): PartitionCommit[] {
    return [...this.#open].flatMap(group => {
      if (nowMs - group.sinceMs < WAIT_MS) return [];
      group.isTorn = true;
      return this.#close(group);
    });
  }

  #close(group: Group): PartitionCommit[] {
    this.#open.delete(group);
    const { items, isTorn } = group;
    return items.length > 0 ? [{ items, isTorn }] : [];
  }
}
