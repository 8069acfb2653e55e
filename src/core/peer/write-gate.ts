import { TabringError } from '../kernel/errors.ts';
import {
  RELAXED_MS,
  type Change,
  type Durability,
  type Hold,
  type PeerId,
} from '../kernel/machine.ts';
import { parseItem } from '../replication/content/item-table.ts';
import type { OnDisk } from '../replication/content/large-values.ts';
import { compareVersions } from '../replication/content/version.ts';
import type { PartRecord } from '../replication/locks/lock-table.ts';
import { textOf, type TransactionId } from '../replication/locks/plan.ts';
import type { Placement } from '../replication/views/placement.ts';
import { slotsOfBlock } from '../replication/views/slot-records.ts';
import type { SlotRuns } from '../replication/views/slot-runs.ts';
import { DeletionLane, mayUseReserve } from './deletion-lane.ts';
import type { PeerMessage } from './protocol.ts';

/**
 * How soon a write to a full store is retried, if no new write comes before: users make room, and then wait for
 * the peer. Each retry costs reading the whole store.
 */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 8_000;

/** Limits of the writes that wait in memory for a full store. A peer that has more restarts without them. */
const PENDING_BYTES_MAX = 32 * 2 ** 20;
const PENDING_WRITES_MAX = 10_000;

/** Maximum number of promises that wait for a full store: their receivers will repeat the request. */
const HELD_COUNT_MAX = 1_000;

/** With a store that `overlaps`, writes are gathered for this long, and so many may be under way. */
const OVERLAP_MS = 5;
const OVERLAP_COUNT_MAX = 8;

type OnWritten = (error: TabringError | null) => void;

/** The store of one run of a peer. A write makes all changes or none, and calls back later, exactly once. */
export interface GateStore {
  /** Called when the store is lost while no write is under way. */
  onLost: OnWritten | null;
  /** The store is far away, so a write should not wait for the last one. They end in order, and never with `store-full`. */
  readonly overlaps?: boolean;
  write(changes: readonly Change[], durability: Durability, onDone: OnWritten): void;
  /** Takes the store over again, which it requires after a refusal, and writes; does nothing once `isOver`. */
  writeAgain(changes: readonly Change[], isOver: () => boolean, onDone: OnWritten): void;
  /** Like `writeAgain`, into the store's reserve; missing if it has none. See `PeerStore.makeRoom`. */
  readonly makeRoom?: GateStore['writeAgain'] | undefined;
  /** Calls back later with the record of a large item. See `OnDemandStore`, also for `suspect`. */
  read(key: string, onRead: (record: unknown) => void): void;
  suspect(): void;
}

export type WriteGateOptions = {
  readonly store: GateStore;
  /** Calls back after a delay. Returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Null until the peer holds replicas. */
  placement(): Placement | null;
  send(to: PeerId, message: PeerMessage): void;
  count(name: string): void;
  /** The store has begun to refuse writes: the peer may delete what it can do without. */
  onRefused?(): void;
  /** The store is full: called at each attempt to write, until `onRoom`. */
  onFull(error: TabringError): void;
  onRoom(): void;
  /** This run of the peer cannot use the store any more. */
  onLost(error: TabringError): void;
};

type Write = { readonly ticket: number; readonly changes: readonly Change[] };
type Held = { readonly ticket: number; readonly to: PeerId; readonly message: PeerMessage };
type Waiting = { readonly ticket: number; readonly go: () => void };

/**
 * Orders a peer's writes, and the messages that must not be sent before these are durable. The same code serves
 * peers in a page and in simulation.
 *
 * Invariants:
 * 1. A promise is sent only when every write before it is durable, strictly. While the store is full the
 *    peer sends only such promises about its replicas as are true without the refused writes.
 * 2. The durable writes are a prefix of all writes, whatever the store does: after a refusal all remaining
 *    changes are written at once. Only those of `DeletionLane` may be written ahead of them.
 * 3. Votes are taken back only if no message has told of them. To other peers that looks like a crash before the write.
 */
export class WriteGate {
  readonly #options: WriteGateOptions;
  /** Writes that are not known to be durable, oldest first. */
  #pending: Write[] = [];
  #held: Held[] = [];
  /** The number of writes so far, and how many of them survive a loss of power. */
  #count = 0;
  #durableCount = 0;
  #cancelIssue: (() => void) | null = null;
  #cancelOverlap: (() => void) | null = null;
  /** The tickets of the store's writes under way, and the durability of the next write. */
  readonly #underWay: number[] = [];
  #next: Durability | null = null;
  /** Callbacks that wait until the store has all earlier writes. */
  #waiting: Waiting[] = [];
  /** Why the store refuses writes; null while it accepts them. */
  #refusal: TabringError | null = null;
  /** Slots with items, or with views and promises, that are only in memory. */
  readonly #refusedSlots = new Set<number>();
  readonly #refusedViews = new Set<number>();
  /** About how many bytes of items are only in memory. */
  #refusedBytes = 0;
  /** Null unless the store is full, and has a reserve. */
  #lane: DeletionLane | null = null;
  #retryMs = RETRY_MS;
  #isRetrying = false;
  #cancelRetry: () => void = () => undefined;
  #isStopped = false;

  constructor(options: WriteGateOptions) {
    this.#options = options;
    options.store.onLost = error => error && this.#lose(error);
  }

  write(changes: readonly Change[], durability: Durability): void {
    const write: Write = { ticket: ++this.#count, changes };
    this.#pending.push(write);
    if (this.#refusal) {
      this.#note(write);
      this.#retry(); // There may be room by now, and a caller is waiting.
    } else if (durability === 'strict') this.#issue('strict');
    else this.#issueSoon();
  }

  /** Sends the message, at once or when the writes that it depends on are durable. */
  send(to: PeerId, message: PeerMessage, hold: Hold = 'none'): void {
    const isDue = hold === 'none' || this.#durableCount === this.#count;
    if (isDue || (this.#refusal && this.#isTrueAnyway(message))) {
      return this.#options.send(to, message);
    }
    this.#held.push({ ticket: this.#count, to, message });
    if (!this.#refusal) return hold === 'lazy' ? this.#issueSoon() : this.#issue('strict');
    if (this.#held.length <= HELD_COUNT_MAX) return;
    this.#held.shift();
    this.#options.count('store.silent');
  }

  /**
   * Returns true if the full store has refused every record of the transaction, so that the peer may still change its
   * votes. The waiting messages that could tell of them are then dropped; their receivers repeat the requests.
   */
  takeBackVotes(id: TransactionId): boolean {
    if (!this.#hasDurableViews(this.#lane?.unstored(id))) return false;
    this.#held = this.#held.filter(
      ({ message }) => textOf(transactionOf(message) ?? id) !== textOf(id),
    );
    return true;
  }

  /**
   * Reads a large value as the writes so far have left it. If it is damaged the run ends, without an answer: the next
   * run is told of the damage, and relearns the slot.
   */
  read({ key, version }: OnDisk, onBytes: (bytes: Uint8Array) => void): void {
    const { store } = this.#options;
    const onRead = (record: unknown): void => {
      if (this.#isStopped) return;
      const item = parseItem(record);
      if (item?.value && compareVersions(item.version, version) === 0) return onBytes(item.value);
      store.suspect();
      this.#lose(new TabringError('store-failed', 'a value cannot be read from the store'));
    };
    for (const { changes } of this.#pending.toReversed()) {
      const last = changes.findLast(change => change.table === 'items' && change.key === key);
      if (last) return void this.#options.after(0, () => onRead(last.value));
    }
    store.read(key, onRead);
  }

  /** Calls back when the store has all writes so far, or refuses writes. */
  flush(go: () => void): void {
    this.#waiting.push({ ticket: this.#count, go });
    this.#tellWaiting();
  }

  /**
   * Stops all further writes; those that the store already has are completed. A page that is about to be frozen
   * would otherwise keep a transaction open, and the next owner of the store would wait for it.
   */
  stop(): void {
    if (!this.#isStopped) this.#options.store.onLost = null;
    this.#isStopped = true;
    this.#cancelRetry();
    this.#cancelIssue?.();
    this.#cancelOverlap?.();
    this.#pending = [];
    this.#held = [];
    this.#tellWaiting();
  }

  /**
   * Writes all pending changes, only the latest of each record; at once, or when the current write is done. So
   * a disk that is slower than its peer gets ever more at a time, and less in all: other peers repeat
   * unanswered requests, and each repetition leads to a write.
   */
  #issue(durability: Durability): void {
    if (this.#underWay.length === 0) return this.#begin(durability);
    if (this.#next !== 'strict') this.#next = durability;
    if (!this.#options.store.overlaps || this.#underWay.length >= OVERLAP_COUNT_MAX) return;
    this.#cancelOverlap ??= this.#options.after(OVERLAP_MS, () => {
      this.#cancelOverlap = null;
      if (this.#next && this.#underWay.at(-1) !== this.#count) this.#begin('strict');
    });
  }

  #begin(wanted: Durability): void {
    const { store } = this.#options;
    const ticket = this.#count;
    const isStrict = wanted === 'strict' || store.overlaps === true;
    if (isStrict ? this.#durableCount === ticket : this.#pending.length === 0) return;
    this.#cancelIssue?.();
    this.#cancelIssue = this.#next = null;
    const changes = this.#latestChanges(this.#underWay.at(-1));
    this.#underWay.push(ticket);
    store.write(changes, isStrict ? 'strict' : wanted, error => {
      this.#underWay.shift();
      if (error) this.#onFailed(error);
      else this.#onWritten(ticket, isStrict);
      this.#tellWaiting();
    });
  }

  #latestChanges(afterTicket = 0): Change[] {
    const latest = new Map<string, Change>();
    for (const { ticket, changes } of this.#pending) {
      if (ticket <= afterTicket) continue;
      for (const change of changes) latest.set(`${change.table} ${change.key}`, change);
    }
    return [...latest.values()];
  }

  #issueSoon(): void {
    this.#cancelIssue ??= this.#options.after(RELAXED_MS, () => {
      this.#cancelIssue = null;
      this.#issue(this.#held.length > 0 ? 'strict' : 'relaxed');
    });
  }

  #onWritten(ticket: number, isStrict: boolean): void {
    if (this.#isStopped) return;
    this.#pending = this.#pending.filter(write => write.ticket > ticket);
    if (isStrict) this.#durableCount = ticket;
    const next = this.#next;
    this.#next = null;
    if (next) this.#issue(next); // Before any message is sent: that may lead to further writes.
    if (isStrict) this.#release(held => held.ticket <= ticket);
  }

  #tellWaiting(): void {
    const firstMissing = this.#pending[0]?.ticket ?? Infinity;
    const isOver = this.#refusal !== null || this.#isStopped;
    const due = this.#waiting.filter(({ ticket }) => isOver || ticket < firstMissing);
    this.#waiting = this.#waiting.filter(one => !due.includes(one));
    for (const { go } of due) go();
    if (this.#waiting.length > 0) this.#issue('relaxed');
  }

  #onFailed(error: TabringError): void {
    if (this.#isStopped) return;
    this.#next = null;
    if (error.code !== 'store-full') return this.#lose(error);
    this.#refusal = error;
    // Writes that have not been issued are made with the rest, in order, and not in the middle of a retry.
    this.#cancelIssue?.();
    this.#cancelIssue = null;
    this.#retryMs = RETRY_MS;
    this.#lane = this.#options.store.makeRoom ? new DeletionLane() : null;
    for (const write of this.#pending) this.#note(write);
    this.#release(({ message }) => this.#isTrueAnyway(message));
    // The store may be full of deleted or replaced values only. Callers hear of it only if freeing these does not help.
    if (!this.#lane) this.#tellFull(error);
    else if (!this.#isStopped) this.#retry(true);
    if (!this.#isStopped) this.#options.onRefused?.();
  }

  #note({ changes }: Write): void {
    const placement = this.#options.placement();
    for (const change of changes) {
      const { table, key, value, isTidying = false } = change;
      this.#lane?.note(change);
      if (table === 'cells' && !isTidying) {
        for (const slot of slotsOfBlock(Number(key))) this.#refusedViews.add(slot);
      }
      if (table !== 'items' || !placement) continue;
      this.#refusedSlots.add(placement.slotOf(key));
      this.#refusedBytes += parseItem(value)?.value?.length ?? 0;
    }
    this.#options.count('store.refused');
  }

  #tellFull(error: TabringError): void {
    const isTooMuch =
      this.#refusedBytes > PENDING_BYTES_MAX || this.#pending.length > PENDING_WRITES_MAX;
    if (isTooMuch) return this.#lose(error);
    this.#options.onFull(error);
    this.#cancelRetry = this.#options.after(this.#retryMs, () => this.#retry());
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX);
  }

  /** Tries to write all pending changes; where they do not fit, the deletions among them. */
  #retry(isFirst = false): void {
    if (this.#isRetrying) return;
    const ticket = this.#count;
    const all = this.#latestChanges();
    const onAllWritten = (): void => this.#onRoom(ticket);
    if (this.#lane && mayUseReserve(all)) {
      this.#attempt('makeRoom', all, onAllWritten);
    } else if (isFirst || this.#deletions().length > 0) this.#writeDeletions();
    else this.#attempt('writeAgain', all, onAllWritten);
  }

  #deletions(): Change[] {
    return this.#lane?.portion(part => this.#hasDurableViews(part)) ?? [];
  }

  /** Whether no view of the slots of this transaction was refused. */
  #hasDurableViews(part: PartRecord | undefined): boolean {
    const placement = this.#options.placement();
    if (!part || !placement) return false;
    return part.plan.items.every(({ key }) => !this.#refusedViews.has(placement.slotOf(key)));
  }

  #writeDeletions(): void {
    const portion = this.#deletions();
    const onWritten = (): void => {
      this.#lane?.onWritten(portion);
      if (portion.length > 0) this.#retryMs = RETRY_MS; // The room of deleted values is free soon.
      this.#release(({ message }) => this.#isTrueAnyway(message));
      if (!this.#isStopped) this.#retry();
    };
    this.#attempt('makeRoom', portion, onWritten, true);
  }

  #attempt(
    method: 'writeAgain' | 'makeRoom',
    changes: readonly Change[],
    onWritten: () => void,
    isOnlyDeletions = false,
  ): void {
    this.#isRetrying = true;
    this.#cancelRetry();
    const isOver = (): boolean => this.#isStopped;
    this.#options.store[method]?.(changes, isOver, error => {
      this.#isRetrying = false;
      if (this.#isStopped) return;
      if (!error) onWritten();
      else if (error.code !== 'store-full') this.#lose(error);
      else if (!isOnlyDeletions && this.#deletions().length > 0) this.#writeDeletions();
      else this.#tellFull(error);
    });
  }

  #onRoom(ticket: number): void {
    this.#refusal = null;
    this.#lane = null;
    this.#refusedSlots.clear();
    this.#refusedViews.clear();
    this.#refusedBytes = 0;
    this.#next = 'strict'; // For the writes that were refused while the others were being written.
    this.#onWritten(ticket, true);
    this.#options.onRoom();
  }

  #lose(error: TabringError): void {
    if (this.#isStopped) return;
    this.stop();
    this.#options.onLost(error);
  }

  #release(isDue: (held: Held) => boolean): void {
    const due: Held[] = [];
    const rest: Held[] = [];
    for (const held of this.#held) (isDue(held) ? due : rest).push(held);
    this.#held = rest;
    for (const { to, message } of due) this.#options.send(to, message);
  }

  /** Whether a promise does not depend on a refused write. */
  #isTrueAnyway(message: PeerMessage): boolean {
    const id = transactionOf(message);
    if (id) return this.#hasDurableViews(this.#lane?.durable(id));
    if (message.type !== 'route.answer') return false;
    const { payload } = message;
    switch (payload.type) {
      case 'replica.writeOk':
        return !this.#refusedSlots.has(payload.slot) && !this.#refusedViews.has(payload.slot);
      // Copies: the receiver makes them durable itself, and may have what is only in memory here.
      case 'replica.fetchOk':
        return true;
      // The answer that this peer has the data depends on a view, which must be durable.
      case 'replica.pullOk':
        return !payload.holders.some(({ slots }) => this.#isAnyViewRefused(slots));
      case 'view.askOk':
        return !payload.groups.some(({ slots }) => this.#isAnyViewRefused(slots));
      default:
        return false;
    }
  }

  #isAnyViewRefused(runs: SlotRuns): boolean {
    for (const slot of this.#refusedViews) {
      if (runs.some(([first, last]) => first <= slot && slot <= last)) return true;
    }
    return false;
  }
}

/** The transaction, if the message promises only what this peer's record of it says. */
function transactionOf(message: PeerMessage): TransactionId | undefined {
  if (message.type !== 'route.answer' && message.type !== 'route.forward') return undefined;
  const { payload } = message;
  const isOfRecord =
    payload.type === 'transaction.vote' ||
    payload.type === 'transaction.claimOk' ||
    payload.type === 'transaction.acceptOk';
  return isOfRecord ? payload.id : undefined;
}
