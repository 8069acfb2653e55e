import { VALUE_BYTES_MAX } from '../../kernel/schema.ts';
import { unknownField, unknownIn } from '../lineage/unknown-slots.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { Item, ReplicaInspectOk, ReplicaReadOk } from '../replica-message.ts';
import type { View } from '../views/view.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { wholeCopyOf } from './own-replica.ts';
import type { QuorumAnswers, Quorums } from './quorum.ts';
import { compareVersions, type Version } from './version.ts';

/** One replica's report on a key. */
export type ReplicaReport = ReplicaInspectOk;

/** The result of an operation. `null` stands for a key that has no value. */
export type RegisterResult =
  | {
      readonly type: 'value';
      readonly value: Uint8Array | null;
      readonly version: Version | null;
      /** The counter that a transaction compares after this read: see `PlannedItem`. */
      readonly base: number;
      /** The slot's mark, if the key may have a value at missing peers. Applications are refused such a result. */
      readonly unknown?: Uint8Array;
      /** Only this browser's copy was read, which may be outdated: see `TentativeReads`. */
      readonly isUnconfirmed?: true;
    }
  | { readonly type: 'replicas'; readonly replicas: readonly (ReplicaReport | null)[] }
  /** Fewer than a majority answered; or, with `unknown`, the network has no copy. */
  | {
      readonly type: 'noMajority';
      readonly answerCount: number;
      readonly neededCount: number;
      readonly unknown?: Uint8Array;
    };

export type OnResult = (result: RegisterResult) => void;
export type OnBase = (
  base: { base: number; isAbsent: boolean } | null,
  answerCount: number,
) => void;

/**
 * Values up to this size are sent with every answer: if the owner chosen to send the value answered too late, fetching
 * it would take as long as the whole read.
 */
const SMALL_VALUE_BYTES = 1_024;

/** Timeout for the repair of a replica with an older version. */
const REPAIR_MS = 2_000;

type Out = ReplicaOut;

/**
 * Reads keys from majorities of their replicas, each majority of one epoch. A replica answers only when no transaction
 * there is writing the key, so only committed values are read. And since every committed write was locked at a majority
 * before any peer was told of it, one of the replicas that answer has it: reads are linearizable without writing back.
 */
export class RegisterClient {
  readonly #parts: ReplicaParts;
  readonly #quorums: Quorums;

  constructor(parts: ReplicaParts, quorums: Quorums) {
    this.#parts = parts;
    this.#quorums = quorums;
  }

  get(key: string, timeoutMs: number, onResult: OnResult, out: Out): void {
    this.#read(key, out.now + timeoutMs, out, (answers, highest) => {
      if (!highest) return onResult(this.#noMajority(answers.size));
      onResult(resultOf(highest, answers));
      const { version, value } = highest;
      // Replicas with older versions are repaired in the background.
      const isBehind = [...answers.values()].some(
        answer => compareVersions(answer.version, version) !== 0,
      );
      if (version && isBehind) this.repair({ key, version, value }, out);
    });
  }

  /**
   * The counter that a majority has, without the value, to find out whether the key has changed since a read. Null if
   * fewer have answered.
   */
  check(key: string, timeoutMs: number, onBase: OnBase, out: Out): void {
    const { placement } = this.#parts;
    this.#ask(key, placement.majority, 'none', out.now + timeoutMs, out, answers => {
      const highest = answers.size < placement.majority ? null : highestOf(answers);
      const base = highest && { base: baseOf(highest, answers), isAbsent: !highest.hasValue };
      onBase(base, answers.size);
    });
  }

  /** Reads this peer's own copy, or else that of any replica; it may be outdated. */
  getLocal(key: string, timeoutMs: number, onResult: OnResult, out: Out): void {
    const slot = this.#parts.placement.slotOf(key);
    const own = wholeCopyOf(this.#parts, slot);
    const { items } = own ?? this.#parts;
    const item = items.get(key);
    // Without a majority of the group an old copy is better than nothing.
    if (own || item) {
      const { version = null, value = null } = item ?? {};
      const unknown = !item && unknownField(items, slot, key);
      const base = version?.counter ?? 0;
      return this.#parts.values.loadOne({ value }, filled =>
        onResult({ type: 'value', ...filled, version, base, ...unknown }),
      );
    }
    this.#ask(key, 1, 'one', out.now + timeoutMs, out, answers => {
      const answer = highestOf(answers);
      onResult(answer ? resultOf(answer, answers) : this.#noMajority(0));
    });
  }

  /** Reports the state of the key at each replica, as its owners tell it. */
  inspect(key: string, timeoutMs: number, out: Out, onResult: OnResult): void {
    const { placement, slots } = this.#parts;
    const slot = placement.slotOf(key);
    const untilMs = out.now + timeoutMs;
    const known = slots.view(slot);
    const onReports = (replicas: (ReplicaReport | null)[]): void => {
      const report = (all: typeof replicas): void => onResult({ type: 'replicas', replicas: all });
      if (replicas.every(one => one?.state === 'active')) return report(replicas);
      // A former owner says that it is learning, or nothing: the view may be outdated.
      this.#quorums.finder.find(slot, known, (out.now + untilMs) / 2, out, newer => {
        if (newer) this.#askOwners(key, newer, untilMs - out.now, report);
        else report(replicas);
      });
    };
    if (known) this.#askOwners(key, known, timeoutMs / 2, onReports);
    else onReports(placement.cellsOf(slot).map(() => null));
  }

  #askOwners(
    key: string,
    { owners }: View,
    timeoutMs: number,
    onDone: (replicas: (ReplicaReport | null)[]) => void,
  ): void {
    const { placement, post } = this.#parts;
    const replicas: (ReplicaReport | null)[] = owners.map(() => null);
    let openCount = owners.length;
    owners.forEach((owner, replica) => {
      const cell = placement.cell(placement.slotOf(key), replica);
      post.ask(owner, cell, { type: 'replica.inspect', cell, key }, timeoutMs, answer => {
        if (answer?.type === 'replica.inspectOk') replicas[replica] = answer;
        openCount -= 1;
        if (openCount === 0) onDone(replicas);
      });
    });
  }

  /** Writes the item to replicas that lack it. */
  repair(item: Item, out: Out): void {
    const { placement } = this.#parts;
    this.#quorums.ask(
      {
        slot: placement.slotOf(item.key),
        neededCount: placement.degree,
        deadlineMs: out.now + REPAIR_MS,
        request: (view, replicas) => ({ type: 'replica.write', view, replicas, item }),
      },
      out,
      () => {
        // Absent replicas are repaired later, by the background repair.
      },
    );
  }

  #noMajority(answerCount: number): RegisterResult {
    return { type: 'noMajority', answerCount, neededCount: this.#parts.placement.majority };
  }

  /**
   * Asks a majority for its versions, and one owner, this peer if it is one, for the value, however large. The highest
   * answer includes its value.
   */
  #read(
    key: string,
    deadlineMs: number,
    out: Out,
    onDone: (answers: ReadonlyMap<number, ReplicaReadOk>, highest: ReplicaReadOk | null) => void,
  ): void {
    const { placement } = this.#parts;
    this.#ask(key, placement.majority, 'one', deadlineMs, out, answers => {
      if (answers.size < placement.majority) return onDone(answers, null);
      const highest = highestOf(answers);
      const isComplete = !highest?.hasValue || highest.value !== null;
      if (isComplete) return onDone(answers, highest);
      // The value of the highest version is still missing, so all replicas are asked for theirs.
      this.#ask(key, placement.majority, 'all', deadlineMs, out, again => {
        onDone(again, again.size < placement.majority ? null : highestOf(again));
      });
    });
  }

  #ask(
    key: string,
    neededCount: number,
    values: 'none' | 'one' | 'all',
    deadlineMs: number,
    out: Out,
    onDone: (answers: ReadonlyMap<number, ReplicaReadOk>) => void,
  ): void {
    const slot = this.#parts.placement.slotOf(key);
    const self = this.#parts.ring.self.peer;
    const drawn = out.random();
    this.#quorums.ask(
      {
        slot,
        neededCount,
        deadlineMs,
        request: (view, replicas) => {
          const owners = new Set(view.owners);
          const near = [self, this.#parts.holder()].find(peer => peer && owners.has(peer));
          const valued = near ?? [...owners][Math.floor(drawn * owners.size)];
          const isValued = replicas.some(replica => view.owners[replica] === valued);
          const isWhole = values === 'all' || (values === 'one' && isValued);
          const otherBytesMax = values === 'one' ? SMALL_VALUE_BYTES : 0;
          const valueBytesMax = isWhole ? VALUE_BYTES_MAX : otherBytesMax;
          return { type: 'replica.read', key, view, replicas, valueBytesMax };
        },
      },
      out,
      answers => onDone(readsOf(answers)),
    );
  }
}

/**
 * The counter of the item as read. Without a value it is at least the highest counter up to which some replica has
 * forgotten deletions: new versions must be above it.
 */
function baseOf(highest: ReplicaReadOk, answers: ReadonlyMap<number, ReplicaReadOk>): number {
  const counter = highest.version?.counter ?? 0;
  if (highest.hasValue) return counter;
  return Math.max(counter, ...[...answers.values()].map(({ floor }) => floor));
}

function resultOf(found: ReplicaReadOk, all: ReadonlyMap<number, ReplicaReadOk>): RegisterResult {
  const { version, value } = found;
  const unknown = !version && unknownIn(all.values());
  return { type: 'value', value, version, base: baseOf(found, all), ...unknown };
}

/** The answer with the highest version; among equal versions, one that includes the value. */
function highestOf(answers: ReadonlyMap<number, ReplicaReadOk>): ReplicaReadOk | null {
  let highest: ReplicaReadOk | null = null;
  for (const answer of answers.values()) {
    const order = highest ? compareVersions(answer.version, highest.version) : 1;
    if (order > 0 || (order === 0 && answer.value !== null)) highest = answer;
  }
  return highest;
}

function readsOf(answers: QuorumAnswers): ReadonlyMap<number, ReplicaReadOk> {
  const reads = new Map<number, ReplicaReadOk>();
  for (const [replica, answer] of answers) {
    if (answer.type === 'replica.readOk') reads.set(replica, answer);
  }
  return reads;
}
