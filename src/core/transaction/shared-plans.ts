import { remember, type PeerId } from '../kernel/machine.ts';
import { PLAN_ITEMS_MAX } from '../replication/locks/plan.ts';
import { unitId } from '../replication/locks/units.ts';
import type { TransactionManager } from './manager.ts';
import type { CommitItem, CommitResult, TransactionOut } from './transaction-contract.ts';

/** Calls with a near deadline are not held up by others, and large writes gain nothing from a shared plan. */
export const SHARED_MS_MIN = 3_000;
export const SHARED_BYTES_MAX = 256 * 1_024;

/** Larger transactions fill their messages by themselves. */
export const UNIT_ITEMS_MAX = 32;

/** A unit never waits for a lock. After so many attempts a transaction runs alone, and its priority lets it wait. */
const SHARED_ATTEMPTS = 4;

/** A plan ends at the first deadline of its units, so their deadlines must be close. */
const DEADLINE_SPREAD_MS = 1_000;

/** This peer remembers its own writes for this long, to refuse outdated reads without a message. */
const WRITTEN_MS = 1_000;
const WRITTEN_COUNT_MAX = 1_024;

/** One attempt of a transaction. */
export type Unit = {
  readonly items: readonly CommitItem[];
  readonly attempt: number;
  readonly deadlineMs: number;
  /** A plan has one ticket, so a transaction in its turn shares none. */
  readonly ticket?: number | undefined;
  readonly onResult: (result: CommitResult) => void;
};

type Ports = {
  /** Whether a majority of the key's owners seems reachable now. */
  isNear(key: string): boolean;
  /** `quorumOf` the key's owners. */
  quorumOf(key: string): string;
  /** Commits the transaction in a plan of its own. */
  alone(unit: Unit, out: TransactionOut): void;
  /** Calls back in a later step. The owners have been sent the outcome by then, which ends the plan's locks. */
  soon(go: () => void): void;
};

const CONFLICT: CommitResult = { type: 'conflict', id: null, isMixed: false };

/**
 * Names the peers on which a majority of these owners depends. A plan ends only when each of its keys has a majority,
 * and its keys stay locked until then. So calls share a plan only if they depend on the same peers.
 */
export function quorumOf(owners: readonly PeerId[]): string {
  const major = owners.find(a => 2 * owners.filter(b => a === b).length > owners.length);
  return major ?? [...owners].sort().join(' ');
}

/**
 * Commits independent transactions that start together in one plan. They share its messages and disk writes, and each
 * is committed or aborted by the votes on its own items.
 *
 * Invariants: 1. no unit of a plan writes a key that another unit of that plan reads or writes; 2. all units of a plan
 * need the same quorums.
 */
export class SharedPlans {
  readonly #manager: TransactionManager;
  readonly #ports: Ports;
  readonly #gathered: Unit[] = [];
  readonly #written = new Map<string, { readonly counter: number; readonly atMs: number }>();

  constructor(manager: TransactionManager, ports: Ports) {
    this.#manager = manager;
    this.#ports = ports;
  }

  add(unit: Unit): void {
    this.#gathered.push(unit);
  }

  /** Starts all transactions that were added. */
  start(out: TransactionOut): void {
    this.#start(this.#gathered.splice(0), out);
  }

  #start(units: readonly Unit[], out: TransactionOut): void {
    const drafts: Draft[] = [];
    const lastDrafts = new Map<string, Draft>();
    for (const unit of units) {
      if (!this.#mayShare(unit, out.now)) this.#ports.alone(unit, out);
      else if (this.#isOutdated(unit, out.now)) unit.onResult(CONFLICT);
      else if (!drafts.some(draft => draft.follow(unit))) {
        const quorums = this.#quorumsOf(unit);
        if (lastDrafts.get(quorums)?.add(unit)) continue;
        const draft = new Draft(unit);
        drafts.push(draft);
        lastDrafts.set(quorums, draft);
      }
    }
    for (const draft of drafts) this.#commit(draft, out);
  }

  #quorumsOf({ items }: Unit): string {
    return [...new Set(items.map(({ key }) => this.#ports.quorumOf(key)))].sort().join('\n');
  }

  #mayShare({ items, attempt, deadlineMs, ticket }: Unit, nowMs: number): boolean {
    return (
      ticket === undefined &&
      attempt < SHARED_ATTEMPTS &&
      deadlineMs - nowMs >= SHARED_MS_MIN &&
      items.length <= UNIT_ITEMS_MAX &&
      bytesOf(items) <= SHARED_BYTES_MAX &&
      items.some(({ value }) => value !== undefined) &&
      // The locks of one plan do not exclude each other, so another unit could write into a range that was read.
      items.every(({ content, ranges }) => content === undefined && !ranges) &&
      items.every(({ key }) => this.#ports.isNear(key))
    );
  }

  #isOutdated({ items }: Unit, nowMs: number): boolean {
    return items.some(({ key, base, isPresence }) => {
      const written = base !== null && !isPresence && this.#written.get(key);
      return written && base < written.counter && nowMs - written.atMs < WRITTEN_MS;
    });
  }

  #commit({ units, items, numbers, followers }: Draft, out: TransactionOut): void {
    const lost = new Map<string, number>();
    const end = (unit: Unit, result: CommitResult): void => {
      for (const { key, base, value } of result.type === 'conflict' ? unit.items : []) {
        if (base !== null && value !== undefined) lost.set(key, base);
      }
      this.#noteWrites(unit, result, out.now);
      unit.onResult(result);
    };
    const goOn = (): void => {
      // These would meet the same rival, one round trip after the other. Their callers take a turn instead.
      const isLost = ({ items: own }: Unit): boolean =>
        own.some(({ key, base, value }) => value !== undefined && lost.get(key) === base);
      for (const unit of followers) if (isLost(unit)) unit.onResult(CONFLICT);
      const left = followers.filter(unit => !isLost(unit));
      if (left.length > 0) this.#ports.soon(() => this.#start(left, out));
    };
    const [first] = units;
    if (first && units.length === 1) {
      const onResult = (result: CommitResult): void => {
        end(first, result);
        goOn();
      };
      return this.#ports.alone({ ...first, onResult }, out);
    }
    const attempt = Math.max(...units.map(unit => unit.attempt));
    const deadlineMs = Math.min(...units.map(unit => unit.deadlineMs));
    this.#manager.commit({ items, units: numbers, attempt, deadlineMs }, out, (result, refused) => {
      units.forEach((unit, number) => {
        const own = resultOf(result, number, numbers[number] ?? [], refused);
        if (own) end(unit, own);
        else this.#ports.soon(() => this.#ports.alone(unit, out));
      });
      goOn();
    });
  }

  #noteWrites({ items }: Unit, result: CommitResult, atMs: number): void {
    if (result.type !== 'committed') return;
    items.forEach(({ key }, item) => {
      const counter = result.versions[item]?.counter;
      if (counter) remember(this.#written, key, { counter, atMs }, WRITTEN_COUNT_MAX);
    });
  }
}

/** A plan that is being filled with units. */
class Draft {
  readonly units: Unit[] = [];
  readonly items: CommitItem[] = [];
  /** For each unit, the numbers of its items in the plan. */
  readonly numbers: number[][] = [];
  /** Transactions that depend on a unit. They start when the plan has ended. */
  readonly followers: Unit[] = [];
  readonly #byKey = new Map<string, number>();
  readonly #deadlineMs: number;
  #bytes = 0;

  constructor(first: Unit) {
    this.#deadlineMs = first.deadlineMs;
    this.add(first);
  }

  /** Makes the transaction a follower if it depends on a unit. Returns whether it does. */
  follow(unit: Unit): boolean {
    const depends = unit.items.some(item => {
      const other = this.items[this.#byKey.get(item.key) ?? -1];
      return other !== undefined && !isSameRead(item, other);
    });
    if (depends) this.followers.push(unit);
    return depends;
  }

  /** Adds an independent transaction. Returns false if it does not fit. */
  add(unit: Unit): boolean {
    const bytes = this.#bytes + bytesOf(unit.items);
    const isFit =
      this.items.length + unit.items.length <= PLAN_ITEMS_MAX &&
      bytes <= SHARED_BYTES_MAX &&
      Math.abs(unit.deadlineMs - this.#deadlineMs) <= DEADLINE_SPREAD_MS;
    if (!isFit) return false;
    this.#bytes = bytes;
    this.units.push(unit);
    this.numbers.push(unit.items.map(item => this.#numberOf(item)));
    return true;
  }

  #numberOf(item: CommitItem): number {
    const number = this.#byKey.get(item.key) ?? this.items.push(item) - 1;
    this.#byKey.set(item.key, number);
    return number;
  }
}

/** Units that have only read a key, and found the same version, share one item. */
function isSameRead(a: CommitItem, b: CommitItem): boolean {
  const areReads = a.value === undefined && b.value === undefined && a.isPresence === b.isPresence;
  return areReads && a.base === b.base && Boolean(a.wasAbsent) === Boolean(b.wasAbsent);
}

function bytesOf(items: readonly CommitItem[]): number {
  return items.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
}

/** The result of one unit. Null if it was aborted without a conflict of its own: then it is repeated alone. */
function resultOf(
  result: CommitResult,
  unit: number,
  numbers: readonly number[],
  refused: ReadonlySet<number> | undefined,
): CommitResult | null {
  if (result.type === 'unknown') return { ...result, id: unitId(result.id, unit) };
  if (result.type === 'committed' && result.id) {
    const versions = numbers.map(number => result.versions[number] ?? null);
    if (versions.some(Boolean)) return { type: 'committed', id: unitId(result.id, unit), versions };
  }
  return numbers.some(number => refused?.has(number)) ? CONFLICT : null;
}
