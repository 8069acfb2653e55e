import { UsualTime } from '../kernel/usual-time.ts';
import { Pace, type PaceConfig } from './pace.ts';

/** A call that waits for its turn. */
export type QueuedCall = {
  /** Call numbers grow in the order of the calls. */
  readonly call: number;
  /** Calls with the same key begin together, or one after the other: otherwise they would conflict. */
  readonly key: string | null;
  /** What the call costs the ring in a group, as a share of what it costs alone. */
  readonly weight: number;
  /** The number of items that count as bulk work. Default 1. */
  readonly itemCount?: number;
  /** How long it waits at most while none of the calls before it make progress. */
  readonly timeoutMs: number;
  begin(waitedMs: number): void;
  giveUp(waited: Waited): void;
};

/** Why a call was never begun. */
export type Waited = {
  readonly type: 'waited';
  readonly forMs: number;
  readonly aheadCount: number;
  /** Whether the calls before it have found too few replicas. */
  readonly isMajorityMissing: boolean;
};

/** How a call ended: with a result, without a majority of replicas, or with no result at all. */
export type CallEnd = 'done' | 'noMajority' | 'failed';

/** The number of empty places at the front of the line that are removed at a time. */
const LINE_TRIM_COUNT = 1_024;

/**
 * Limit of calls whose effects have not arrived everywhere, as a multiple of those that may be under way: a
 * majority is enough for an answer, and slower replicas must not fall ever further behind.
 */
const OWED_SHARE = 8;
const OWED_COUNT_MIN = 16;

export type CallQueueOptions = {
  /** Queues that load the ring in the same way share one `Pace`. */
  readonly pace?: Pace | PaceConfig | undefined;
  /** Whether more urgent calls are waiting elsewhere: then a group begins only every `YIELD_MS`. */
  readonly mustYield?: () => boolean;
  /** From 0 to 1: scales the size of groups, and is the share of time in which a group is under way. */
  readonly share?: (() => number) | undefined;
  /** The number of earlier calls whose effects have not arrived everywhere. */
  readonly owedCount?: () => number;
  /** Called when all calls of a group have begun. */
  readonly onBegun?: () => void;
  /** Has `expire` called after this time. */
  readonly wake?: (inMs: number) => void;
  /**
   * Whether calls begin only when `expire` is called: then all calls of one task, of many clients, begin
   * together.
   */
  readonly isGathering?: boolean;
  /** Maximum number of groups under way: with more groups each is smaller, and costs as much. */
  readonly groupCountMax?: number;
  /** Whether other users of the ring have work: then a group of many calls is followed by a rest. */
  readonly mustRest?: () => boolean;
};

const DEFAULTS: Required<Omit<CallQueueOptions, 'pace' | 'share'>> = {
  mustYield: () => false,
  owedCount: () => 0,
  onBegun: () => undefined,
  wake: () => undefined,
  isGathering: false,
  groupCountMax: 2,
  mustRest: () => false,
};

/** Calls that have begun together: the group is over when no more than `overCount` of them are open. */
type Group = {
  readonly sinceMs: number;
  openCount: number;
  overCount: number;
  weight: number;
  itemCount: number;
};

/**
 * A group that takes much longer than others did, and at least this time, is held up by something that need not
 * delay others: keys whose replicas are away, for example.
 */
const HELD_UP_MS_MIN = 500;

/**
 * While others have work, a group with at least this many items is followed by a rest of twice its duration: most of
 * their calls then find the ring idle.
 */
const BULK_COUNT = 32;
const REST_SHARE = 2;
/** Far below the time that a call may wait without progress. */
const REST_MS_MAX = 1_000;

/** A larger group would block the pages that handle it, and its last answers would come after their repetition. */
const GROUP_ITEMS_MAX = 512;

/** A share of 0 rests as long as this one. */
const SHARE_MIN = 1 / 1_024;

/** A queue that yields to another still begins a group this often, so that its calls do not starve. */
const YIELD_MS = 500;

type Entry = { readonly of: QueuedCall; readonly sinceMs: number };

/** Maximum number of calls with one key that begin together. */
const KEY_COUNT_MAX = 64;

/** Calls with one key. */
type KeyQueue = {
  /** The group in which the calls under way have begun; null if there are none. */
  group: Group | null;
  openCount: number;
  /** The number of calls whose turn it is. */
  dueCount: number;
  /** All other calls, in order. */
  readonly behind: Entry[];
};

/**
 * Runs calls of one kind in order: as many are under way as the ring handles without getting slow, and all
 * others wait here, however many they are. They begin in groups, since messages and writes of the same time
 * travel together, and cost little more than a single one.
 *
 * Invariants: 1. a call is begun or given up, once, unless it is withdrawn; 2. no call waits for longer than
 * its timeout without progress.
 */
export class CallQueue {
  readonly #pace: Pace;
  readonly #share: () => number;
  readonly #options: typeof DEFAULTS;
  /** All waiting calls, oldest first. */
  readonly #waiting = new Map<number, Entry>();
  /** The waiting calls in the line, from `#lineStart` on. */
  #line: Entry[] = [];
  #lineStart = 0;
  /** The calls with each key, which wait for each other. */
  readonly #turns = new Map<string, KeyQueue>();
  /** Calls that have waited for others with their key, and whose turn it is now: older than those in the line. */
  readonly #first: Entry[] = [];
  readonly #begun = new Map<number, { readonly of: QueuedCall; readonly group: Group }>();
  /** Groups with calls under way, except those that are held up: oldest first. */
  readonly #groups = new Set<Group>();
  /** The weight of their calls: sums of powers of two, so that exactly zero remains in the end. */
  #begunWeight = 0;
  /** The number of these groups that are not over. */
  #groupCount = 0;
  /** How long a group with results usually takes until it is over. */
  readonly #usual = new UsualTime();
  /** The end of the current rest. */
  #restMs = -Infinity;
  /** When the latest group began. */
  #begunMs = -Infinity;
  #isBeginning = false;
  #doneMs = -Infinity;
  #isMajorityMissing = false;

  constructor({ pace, share = () => 1, ...options }: CallQueueOptions = {}) {
    this.#pace = pace instanceof Pace ? pace : new Pace(pace);
    this.#share = share;
    this.#options = { ...DEFAULTS, ...options };
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  get begunCount(): number {
    return this.#begun.size;
  }

  /** When the oldest waiting call entered; null if none waits. */
  get oldestMs(): number | null {
    return this.#waiting.values().next().value?.sinceMs ?? null;
  }

  isWaiting(call: number): boolean {
    return this.#waiting.has(call);
  }

  enter(of: QueuedCall, nowMs: number): void {
    const entry = { of, sinceMs: nowMs };
    this.#waiting.set(of.call, entry);
    this.#line.push(entry);
    this.#beginSoon(nowMs);
  }

  /** Removes a call that its caller does not want any more. False when it is under way, or over. */
  withdraw(call: number): boolean {
    return this.#waiting.delete(call); // The line skips it later.
  }

  end(call: number, how: CallEnd, nowMs: number): void {
    const begun = this.#begun.get(call);
    if (!begun) return;
    this.#begun.delete(call);
    this.#leaveGroup(begun.group, begun.of.weight, how, nowMs);
    if (how === 'done') this.#doneMs = nowMs;
    this.#isMajorityMissing = how === 'noMajority' || (how === 'failed' && this.#isMajorityMissing);
    const turn = this.#turns.get(begun.of.key ?? '');
    if (turn) turn.openCount -= 1;
    this.#pass(begun.of.key ?? '');
    this.#beginSoon(nowMs);
  }

  /** A call under way has come nearer to its end, so those behind it keep waiting. */
  onProgress(nowMs: number): void {
    this.#doneMs = nowMs;
  }

  /** The effects of a call have arrived everywhere, which may make room for others. */
  onArrived(nowMs: number): void {
    this.#beginSoon(nowMs);
  }

  /** Gives up calls that have waited for too long. */
  expire(nowMs: number): void {
    this.#pace.onTick(nowMs);
    let aheadCount = this.#begun.size;
    for (const { of, sinceMs } of [...this.#waiting.values()]) {
      if (nowMs - Math.max(sinceMs, this.#doneMs, this.#restMs) >= of.timeoutMs) {
        this.withdraw(of.call);
        const isMajorityMissing = this.#isMajorityMissing;
        of.giveUp({ type: 'waited', forMs: nowMs - sinceMs, aheadCount, isMajorityMissing });
      }
      aheadCount += 1;
    }
    this.#begin(nowMs);
  }

  /** When no call with this key is under way, the next ones take their turn. */
  #pass(key: string): void {
    const turn = this.#turns.get(key);
    if (!turn || turn.openCount > 0) return;
    turn.group = null;
    while (turn.dueCount === 0 && turn.behind.length > 0) {
      const next = turn.behind.splice(0, KEY_COUNT_MAX).filter(({ of }) => this.isWaiting(of.call));
      turn.dueCount = next.length;
      this.#first.push(...next);
    }
    if (turn.dueCount === 0) this.#turns.delete(key);
  }

  #beginSoon(nowMs: number): void {
    if (!this.#options.isGathering) return this.#begin(nowMs);
    if (this.#waiting.size > 0) this.#options.wake(0);
  }

  /** Begins all waiting calls that may begin, as one group. */
  #begin(nowMs: number): void {
    if (this.#isBeginning || this.#waiting.size === 0) return;
    const heldUpMs = this.#passHeldUp(nowMs);
    const groupCountMax = this.#waiting.size >= BULK_COUNT ? 1 : this.#options.groupCountMax;
    if (this.#groupCount >= groupCountMax) return this.#options.wake(heldUpMs);
    if (nowMs < this.#restMs) return this.#options.wake(this.#restMs - nowMs);
    const yieldMs = this.#begunMs + YIELD_MS - nowMs;
    if (yieldMs > 0 && this.#options.mustYield()) return this.#options.wake(yieldMs);
    this.#isBeginning = true; // A call that ends at once asks for the next: there may be thousands.
    const owedCountMax = Math.max(OWED_COUNT_MIN, OWED_SHARE * this.#pace.count);
    const group: Group = { sinceMs: nowMs, openCount: 0, overCount: -1, weight: 0, itemCount: 0 };
    this.#groups.add(group);
    while (this.#hasRoom(group) && this.#options.owedCount() < owedCountMax) {
      const next = this.#next(group);
      if (!next) break;
      const waitedMs = nowMs - (this.#waiting.get(next.call)?.sinceMs ?? nowMs);
      this.#waiting.delete(next.call);
      this.#begun.set(next.call, { of: next, group });
      this.#begunWeight += next.weight;
      group.weight += next.weight;
      group.itemCount += next.itemCount ?? 1;
      group.openCount += 1;
      next.begin(waitedMs);
    }
    // The rest may be held up by other peers: the next group does not wait for them.
    group.overCount = Math.floor(group.openCount / 2);
    if (group.openCount > 0) {
      this.#groupCount += 1;
      this.#begunMs = nowMs;
    } else this.#groups.delete(group);
    this.#isBeginning = false;
    if (this.#waiting.size > 0) this.#options.wake(this.#passHeldUp(nowMs));
    this.#options.onBegun();
  }

  #hasRoom({ openCount, itemCount }: Group): boolean {
    if (openCount > 0 && itemCount >= GROUP_ITEMS_MAX) return false;
    return this.#begunWeight === 0 || this.#begunWeight < this.#pace.count * this.#share();
  }

  /** Stops waiting for groups that are held up. Returns the time until the next one counts as held up. */
  #passHeldUp(nowMs: number): number {
    const longMs = Math.max(HELD_UP_MS_MIN, this.#usual.longMs);
    for (const group of this.#groups) {
      const leftMs = group.sinceMs + longMs - nowMs;
      if (leftMs > 0) return leftMs;
      this.#groups.delete(group);
      this.#begunWeight -= group.weight;
      if (group.openCount > group.overCount) this.#groupCount -= 1;
    }
    return longMs;
  }

  #leaveGroup(group: Group, weight: number, how: CallEnd, nowMs: number): void {
    group.openCount -= 1;
    const isOver = group.openCount === group.overCount;
    if (isOver && how === 'done') this.#usual.measure(nowMs - group.sinceMs);
    if (!this.#groups.has(group)) return;
    this.#begunWeight -= weight;
    group.weight -= weight;
    if (group.openCount === 0 && group.overCount >= 0) this.#groups.delete(group);
    if (!isOver) return;
    this.#groupCount -= 1;
    const bulkShare = group.itemCount >= BULK_COUNT && this.#options.mustRest() ? REST_SHARE : 0;
    const restShare = Math.max(bulkShare, 1 / Math.max(this.#share(), SHARE_MIN) - 1);
    if (restShare === 0) return;
    this.#restMs = nowMs + Math.min(restShare * (nowMs - group.sinceMs), REST_MS_MAX);
  }

  /** Takes the oldest call whose turn it is; calls that it skips wait behind those with the same key. */
  #next(group: Group): QueuedCall | null {
    for (;;) {
      const inLine = this.#line[this.#lineStart];
      const first = this.#takeFirst(inLine?.of.call ?? Infinity, group);
      if (first) return first;
      if (!inLine) return null;
      this.#passOne();
      const { of } = inLine;
      if (!this.#waiting.has(of.call)) continue; // Withdrawn.
      if (of.key === null) return of;
      const turn = this.#turns.get(of.key);
      const isFree = turn?.group === group && turn.openCount < KEY_COUNT_MAX;
      if (turn && !(isFree && turn.dueCount + turn.behind.length === 0)) turn.behind.push(inLine);
      else {
        if (turn) turn.openCount += 1;
        else this.#turns.set(of.key, { group, openCount: 1, dueCount: 0, behind: [] });
        return of;
      }
    }
  }

  /** Takes a call older than `before` whose turn it is, unless others with its key are under way. */
  #takeFirst(before: number, group: Group): QueuedCall | null {
    for (;;) {
      const index = this.#first.findIndex(({ of }) => {
        const under = this.#turns.get(of.key ?? '')?.group ?? null;
        return of.call < before && (under === null || under === group);
      });
      const [first] = index < 0 ? [] : this.#first.splice(index, 1);
      const turn = first && this.#turns.get(first.of.key ?? '');
      if (!turn) return null;
      turn.dueCount -= 1;
      if (this.#waiting.has(first.of.call)) {
        turn.group = group;
        turn.openCount += 1;
        return first.of;
      }
      this.#pass(first.of.key ?? ''); // It was withdrawn, and perhaps the last one.
    }
  }

  /** Frees the passed places only now and then: to move all others each time would take ever longer. */
  #passOne(): void {
    this.#lineStart += 1;
    if (this.#lineStart < this.#line.length && this.#lineStart < LINE_TRIM_COUNT) return;
    this.#line = this.#line.slice(this.#lineStart);
    this.#lineStart = 0;
  }
}
