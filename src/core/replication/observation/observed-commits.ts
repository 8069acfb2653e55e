import { pushTo } from '../../kernel/machine.ts';
import type { Value } from '../../kernel/value.ts';
import { compareVersions, hashOf, type Version } from '../content/version.ts';

/** A change of one of several keys, as reported by its observation. */
export type KeyChange = {
  readonly key: string;
  readonly value: Value | undefined;
  readonly version: Version;
  readonly isGap: boolean;
};

export type CommitPorts = {
  /** A linearizable read: the key's version, null if it has none, undefined if the read failed. */
  read(key: string, onVersion: (version: Version | null | undefined) => void): void;
  after(delayMs: number, callback: () => void): void;
  /** Reports changes of different keys that were committed together. */
  tell(changes: readonly KeyChange[]): void;
};

/** How long a change waits for others of its commit; then it is reported without them. */
const WAIT_MS = 3_000;

/** Delay before keys are read: mostly the rest of a commit has arrived by then, and no read is needed. */
const READ_AFTER_MS = 50;

/** Pause before a failed read is repeated. */
const READ_PAUSE_MS = 250;

/** Changes of one key that may wait; with more of them the first is reported without the rest of its commit. */
const QUEUE_COUNT_MAX = 256;

/** Number of commits reported in parts that are remembered, as the rest may still arrive. */
const TORN_COUNT_MAX = 256;

/** The version of a key found by a read; undefined while the read is open. */
type Reading = { readonly begun: number; version: Version | null | undefined };

type Queue = {
  readonly key: string;
  /** The place of the key among all: changes are reported in this order. */
  readonly place: number;
  readonly changes: { readonly change: KeyChange; readonly commit: Commit }[];
  last: Version | null;
  reading: Reading | null;
  /** Commits that wait until the key has reached the version that they may have written. */
  readonly awaitedBy: Set<Commit>;
};

/** The parts of a commit that have arrived. */
type Commit = {
  /** Null if the commit has written no other key. */
  readonly name: string | null;
  readonly itemCount: number;
  readonly begun: number;
  readonly parts: Map<Queue, KeyChange>;
  /** Number of parts that are first in the queues of their keys. */
  firstCount: number;
  /** Keys that it may have written, and what they have to reach: a counter, or the version found by a read. */
  readonly awaited: Map<Queue, number | Reading>;
  /** Whether it is known which keys these are. */
  isKnown: boolean;
  /** Whether its parts no longer wait for each other. */
  isTorn: boolean;
};

/**
 * Reassembles the changes that one commit made to several keys. The changes of each key arrive in order, none twice,
 * and are marked if some before them may be missing.
 *
 * A version names the other keys and counters of its commit, so the changes wait until each of these keys has reached
 * its counter. (It may have passed it: a late observer does not get overwritten versions.) Versions of large commits
 * only name the number of items; then keys without a change are read: the commit is complete, so the read returns no
 * older version than the commit wrote there, if it did.
 *
 * The cost of a change does not depend on the number of keys: only its own commit is checked, the one after it, and
 * those that wait for its key.
 */
export class ObservedCommits {
  readonly #ports: CommitPorts;
  readonly #queues: ReadonlyMap<string, Queue>;
  readonly #byHash = new Map<number, Queue[]>();
  readonly #commits = new Map<string, Commit>();
  readonly #torn = new Set<string>();
  /** Commits that may be complete now. */
  readonly #due = new Set<Commit>();
  /** Numbers commits and reads in the order in which they start. */
  #count = 0;
  #isOver = false;

  constructor(keys: Iterable<string>, ports: CommitPorts) {
    this.#ports = ports;
    const queues = [...keys].map((key, place): Queue => {
      return { key, place, changes: [], last: null, reading: null, awaitedBy: new Set() };
    });
    this.#queues = new Map(queues.map(queue => [queue.key, queue]));
    for (const queue of queues) pushTo(this.#byHash, hashOf(queue.key), queue);
  }

  onChange(change: KeyChange): void {
    const queue = this.#queues.get(change.key);
    if (!queue || this.#isOver) return;
    queue.last = change.version;
    const commit = this.#commitOf(change);
    commit.parts.set(queue, change);
    commit.awaited.delete(queue);
    queue.changes.push({ change, commit });
    if (queue.changes.length === 1) commit.firstCount += 1;
    this.#due.add(commit);
    this.#onCome(queue);
    this.#advance();
    const first = queue.changes[0];
    if (first && queue.changes.length > QUEUE_COUNT_MAX) this.#tear(first.commit);
  }

  end(): void {
    this.#isOver = true;
  }

  /** The commit of the change, created if it is new. */
  #commitOf({ version }: KeyChange): Commit {
    const of = version.commit;
    const name = commitNameOf(version);
    const known = name === null ? undefined : this.#commits.get(name);
    if (known) return known;
    const commit: Commit = {
      name,
      itemCount: of?.itemCount ?? 1,
      begun: ++this.#count,
      parts: new Map(),
      firstCount: 0,
      awaited: new Map(),
      isKnown: of?.items !== undefined,
      isTorn: false,
    };
    if (name === null) return commit;
    this.#commits.set(name, commit);
    for (const [hash, counter] of of?.items ?? []) {
      for (const queue of this.#byHash.get(hash) ?? []) this.#await(commit, queue, counter);
    }
    if (!commit.isKnown) this.#ports.after(READ_AFTER_MS, () => this.#lookAround(commit));
    this.#ports.after(WAIT_MS, () => this.#tear(commit));
    return commit;
  }

  /** Reports all complete commits, until the observer ends. */
  #advance(): void {
    for (const commit of this.#due) {
      this.#due.delete(commit);
      if (this.#isOver) return;
      if (commit.isTorn ? commit.firstCount > 0 : isComplete(commit)) this.#tell(commit);
    }
  }

  #tell(commit: Commit): void {
    const { name, isTorn } = commit;
    const together: { readonly queue: Queue; readonly change: KeyChange }[] = [];
    for (const [queue, change] of commit.parts) {
      if (queue.changes[0]?.change === change) together.push({ queue, change });
    }
    for (const { queue } of together) {
      queue.changes.shift();
      commit.parts.delete(queue);
      const next = queue.changes[0]?.commit;
      if (!next) continue;
      next.firstCount += 1;
      this.#due.add(next);
    }
    commit.firstCount = 0;
    if (name !== null && !isTorn) this.#forget(name, commit);
    together.sort((a, b) => a.queue.place - b.queue.place);
    this.#ports.tell(together.map(({ change }) => (isTorn ? { ...change, isGap: true } : change)));
  }

  /** Finds out how far the other keys are, as the commit may have written any of them. */
  #lookAround(commit: Commit): void {
    const isDone = commit.name === null || this.#commits.get(commit.name) !== commit;
    if (isDone || commit.isTorn || this.#isOver) return;
    commit.isKnown = true;
    for (const queue of this.#queues.values()) {
      if (commit.parts.has(queue)) continue;
      // A read for another commit that started after this commit became known is as good.
      const isFresh = queue.reading !== null && queue.reading.begun > commit.begun;
      if (!isFresh) this.#read(queue, { begun: ++this.#count, version: undefined });
      if (queue.reading) this.#await(commit, queue, queue.reading);
    }
    this.#due.add(commit);
    this.#advance();
  }

  #read(queue: Queue, reading: Reading): void {
    queue.reading = reading;
    this.#ports.read(queue.key, version => {
      if (this.#isOver) return;
      reading.version = version;
      if (version === undefined) {
        const isWanted = (): boolean => [...queue.awaitedBy].some(hasAwaited(queue, reading));
        this.#ports.after(READ_PAUSE_MS, () => {
          if (isWanted()) this.#read(queue, reading);
        });
        return;
      }
      this.#onCome(queue);
      this.#advance();
    });
  }

  #await(commit: Commit, queue: Queue, until: number | Reading): void {
    if (hasCome(queue, until)) return;
    commit.awaited.set(queue, until);
    queue.awaitedBy.add(commit);
  }

  /** The key has reached a new version, or a read has finished. */
  #onCome(queue: Queue): void {
    for (const commit of queue.awaitedBy) {
      const until = commit.awaited.get(queue);
      if (until !== undefined && !hasCome(queue, until)) continue;
      commit.awaited.delete(queue);
      queue.awaitedBy.delete(commit);
      this.#due.add(commit);
    }
  }

  #forget(name: string, commit: Commit): void {
    this.#commits.delete(name);
    for (const queue of commit.awaited.keys()) queue.awaitedBy.delete(commit);
  }

  /** Stops waiting for the rest of a commit. */
  #tear(commit: Commit): void {
    const { name } = commit;
    const isDone = name === null || this.#commits.get(name) !== commit;
    if (isDone || commit.isTorn || this.#isOver) return;
    commit.isTorn = true;
    this.#torn.add(name);
    for (const oldest of this.#torn) {
      if (this.#torn.size <= TORN_COUNT_MAX) break;
      this.#torn.delete(oldest);
      const old = this.#commits.get(oldest);
      if (old) this.#forget(oldest, old);
    }
    this.#due.add(commit);
    this.#advance();
  }
}

/** Null if the commit of this version has written no other key. */
export function commitNameOf({ commit, writer, incarnation }: Version): string | null {
  return commit ? `${commit.counter} ${incarnation} ${writer}` : null;
}

/** Whether no part of the commit is missing, and no other change has to be reported before it. */
function isComplete({ parts, firstCount, itemCount, isKnown, awaited }: Commit): boolean {
  const isWhole = parts.size === itemCount || (isKnown && awaited.size === 0);
  return isWhole && parts.size > 0 && firstCount === parts.size;
}

/** Whether the key has reached the version that a commit may have written. */
function hasCome({ last }: Queue, until: number | Reading): boolean {
  if (typeof until === 'number') return (last?.counter ?? 0) >= until;
  return until.version !== undefined && compareVersions(last, until.version) >= 0;
}

function hasAwaited(queue: Queue, reading: Reading): (commit: Commit) => boolean {
  return commit => commit.awaited.get(queue) === reading;
}
