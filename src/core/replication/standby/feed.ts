import type { From } from '../../routing/router.ts';
import { partitionOf } from '../content/partition-key.ts';
import { WHOLE } from '../content/sort-key.ts';
import type { Part } from '../locks/lock-table.ts';
import type { Outcome } from '../locks/plan.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { answer, viewKey, type ReplicaParts } from '../replica-parts.ts';
import { SlotGroups } from '../views/slot-runs.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import type { Lineage } from '../views/view.ts';
import type {
  Floors,
  LoggedCommit,
  StandbyFollow,
  StandbyFollowOk,
  Stuck,
} from './standby-message.ts';

/** How long entries are kept, and how long the log outlives the last request for it. */
export const LOG_MS = 30_000;

/** An older lock has probably lost its manager, and may last for many seconds. */
const STUCK_MS = 1_500;

const LOG_BYTES_MAX = 16 * 2 ** 20;

/** Values up to this size are sent by every owner: asking for them again would cost more. */
const SMALL_BYTES = 256;

/** Votes share the uplink with the pages, so pages are small unless a follower is this far behind. */
const SMALL_PAGE_BYTES = 16_000;
const BEHIND_MS = 1_000;

/** The approximate size of a read or a write in a message, without its key and values. */
const ITEM_BYTES = 96;

type Entry = { readonly commit: LoggedCommit; readonly bytes: number; readonly atMs: number };

type Log = {
  readonly name: number;
  readonly entries: Map<number, Entry>;
  next: number;
  bytes: number;
  askedMs: number;
};

type Group = Omit<StandbyFollowOk['groups'][number], 'slots'>;

/**
 * An owner's part in standby copies: a log in memory of the commits for which it held locks. The log exists only while
 * peers ask for it. Nothing here takes a lock, writes, or changes a vote.
 *
 * Invariant: an answer with the extent `all` reaches beyond every commit that held a lock here when its request arrived,
 * or lists it as stuck.
 */
export class Feed {
  readonly #parts: ReplicaParts;
  readonly #lineage: Lineage;
  #log: Log | null = null;

  constructor(parts: ReplicaParts, lineage: Lineage) {
    this.#parts = parts;
    this.#lineage = lineage;
  }

  /** Must be called while the part still has its locks and values. */
  onDecided(part: Part, outcome: Outcome, nowMs: number): void {
    const log = this.#log;
    if (!log || part.locked.size === 0 || !outcome.items.some(({ version }) => version)) return;
    const writes = outcome.items.flatMap(({ key, version }, item): LoggedCommit['writes'] => {
      const { value, batch } = part.values.get(item) ?? {};
      if (version && batch) return [{ key, version, ...batch }];
      return version && value !== undefined ? [{ key, version, values: [value] }] : [];
    });
    const commit = { number: log.next++, id: part.id, reads: this.#readsOf(part, nowMs), writes };
    const bytes = bytesOf(commit);
    log.entries.set(commit.number, { commit, bytes, atMs: nowMs });
    log.bytes += bytes;
    this.tidy(nowMs);
  }

  /** Drops old entries, and a log that no peer follows. */
  tidy(nowMs: number): void {
    const log = this.#log;
    if (!log || log.askedMs + LOG_MS < nowMs) return void (this.#log = null);
    for (const [number, { bytes, atMs }] of log.entries) {
      if (log.bytes <= LOG_BYTES_MAX && nowMs <= atMs + LOG_MS) return;
      log.entries.delete(number);
      log.bytes -= bytes;
    }
  }

  /** `holders`: the transactions that held locks when the request arrived. They may be committed already. */
  onFollow(
    follow: StandbyFollow,
    from: From,
    out: ReplicaOut,
    holders: readonly Part[] = [...this.#parts.locks.all()],
  ): void {
    const { locks, router, items } = this.#parts;
    const log = (this.#log ??= newLog(out));
    log.askedMs = out.now;
    const { cursor } = follow;
    const isInLog =
      cursor?.log === log.name && (cursor.next === log.next || log.entries.has(cursor.next));
    const young = holders.filter(({ sinceMs }) => out.now < sinceMs + STUCK_MS);
    const key = isInLog ? this.#lockedKey(young) : undefined;
    if (key !== undefined) {
      const again = (): void => this.onFollow(follow, from, out, holders);
      // If too many requests wait, this one times out and is repeated.
      return void locks.wait(key, { by: null, name: `standby ${from.trail[0] ?? ''}`, again });
    }
    const { commits, next } = isInLog
      ? this.#page(log, cursor.next, follow)
      : { commits: [], next: log.next };
    answer(router, from, {
      type: 'standby.followOk',
      lineage: this.#lineage,
      cursor: { log: log.name, next },
      extent: !isInLog ? 'gap' : next < log.next ? 'more' : 'all',
      commits,
      stuck: isInLog ? this.#stuck(holders) : [],
      groups: this.#groups(),
      floors: follow.wantsFloors ? this.#floors() : [],
      bytes: items.bytes,
    });
  }

  /** A key of this peer's cells that one of these transactions has locked. */
  #lockedKey(holders: readonly Part[]): string | undefined {
    const { slots, placement } = this.#parts;
    for (const { plan, locked } of holders) {
      for (const number of locked) {
        const key = plan.items[number]?.key;
        if (key !== undefined && slots.get(placement.slotOf(key))?.cells.size) return key;
      }
    }
    return undefined;
  }

  #stuck(holders: readonly Part[]): Stuck[] {
    const { locks } = this.#parts;
    const locking = holders.filter(part => this.#lockedKey([part]) !== undefined);
    return locking.map(({ id, plan, locked, rowKeys }) => {
      const keys = plan.items.flatMap(({ key, op }, number) =>
        op !== 'read' && locked.has(number) ? (rowKeys.get(number) ?? key) : [],
      );
      return { id, writes: keys.map(key => [key, locks.pendingCounter(key)]) };
    });
  }

  #page(
    log: Log,
    first: number,
    { again, wantsValues }: StandbyFollow,
  ): { commits: LoggedCommit[]; next: number } {
    const commits: LoggedCommit[] = [];
    const isBehind = (log.entries.get(first)?.atMs ?? 0) + BEHIND_MS < log.askedMs;
    let bytesLeft = isBehind ? this.#parts.config.portionBytes : SMALL_PAGE_BYTES;
    const add = (commit: LoggedCommit): boolean => {
      bytesLeft -= bytesOf(commit);
      return (bytesLeft >= 0 || commits.length === 0) && commits.push(commit) > 0;
    };
    for (const number of again) {
      const entry = log.entries.get(number);
      if (entry && !add(entry.commit)) break;
    }
    let next = first;
    for (let entry = log.entries.get(next); entry; entry = log.entries.get(++next)) {
      if (!add(wantsValues ? entry.commit : withoutLargeValues(entry.commit))) break;
    }
    return { commits, next };
  }

  /**
   * The versions that the transaction has read. A range has only a digest in the plan, but a range that is locked here
   * has that very content. Versions older than the log are left out: a copy that follows the log has them.
   */
  #readsOf({ plan, locked, votes }: Part, nowMs: number): LoggedCommit['reads'] {
    const { items } = this.#parts;
    const reads = new Map<string, [string, number]>();
    for (const [number, { key, op, base, isPresence, ranges = [WHOLE] }] of plan.items.entries()) {
      if (op !== 'read') continue;
      if (partitionOf(key) !== key) {
        // A presence may have been confirmed by a later version than the one that was read.
        const voted = [...(votes.get(number)?.values() ?? [])].map(counter => counter ?? 0);
        reads.set(`key ${key}`, [key, isPresence ? Math.max(base, ...voted) : base]);
      } else if (locked.has(number)) {
        for (const { key: row, version } of ranges.flatMap(one => [...items.range(key, one)])) {
          if (items.sinceMs(row) + LOG_MS < nowMs) continue;
          // One row of a commit stands for all of them.
          const { writer, incarnation, commit, counter } = version;
          const name = commit ? `${commit.counter} ${incarnation} ${writer}` : `key ${row}`;
          reads.set(name, [row, counter]);
        }
      }
    }
    return [...reads.values()];
  }

  #groups(): StandbyFollowOk['groups'] {
    const groups = new SlotGroups<Group>();
    for (const known of this.#parts.slots.all()) {
      const { slot, view } = known;
      const holding = holdingReplicas(known);
      const isFrozen = known.accepted !== null || view.isClosed === true;
      groups.add(`${viewKey(view)} ${holding.join()} ${isFrozen}`, slot, {
        view,
        holding,
        isFrozen,
      });
    }
    return groups.map((group, slots) => ({ slots, ...group }));
  }

  #floors(): Floors {
    return [...this.#parts.slots.all()].flatMap((known): Floors => {
      const isKnown = known.collected > 0 && holdingReplicas(known).length > 0;
      return isKnown ? [[known.slot, known.collected]] : [];
    });
  }
}

function newLog(out: ReplicaOut): Log {
  const name = Math.floor(out.random() * 2 ** 48);
  return { name, entries: new Map(), next: 0, bytes: 0, askedMs: out.now };
}

function withoutLargeValues(commit: LoggedCommit): LoggedCommit {
  const writes = commit.writes.map(({ values = [], ...head }) =>
    lengthOf(values) <= SMALL_BYTES ? { ...head, values } : head,
  );
  return { ...commit, writes };
}

/** The approximate size of the entry in a message. */
export function bytesOf({ reads, writes }: LoggedCommit): number {
  let bytes = ITEM_BYTES;
  for (const [key] of reads) bytes += ITEM_BYTES + key.length;
  for (const { key, elements = [], values = [] } of writes) {
    bytes += ITEM_BYTES + key.length + lengthOf(elements) + lengthOf(values);
  }
  return bytes;
}

function lengthOf(list: readonly (string | Uint8Array | null)[]): number {
  return list.reduce((sum, one) => sum + (one?.length ?? 0), 0);
}
