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
import type { PartRecord } from '../replication/locks/part-record.ts';
import { textOf, type TransactionId } from '../replication/locks/plan.ts';
import type { Placement } from '../replication/views/placement.ts';
import { slotsOfBlock } from '../replication/views/slot-records.ts';
import type { SlotRuns } from '../replication/views/slot-runs.ts';
import { DeletionLane, mayUseReserve } from './deletion-lane.ts';
import type { PeerMessage } from './protocol.ts';

/**
 * How soon a write to a full store is retried, if no new write comes before: users make room, and then wait for
 * the peer. The pause doubles up to the limit, because each retry costs reading the whole store.
 */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 8_000;

/** Limits of the writes that wait in memory for a full store. A peer that has more restarts without them. */
const PENDING_BYTES_MAX = 32 * 2 ** 20;
const PENDING_WRITES_MAX = 10_000;

/** Maximum number of promises that wait for a full store. The oldest is dropped: its receiver repeats the request. */
const HELD_COUNT_MAX = 1_000;

/** With a store that `overlaps`, writes are gathered for this long, and so many commits may be under way. */
const OVERLAP_MS = 5;
const OVERLAP_COUNT_MAX = 8;

type OnWritten = (error: TabringError | null) => void;

/** The store of one run of a peer. A write makes all changes or none, and calls back later, exactly once. */
export interface GateStore {
  /** Called when the store is lost while no write is under way. */
  onLost: OnWritten | null;
  /** The store is far away, so a write should not wait for the last one. They end in order, and never with `store-full`. */
  readonly overlaps?: boolean;
  /** A strict write also makes all earlier ones survive a loss of power, even if it has no changes. */
  write(changes: readonly Change[], durability: Durability, onDone: OnWritten): void;
  /** Takes the store over again, which it requires after a refusal, and writes; does nothing once `isOver`. */
  writeAgain(changes: readonly Change[], isOver: () => boolean, onDone: OnWritten): void;
  /**
   * Like `writeAgain`, but may use the store's **reserve**: room that it keeps back, because even a deletion must be
   * written before it frees anything. It also frees the room of replaced values. Missing if the store has no reserve.
   */
  readonly makeRoom?: GateStore['writeAgain'] | undefined;
  /** Calls back later with the record of a large item. See `OnDemandStore`. */
  read(key: string, onRead: (record: unknown) => void): void;
  /** A large item is damaged: makes the next start check all of them. */
  suspect(): void;
}

export type WriteGateOptions = {
  readonly store: GateStore;
  /** Calls back after a delay. Returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Maps keys to slots. Null until the peer holds replicas. */
  placement(): Placement | null;
  /** Sends at once. It may run another step of the peer, which may write, send or stop the gate. */
  send(to: PeerId, message: PeerMessage): void;
  /** Increments a counter of the peer's statistics. */
  count(name: string): void;
  /** The store has begun to refuse writes: the peer may delete what it can do without. */
  onRefused?(): void;
  /** The store is full: called whenever the retries have failed and pause, until `onRoom`. */
  onFull(error: TabringError): void;
  /** The store has taken all refused writes. */
  onRoom(): void;
  /** This run of the peer cannot use the store any more. */
  onLost(error: TabringError): void;
};

type Write = { readonly ticket: number; readonly changes: readonly Change[] };

/** A promise that waits until the writes up to `ticket` are durable. */
type Held = { readonly ticket: number; readonly to: PeerId; readonly message: PeerMessage };

/** A call of `flush` that waits until the store has the writes up to `ticket`. */
type Flush = { readonly ticket: number; readonly onDone: () => void };

/**
 * Stands between a peer and its store, so that the peer never tells others what a crash could make it forget. The
 * peer's core changes its memory at once, and does not wait for the disk. The gate holds back its messages instead.
 * The same code serves peers in a page and in simulation.
 *
 * Terms:
 * - A **promise** is a message on which its receiver relies, such as a vote or an acknowledgement.
 * - Each write of the peer gets the next number, its **ticket**. A **commit** is one call of the store, with the
 *   changes of any number of writes.
 * - A `relaxed` commit survives a crash of the tab. A `strict` one also survives a loss of power, as do all before it.
 *   Only that counts as **durable**.
 * - A **slot** is a bucket of keys, and its **view** says which peers own it. The table `cells` has the views, and this
 *   peer's pledges in changes of them. A **part** is this peer's record of a transaction: its locks, votes and values.
 *
 * For example, a peer votes on a transaction:
 * 1. It calls `write` with its part, which gets ticket 7. The gate begins a strict commit.
 * 2. It calls `send` with the vote. Ticket 7 is not durable yet, so the gate holds the vote.
 * 3. Writes 8 and 9 arrive meanwhile. They will share the next commit.
 * 4. The store calls back. The gate begins that next commit, and sends the vote.
 *
 * If the store is full, it **refuses** a commit. The peer goes on in memory, and the gate retries until there is room.
 * Users must be able to delete meanwhile, and a deletion is a transaction that needs durable votes. So `DeletionLane`
 * selects the changes that are valid without the refused ones, and the gate writes these into the store's reserve. Any
 * other error of the store ends this run of the peer.
 *
 * Invariants:
 * 1. A promise is sent only when every write before it is durable. While the store is full, the peer also sends those
 *    promises that are true without the refused writes.
 * 2. The durable writes are a prefix of all writes, whatever the store does: after a refusal all remaining
 *    changes are written at once. Only those of `DeletionLane` may be written ahead of them.
 * 3. Votes are taken back only if no message has told of them. To other peers that looks like a crash before the write.
 */
export class WriteGate {
  readonly #options: WriteGateOptions;
  /** The writes that the store has not confirmed, oldest first. */
  #pending: Write[] = [];
  /** The promises that wait for the store, oldest first. */
  #held: Held[] = [];
  #flushes: Flush[] = [];
  /** The ticket of the latest write. */
  #lastTicket = 0;
  /** All writes up to this ticket are durable. */
  #durableTicket = 0;
  /** For each commit that is under way, the last ticket that it covers. More than one only if the store `overlaps`. */
  readonly #underWay: number[] = [];
  /** The durability of the commit that was requested while another was under way; null if there is no such request. */
  #nextCommit: Durability | null = null;
  /** Set while the timer of `#requestCommitSoon` runs. */
  #cancelDelayedCommit: (() => void) | null = null;
  /** Set while the timer for an overlapping commit runs. */
  #cancelOverlap: (() => void) | null = null;
  #isStopped = false;

  /** Why the store refuses writes; null while it accepts them. The fields below matter only while it is set. */
  #refusal: TabringError | null = null;
  /** Slots with items that are only in memory. */
  readonly #refusedSlots = new Set<number>();
  /** Slots whose views or pledges are only in memory. */
  readonly #refusedViews = new Set<number>();
  /** About how many bytes of items are only in memory. */
  #refusedBytes = 0;
  /** Null unless the store is full, and has a reserve. */
  #lane: DeletionLane | null = null;
  /** The pause before the next retry. */
  #retryMs = RETRY_MS;
  /** Whether a commit to the full store is under way. */
  #isRetrying = false;
  #cancelRetry: () => void = () => undefined;

  constructor(options: WriteGateOptions) {
    this.#options = options;
    options.store.onLost = error => {
      if (error) this.#giveUp(error);
    };
  }

  /** Writes the changes together, after all earlier ones. A relaxed write waits a while, to share a commit. */
  write(changes: readonly Change[], durability: Durability): void {
    this.#lastTicket += 1;
    const write: Write = { ticket: this.#lastTicket, changes };
    this.#pending.push(write);

    if (this.#refusal) {
      // There may be room by now, and a caller is waiting. So the retry does not wait for its timer.
      this.#noteRefused(write);
      this.#retry();
    } else if (durability === 'strict') {
      this.#requestCommit('strict');
    } else {
      this.#requestCommitSoon();
    }
  }

  /**
   * Sends the message. With the hold `durable` or `lazy` it is a promise, and waits for all writes so far. A lazy one is
   * not urgent, and does not hasten their commit.
   */
  send(to: PeerId, message: PeerMessage, hold: Hold = 'none'): void {
    const mustWait = hold !== 'none' && this.#durableTicket !== this.#lastTicket;
    if (!mustWait || (this.#refusal && this.#isTrueWithoutRefused(message))) {
      this.#options.send(to, message);
      return;
    }

    this.#held.push({ ticket: this.#lastTicket, to, message });
    if (this.#refusal) {
      // The retries go on by themselves. The store may stay full for long, so the queue needs a limit.
      if (this.#held.length <= HELD_COUNT_MAX) return;
      this.#held.shift();
      this.#options.count('store.silent');
    } else if (hold === 'lazy') {
      this.#requestCommitSoon();
    } else {
      // The writes before it may all have been relaxed.
      this.#requestCommit('strict');
    }
  }

  /** Calls back when the store has all writes so far. If it is full or the gate is stopped, that wait ends at once. */
  flush(onDone: () => void): void {
    this.#flushes.push({ ticket: this.#lastTicket, onDone });
    this.#advanceFlushes();
  }

  /**
   * Reads a large value, which the peer does not keep in memory, as the writes so far have left it. If it is damaged the
   * run ends, without an answer: the next run is told of the damage, and copies the slot from other owners.
   */
  read({ key, version }: OnDisk, onBytes: (bytes: Uint8Array) => void): void {
    const { store } = this.#options;
    const onRead = (record: unknown): void => {
      if (this.#isStopped) return;

      // Another version counts as damage too: the peer would send its value under the expected version.
      const item = parseItem(record);
      if (item?.value && compareVersions(item.version, version) === 0) {
        onBytes(item.value);
        return;
      }
      store.suspect();
      this.#giveUp(new TabringError('store-failed', 'a value cannot be read from the store'));
    };

    // The store may not have the latest write of the key yet. That answer comes later too, like the store's own.
    for (const { changes } of this.#pending.toReversed()) {
      const last = changes.findLast(change => change.table === 'items' && change.key === key);
      if (last) {
        this.#options.after(0, () => onRead(last.value));
        return;
      }
    }
    store.read(key, onRead);
  }

  /**
   * Drops all waiting writes and promises, as a crash would; commits that are under way are completed. A page that is
   * about to be frozen would otherwise keep a commit open, and the next owner of the store would wait for it.
   */
  stop(): void {
    // At a second call, the store's handler may belong to the next run already.
    if (!this.#isStopped) this.#options.store.onLost = null;
    this.#isStopped = true;

    this.#cancelRetry();
    this.#cancelDelayedCommit?.();
    this.#cancelOverlap?.();
    this.#pending = [];
    this.#held = [];
    this.#advanceFlushes();
  }

  // Commits to a store that has room.

  /** Commits within `RELAXED_MS`, unless an urgent commit takes the writes along. Each commit costs processor time. */
  #requestCommitSoon(): void {
    this.#cancelDelayedCommit ??= this.#options.after(RELAXED_MS, () => {
      this.#cancelDelayedCommit = null;
      // Only a strict commit releases the lazy promises.
      this.#requestCommit(this.#held.length > 0 ? 'strict' : 'relaxed');
    });
  }

  /**
   * Commits all pending writes: at once, or when the current commit is done. So a disk that is slower than its peer
   * gets larger commits instead of a growing queue, which the repeated requests of other peers would lengthen further.
   */
  #requestCommit(durability: Durability): void {
    if (this.#underWay.length === 0) {
      this.#beginCommit(durability);
      return;
    }
    // The next commit serves all requests, so it is strict if any of them is.
    if (this.#nextCommit !== 'strict') this.#nextCommit = durability;

    // With a distant store, waiting for the current commit would cost a promise a second round trip.
    const mayOverlap = this.#options.store.overlaps && this.#underWay.length < OVERLAP_COUNT_MAX;
    if (!mayOverlap) return;
    this.#cancelOverlap ??= this.#options.after(OVERLAP_MS, () => {
      this.#cancelOverlap = null;
      // Another commit may have served the request meanwhile.
      const hasNewWrites = this.#underWay.at(-1) !== this.#lastTicket;
      if (this.#nextCommit && hasNewWrites) this.#beginCommit('strict');
    });
  }

  #beginCommit(wanted: Durability): void {
    const { store } = this.#options;
    const ticket = this.#lastTicket;
    // Commits that may overlap are all strict, so that each releases the promises up to its ticket.
    const durability = store.overlaps ? 'strict' : wanted;

    // A strict commit can be needed without pending writes: it makes the earlier relaxed commits durable.
    const isNeeded =
      durability === 'strict' ? this.#durableTicket !== ticket : this.#pending.length > 0;
    if (!isNeeded) return;

    // This commit takes all pending writes, so it replaces the open requests. If it is relaxed, lazy promises stay held
    // until a later strict one.
    this.#cancelDelayedCommit?.();
    this.#cancelDelayedCommit = null;
    this.#nextCommit = null;

    // It leaves out the writes of the commits that it overlaps.
    const changes = this.#latestChanges(this.#underWay.at(-1));
    this.#underWay.push(ticket);
    store.write(changes, durability, error => {
      this.#underWay.shift();
      if (error) this.#onCommitFailed(error);
      else this.#onCommitted(ticket, durability);
      this.#advanceFlushes();
    });
  }

  /** The pending changes after a ticket. A commit is atomic, so it needs only the latest change of each record. */
  #latestChanges(afterTicket = 0): Change[] {
    const latest = new Map<string, Change>();
    for (const { ticket, changes } of this.#pending) {
      if (ticket <= afterTicket) continue;
      for (const change of changes) latest.set(`${change.table} ${change.key}`, change);
    }
    return [...latest.values()];
  }

  /** The store has all writes up to the ticket. */
  #onCommitted(ticket: number, durability: Durability): void {
    if (this.#isStopped) return;
    const isDurable = durability === 'strict';
    this.#pending = this.#pending.filter(write => write.ticket > ticket);
    if (isDurable) this.#durableTicket = ticket;

    // The next commit begins before any message is sent, because sending may lead to further writes.
    const next = this.#nextCommit;
    this.#nextCommit = null;
    if (next) this.#requestCommit(next);

    if (isDurable) this.#release(held => held.ticket <= ticket);
  }

  /** Sends the held promises that are due. The queue is updated first, because sending may add to it. */
  #release(isDue: (held: Held) => boolean): void {
    const due: Held[] = [];
    const rest: Held[] = [];
    for (const held of this.#held) {
      if (isDue(held)) due.push(held);
      else rest.push(held);
    }
    this.#held = rest;

    for (const { to, message } of due) this.#options.send(to, message);
  }

  /** Ends the calls of `flush` that are due, and requests a commit for the others. */
  #advanceFlushes(): void {
    const firstPending = this.#pending[0]?.ticket ?? Infinity;
    // A full store or a stopped gate might keep the caller waiting for ever.
    const isHopeless = this.#refusal !== null || this.#isStopped;
    const due = this.#flushes.filter(({ ticket }) => isHopeless || ticket < firstPending);
    this.#flushes = this.#flushes.filter(one => !due.includes(one));

    for (const { onDone } of due) onDone();
    if (this.#flushes.length > 0) this.#requestCommit('relaxed');
  }

  /** Ends this run of the peer. Its memory is ahead of the store, so it must send no further promise. */
  #giveUp(error: TabringError): void {
    if (this.#isStopped) return;
    this.stop();
    this.#options.onLost(error);
  }

  // A full store.

  /** A full store is retried. Any other failure is final. */
  #onCommitFailed(error: TabringError): void {
    if (this.#isStopped) return;
    this.#nextCommit = null;
    if (error.code !== 'store-full') {
      this.#giveUp(error);
      return;
    }

    // From now on only retries write. A delayed commit could otherwise begin in the middle of one.
    this.#refusal = error;
    this.#cancelDelayedCommit?.();
    this.#cancelDelayedCommit = null;
    this.#retryMs = RETRY_MS;
    this.#lane = this.#options.store.makeRoom ? new DeletionLane() : null;

    // All pending writes count as refused, also those that came after the failed commit (invariant 2).
    for (const write of this.#pending) this.#noteRefused(write);
    this.#release(({ message }) => this.#isTrueWithoutRefused(message));

    // The store may be full of deleted or replaced values only. So if it can free these, the peer hears that it is full
    // only after that has not helped. Each callback on the way here may have stopped the gate.
    if (!this.#lane) this.#reportFull(error);
    else if (!this.#isStopped) this.#retry('first');
    if (!this.#isStopped) this.#options.onRefused?.();
  }

  /** Records what a refused write leaves only in memory, for `#isTrueWithoutRefused`. */
  #noteRefused({ changes }: Write): void {
    const placement = this.#options.placement();
    for (const change of changes) {
      const { table, key, value, isTidying = false } = change;
      this.#lane?.note(change);

      // A record of `cells` covers a block of slots. No promise depends on a change that only tidies up.
      if (table === 'cells' && !isTidying) {
        for (const slot of slotsOfBlock(Number(key))) this.#refusedViews.add(slot);
      }
      if (table === 'items' && placement) {
        this.#refusedSlots.add(placement.slotOf(key));
        this.#refusedBytes += parseItem(value)?.value?.length ?? 0;
      }
    }
    this.#options.count('store.refused');
  }

  /** Tells the peer that the store is full, and schedules a retry; gives up if too much is waiting in memory. */
  #reportFull(error: TabringError): void {
    const isTooMuch =
      this.#refusedBytes > PENDING_BYTES_MAX || this.#pending.length > PENDING_WRITES_MAX;
    if (isTooMuch) {
      this.#giveUp(error);
      return;
    }

    this.#options.onFull(error);
    this.#cancelRetry = this.#options.after(this.#retryMs, () => this.#retry());
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX);
  }

  /** Makes the next attempt to write to the full store, unless one is under way. `first`: it has just refused. */
  #retry(round: 'first' | 'later' = 'later'): void {
    if (this.#isRetrying) return;
    const ticket = this.#lastTicket;
    const all = this.#latestChanges();
    const onAllWritten = (): void => this.#onRoom(ticket);

    if (this.#lane && mayUseReserve(all)) {
      // All changes together add no values, or are a deletion, so they may use the reserve. That ends the refusal in one
      // commit. The lane alone would leave some of them behind, such as views, without which no deletion gets a vote.
      this.#attempt('makeRoom', 'all', all, onAllWritten);
    } else if (round === 'first' || this.#nextDeletions().length > 0) {
      // Deletions go ahead, to make room. The first round does this even without any, which frees replaced values.
      this.#writeDeletions();
    } else {
      // Room may have come from elsewhere.
      this.#attempt('writeAgain', 'all', all, onAllWritten);
    }
  }

  /** The next changes that may be written ahead of the refused ones: tombstones, and the parts that deletions need. */
  #nextDeletions(): Change[] {
    return this.#lane?.portion(part => this.#hasDurableViews(part)) ?? [];
  }

  /** Writes one portion of these into the reserve, sends the votes that it has made durable, and retries. */
  #writeDeletions(): void {
    const portion = this.#nextDeletions();
    const onWritten = (): void => {
      this.#lane?.onWritten(portion);
      // The room of deleted values is free soon, so the pauses start short again.
      if (portion.length > 0) this.#retryMs = RETRY_MS;
      this.#release(({ message }) => this.#isTrueWithoutRefused(message));
      if (!this.#isStopped) this.#retry();
    };
    this.#attempt('makeRoom', 'deletions', portion, onWritten);
  }

  /** Makes one commit to the full store, of all pending changes or of a portion of deletions. */
  #attempt(
    method: 'writeAgain' | 'makeRoom',
    content: 'all' | 'deletions',
    changes: readonly Change[],
    onWritten: () => void,
  ): void {
    this.#isRetrying = true;
    this.#cancelRetry();

    // A retry can still come after a callback has stopped the gate. The store then writes nothing.
    const isOver = (): boolean => this.#isStopped;
    this.#options.store[method]?.(changes, isOver, error => {
      this.#isRetrying = false;
      if (this.#isStopped) return;

      if (!error) {
        onWritten();
      } else if (error.code !== 'store-full') {
        this.#giveUp(error);
      } else if (content === 'all' && this.#nextDeletions().length > 0) {
        // The deletions alone may still fit. If they have just failed, trying them again at once would never end.
        this.#writeDeletions();
      } else {
        this.#reportFull(error);
      }
    });
  }

  /** A retry has made all writes up to the ticket durable: the gate works as usual again. */
  #onRoom(ticket: number): void {
    this.#refusal = null;
    this.#lane = null;
    this.#refusedSlots.clear();
    this.#refusedViews.clear();
    this.#refusedBytes = 0;

    // Writes and promises that came during the retry have requested no commit.
    this.#nextCommit = 'strict';
    this.#onCommitted(ticket, 'strict');
    this.#options.onRoom();
  }

  /**
   * Returns true if the peer may still change its votes on a transaction, to free its locks (invariant 3). That needs a
   * full store that has refused every record of it, so that no vote was sent. The views of its slots must be durable,
   * or the new votes could not be written either.
   */
  takeBackVotes(id: TransactionId): boolean {
    const unstored = this.#lane?.unstored(id);
    if (!this.#hasDurableViews(unstored)) return false;

    // Any held message could tell of the old votes, such as a copy of a slot with its locks. So only those stay that are
    // purely about another transaction. The receivers of the others repeat their requests.
    this.#held = this.#held.filter(({ message }) => {
      const subject = transactionOf(message);
      return subject !== undefined && textOf(subject) !== textOf(id);
    });
    return true;
  }

  /**
   * Whether a promise would still hold after a crash that loses the refused writes. Such promises keep reads and
   * deletions working while the store is full. A message that is not listed here must wait.
   */
  #isTrueWithoutRefused(message: PeerMessage): boolean {
    // A vote or a ballot holds once the lane has written the latest record of its transaction.
    const id = transactionOf(message);
    if (id) return this.#hasDurableViews(this.#lane?.durable(id));

    if (message.type !== 'route.answer') return false;
    const { payload } = message;
    switch (payload.type) {
      // "I have stored the item": true if nothing of its slot was refused.
      case 'replica.writeOk':
        return !this.#refusedSlots.has(payload.slot) && !this.#refusedViews.has(payload.slot);
      // Copies of items, which say nothing about views or about this disk. The receiver stores them itself, so it may
      // have what is only in memory here.
      case 'replica.fetchOk':
        return true;
      // "I hold these slots" and "these are their views": true if the views are durable.
      case 'replica.pullOk':
        return !payload.holders.some(({ slots }) => this.#isAnyViewRefused(slots));
      case 'view.askOk':
        return !payload.groups.some(({ slots }) => this.#isAnyViewRefused(slots));
      default:
        return false;
    }
  }

  /** Whether there is such a part, and no view of its slots was refused. A vote is valid only together with its view. */
  #hasDurableViews(part: PartRecord | undefined): boolean {
    const placement = this.#options.placement();
    if (!part || !placement) return false;
    return part.plan.items.every(({ key }) => !this.#refusedViews.has(placement.slotOf(key)));
  }

  /** `runs`: ranges of slots, each with its first and last one. */
  #isAnyViewRefused(runs: SlotRuns): boolean {
    for (const slot of this.#refusedViews) {
      if (runs.some(([first, last]) => first <= slot && slot <= last)) return true;
    }
    return false;
  }
}

/** The transaction, if the message promises only what this peer's part in it says: a vote, or the answer to a ballot. */
function transactionOf(message: PeerMessage): TransactionId | undefined {
  // A vote travels as a request, except to this peer itself.
  if (message.type !== 'route.answer' && message.type !== 'route.forward') return undefined;

  const { payload } = message;
  const isOfPart =
    payload.type === 'transaction.vote' ||
    payload.type === 'transaction.claimOk' ||
    payload.type === 'transaction.acceptOk';
  return isOfPart ? payload.id : undefined;
}
