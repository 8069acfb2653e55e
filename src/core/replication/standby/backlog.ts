import type { PeerId } from '../../kernel/machine.ts';
import { partitionOf } from '../content/partition-key.ts';
import type { Version } from '../content/version.ts';
import { textOf } from '../locks/plan.ts';
import type { Item } from '../replica-message.ts';
import { bytesOf } from './feed.ts';
import type { LoggedCommit, Stuck } from './standby-message.ts';

/** `value` is undefined until an owner has sent it. */
type Write = { readonly version: Version; readonly value: Uint8Array | null | undefined };

type Commit = {
  readonly name: string;
  /** When the first owner reported it. It was decided before that. */
  readonly seenMs: number;
  readonly writes: Map<string, Write>;
  /** By key, the counter that it has read or written. It depends on all versions up to that one. */
  readonly needs: Map<string, number>;
  /** The numbers of its entries in the logs of owners. */
  readonly entries: Map<PeerId, number>;
  bytes: number;
};

/** Commits that owners have reported, and that the copy has yet to apply. */
export class Backlog {
  readonly #commits = new Map<string, Commit>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether any commit would change the copy. */
  get hasWrites(): boolean {
    for (const { writes } of this.#commits.values()) if (writes.size > 0) return true;
    return false;
  }

  /** Adds one owner's part of a commit, without the writes that the copy has already. */
  add(
    entry: LoggedCommit,
    from: { readonly owner: PeerId; readonly nowMs: number },
    isNews: (key: string, version: Version) => boolean,
  ): void {
    const name = textOf(entry.id);
    const commit = this.#commits.get(name) ?? newCommit(name, from.nowMs);
    this.#commits.set(name, commit);
    commit.entries.set(from.owner, entry.number);
    const addedBytes = Math.max(0, bytesOf(entry) - commit.bytes);
    commit.bytes += addedBytes;
    this.#bytes += addedBytes;
    for (const [key, counter] of entry.reads) raise(commit.needs, key, counter);
    for (const { key: first, version, elements, values } of entry.writes) {
      const partition = partitionOf(first) ?? '';
      for (const [i, key] of (elements?.map(row => partition + row) ?? [first]).entries()) {
        raise(commit.needs, key, version.counter);
        if (commit.writes.get(key)?.value !== undefined || !isNews(key, version)) continue;
        commit.writes.set(key, { version, value: values?.[i] });
      }
    }
  }

  /** The commits that were seen before this time and still lack values, each with its entries at the owners. */
  incomplete(beforeMs: number): ReadonlyMap<PeerId, number>[] {
    const all = [...this.#commits.values()];
    return all.filter(one => one.seenMs < beforeMs && !isWhole(one)).map(one => one.entries);
  }

  /**
   * Removes the commits that were seen before `completeMs` and all on which they depend, and returns their items. Null,
   * without a change, while a value is missing.
   *
   * Every commit that was decided before `completeMs` must have been added. A commit depends only on commits that were
   * decided before it, so these are all here, too. The exception are the `stuck` transactions, which may have been
   * committed: they stay here, with all commits that may depend on them.
   */
  take(completeMs: number, stuck: readonly Stuck[] = []): Item[] | null {
    const left = this.#independentOf(stuck);
    const taken: Commit[] = [];
    const needs = new Map<string, number>();
    const isNeeded = ({ seenMs, writes }: Commit): boolean =>
      seenMs < completeMs ||
      [...writes].some(([key, { version }]) => version.counter <= (needs.get(key) ?? 0));
    for (let count = -1; count < taken.length;) {
      count = taken.length;
      for (const commit of left) {
        if (!isNeeded(commit)) continue;
        left.delete(commit);
        taken.push(commit);
        for (const [key, counter] of commit.needs) raise(needs, key, counter);
      }
    }
    if (!taken.every(isWhole)) return null;
    for (const { name, bytes } of taken) {
      this.#commits.delete(name);
      this.#bytes -= bytes;
    }
    return taken.flatMap(({ writes }) =>
      Array.from(writes, ([key, { version, value = null }]) => ({ key, version, value })),
    );
  }

  #independentOf(stuck: readonly Stuck[]): Set<Commit> {
    const free = new Set(this.#commits.values());
    const names = new Set(stuck.map(({ id }) => textOf(id)));
    /** By key, the lowest counter that is held back. */
    const held = new Map<string, number>();
    const hold = (key: string, counter: number): void =>
      void held.set(key, Math.min(counter, held.get(key) ?? Infinity));
    for (const { writes } of stuck) for (const [key, counter] of writes) hold(key, counter);
    const isHeld = ({ name, needs }: Commit): boolean =>
      names.has(name) ||
      [...needs].some(([key, counter]) => counter >= (held.get(key) ?? Infinity));
    for (let count = Infinity; stuck.length > 0 && free.size < count;) {
      count = free.size;
      for (const commit of free) {
        if (!isHeld(commit)) continue;
        free.delete(commit);
        for (const [key, { version }] of commit.writes) hold(key, version.counter);
      }
    }
    return free;
  }
}

function newCommit(name: string, seenMs: number): Commit {
  return { name, seenMs, writes: new Map(), needs: new Map(), entries: new Map(), bytes: 0 };
}

function isWhole({ writes }: Commit): boolean {
  for (const { value } of writes.values()) if (value === undefined) return false;
  return true;
}

function raise(counters: Map<string, number>, key: string, counter: number): void {
  counters.set(key, Math.max(counter, counters.get(key) ?? 0));
}
