import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { Roster } from '../../ring/roster.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { StandbyRecords } from '../replica-records.ts';
import { adoptViews, type ReplicaParts } from '../replica-parts.ts';
import type { Lineage } from '../views/view.ts';
import { CopyTable } from './copy-table.ts';
import type { CopyItems, FindLogCopies, LogCopy } from './log-copies.ts';
import { IN_LOG_KEY } from './standby-key.ts';

/** The items stay in memory this long after they were last needed, unless slots are blocked. */
const LOADED_MS = 30_000;

/** The same for the items of an earlier state. Another peer that reads them in pages needs one state. */
const OUTDATED_MS = 2_000;

/** The peer relies on the cache for this long after it has stopped following, or is no longer due a copy. */
const GRACE_MS = 10_000;

/** A vault that is in reach gets this long to answer a local read. Reading the cache takes longer than asking. */
const VAULT_ANSWER_MS = 300;

type Waiter = { readonly dueMs: number; isOver(): boolean; go(): void };

type Tools = {
  readonly lineage: Lineage;
  readonly roster: Roster;
  readonly records: StandbyRecords;
  readonly nowMs: () => number;
};

/** `items` is undefined while they are being read, and null if that has failed. */
type Loading = {
  readonly copy: LogCopy;
  items?: CopyItems | null;
  table?: CopyTable;
};

/**
 * The browser's cache of a vault's log, in the role of this peer's standby copy. Its items are read only when a call needs
 * them. A record in the peer's store says that it relies on the cache, so that the store does not count as empty.
 */
export class LogStandby {
  readonly #parts: ReplicaParts;
  readonly #tools: Tools;
  #loading: Loading | null = null;
  #neededMs = -Infinity;
  #followedMs = -Infinity;
  #wantedMs: number;
  #waiters: Waiter[] = [];
  /** False while the browser's copy is that of another peer. */
  isUsed: boolean;
  hasMetVault = false;

  constructor(parts: ReplicaParts, tools: Tools) {
    this.#parts = parts;
    this.#tools = tools;
    this.isUsed = tools.records.isInLog;
    this.#wantedMs = tools.nowMs();
  }

  /** Undefined until it is known whether there is one. */
  get copy(): LogCopy | null | undefined {
    const copies = this.isUsed ? this.#copies : null;
    return copies && copies.find(this.#tools.lineage);
  }

  /** The items of `copy` or of a state shortly before it, while they are in memory. */
  get table(): CopyTable | null {
    return this.#loading?.table ?? null;
  }

  get isRelied(): boolean {
    return this.#tools.records.isInLog;
  }

  get isWaitedFor(): boolean {
    return this.#waiters.length > 0;
  }

  /** Whether the cache has the present state of the lineage, and keeps following it. */
  get isCurrent(): boolean {
    return this.#isFollowed && this.copy?.isCurrent === true;
  }

  /** Whether a vault has most cells of the known slots, and the cache follows its log or is about to. */
  get #isFollowed(): boolean {
    const { slots, placement } = this.#parts;
    const copies = this.isUsed && (this.hasMetVault || this.isRelied) ? this.#copies : null;
    if (copies === null || copies?.canFollow === false) return false;
    const isInVault = (owners: readonly string[]): boolean =>
      owners.filter(isVaultPeer).length >= placement.majority;
    return slots.alike().every(({ view }) => isInVault(view.owners));
  }

  get #copies(): ReturnType<FindLogCopies> {
    const { logCopies } = this.#parts.config;
    return logCopies ? logCopies(this.isRelied) : null;
  }

  /** Whether the peer needs no copy in its store. */
  covers(nowMs: number): boolean {
    return nowMs < this.#followedMs + GRACE_MS;
  }

  /** Decides whether the peer relies on the cache. `hasOwn`: its store has the data as well. */
  review({ isBlocked, hasOwn }: { isBlocked: boolean; hasOwn: boolean }, out: ReplicaOut): void {
    const { roster, lineage } = this.#tools;
    const { slots, placement } = this.#parts;
    const { role, isInMemory } = roster.own.traits;
    this.hasMetVault ||= roster.linked.some(({ ref }) => isVaultPeer(ref.peer));
    const mayKeep = (role === 'member' || role === 'probation') && !isInMemory;
    const isDue = mayKeep && roster.placement === 'compact';
    const isWanted = isDue && this.#copies !== null;
    // While slots are blocked, the copy may be the only one.
    if (isDue || isBlocked) this.#wantedMs = out.now;
    const isOver = this.#wantedMs + GRACE_MS <= out.now;
    this.isUsed = isWanted || (this.isRelied && !isOver);
    if (isWanted) this.#copies?.follow();
    const { copy } = this;
    const isFollowed = this.#isFollowed;
    if (isFollowed || (isBlocked && copy)) this.#followedMs = out.now;
    // A peer stores only the views in which it had a part. Without the others it could not tell that it misses a vault.
    if (isBlocked && copy && slots.size < placement.slotCount) {
      adoptViews(this.#parts, copy.views, out);
    }
    const isGone = copy === null && this.#copies?.isRead === true;
    if (isFollowed && isWanted) this.#rely(true, out);
    else if (isOver || isGone || (hasOwn && !this.covers(out.now))) this.#rely(false, out);
    const isNeedless = !this.isRelied && !isBlocked && roster.holder === null;
    if (isNeedless && this.#copies?.isRemoved) this.#copies.release(lineage);
  }

  /** How long a local read waits for the owners before the cache is read. */
  patienceMs(slot: number): number {
    const { slots, post } = this.#parts;
    const owners = slots.view(slot)?.owners ?? this.#tools.roster.linked.map(({ ref }) => ref.peer);
    return owners.some(owner => isVaultPeer(owner) && !post.isGone(owner)) ? VAULT_ANSWER_MS : 0;
  }

  /** Calls `go` when `table` is there, or cannot be had. The items are not read before `dueMs`. */
  wait(waiter: Waiter): void {
    this.#waiters.push(waiter);
  }

  /** Loads and drops the items. */
  advance(isBlocked: boolean, out: ReplicaOut): void {
    const { copy } = this;
    const loading = this.#loading;
    if (loading?.items && !loading.table) {
      loading.table = CopyTable.of(loading.items);
      this.#neededMs = out.now;
    }
    const keptMs = loading?.copy !== copy ? OUTDATED_MS : isBlocked ? Infinity : LOADED_MS;
    const isOver = loading?.items !== undefined && this.#neededMs + keptMs <= out.now;
    if (isOver || !copy) this.#loading = null;
    this.#waiters = this.#waiters.filter(waiter => !waiter.isOver());
    if (copy === undefined || !this.isWaitedFor) return;
    if (copy && this.#loading?.items === undefined) {
      if (this.#waiters.some(({ dueMs }) => dueMs <= out.now)) this.#load(copy, out);
      return;
    }
    this.#neededMs = out.now;
    for (const waiter of this.#waiters.splice(0)) waiter.go();
  }

  #rely(isRelied: boolean, out: ReplicaOut): void {
    if (isRelied === this.isRelied) return;
    this.#tools.records.isInLog = isRelied;
    out.persist([{ table: 'meta', key: IN_LOG_KEY, value: isRelied || undefined }], 'relaxed');
  }

  #load(copy: LogCopy, out: ReplicaOut): void {
    if (this.#loading) return;
    const loading: Loading = { copy };
    this.#loading = loading;
    out.count('standby.logLoaded');
    copy.load(items => void (loading.items = items));
  }
}
