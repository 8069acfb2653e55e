import type { TabringErrorCode } from '../core/kernel/errors.ts';
import type { PeerId, PeerRef } from '../core/kernel/machine.ts';
import type { Value } from '../core/kernel/value.ts';
import type { AdoptionPhase } from '../runtime/adoption/adoption.ts';
import type { CommitTrace } from '../core/transaction/transaction-contract.ts';
import type { RingStatus } from './monitoring/snapshot.ts';

export { ProblemEvent } from './problem-event.ts';

/** The peer's status on its ring has changed. */
export class StatusChangeEvent extends Event {
  /** The new status. */
  readonly status: RingStatus;
  constructor(status: RingStatus) {
    super('statuschange');
    this.status = status;
  }
}

/** Neighbours, fingers, links, members or replicas have changed: take a new snapshot. */
export class RingChangeEvent extends Event {
  constructor() {
    super('ringchange');
  }
}

/** The data of a log entry. A later release may add types and fields: ignore those that you do not know. */
export type TraceData =
  /** `joined`: the peer has a place on a ring. `joinFailed`: it found none. */
  | { readonly type: 'ring.joined' | 'ring.joinFailed' }
  /** The predecessor changed from `from` to `pred`. `isGained`: the peer's key range grew; otherwise it shrank. */
  | {
      readonly type: 'ring.predChanged';
      readonly from: PeerRef;
      readonly pred: PeerRef;
      readonly isGained: boolean;
    }
  /** Other peers are known, but none can be reached. */
  | { readonly type: 'ring.isolated' }
  /** Another ring was found, and is being merged with this one. */
  | { readonly type: 'ring.mergeStarted'; readonly with: PeerRef }
  /** The merge is complete at this peer. It changed `pointerCount` pointers and took `forMs`. */
  | {
      readonly type: 'ring.merged';
      readonly with: PeerRef;
      readonly pointerCount: number;
      readonly forMs: number;
    }
  /** The peer has handed its position over to another peer. */
  | { readonly type: 'ring.handedOver' }
  /** The placement in effect has changed. */
  | { readonly type: 'roster.placement'; readonly placement: 'compact' | 'spread' }
  | { readonly type: 'link.up' | 'link.failed'; readonly peer: PeerId }
  /** `isCertain`: the other peer has announced that it leaves. */
  | { readonly type: 'link.down'; readonly peer: PeerId; readonly isCertain: boolean }
  /** A peer has been silent for too long. `isCertain`: this browser knows that the peer is gone. */
  | { readonly type: 'detector.suspect'; readonly peer: PeerId; readonly isCertain: boolean }
  /** A suspected peer has answered. */
  | { readonly type: 'detector.alive'; readonly peer: PeerId }
  /** `cellCount` cells are blocked because their other owners are offline; 0 when all are served again. */
  | { readonly type: 'replica.waiting'; readonly cellCount: number }
  /** The peer has handed over its replicas: all of them if `isComplete`. */
  | { readonly type: 'replica.drained'; readonly isComplete: boolean }
  /** `heir`: another network of this name was found, and this one is merged into it. `over`: the merge is complete. */
  | { readonly type: 'lineage.heir' | 'lineage.over' }
  /** Both networks have a value for this key. */
  | { readonly type: 'lineage.conflict'; readonly key: string }
  /**
   * The lineage `lineageId` merges into this one, and has another value for the key. Logged by always-on peers, and by
   * the tab that receives the value.
   */
  | { readonly type: 'lineage.mergeConflict'; readonly lineageId: string; readonly key: string }
  /** The lineage `lineageId` has been merged into this one. Logged by always-on peers, and by one other tab at most. */
  | { readonly type: 'lineage.merged'; readonly lineageId: string }
  /** Most tabs run `version` of the page, which is later than this tab's. */
  | { readonly type: 'version.outdated'; readonly version: string }
  /**
   * `paused`: the page was frozen or is being unloaded. `restarted`: the peer restarts as after a crash. `why`: the
   * reason, as text.
   */
  | { readonly type: 'page.paused' | 'page.restarted'; readonly why: string }
  /** `refused`: the store refuses writes for now. `accepted`: it accepts them again. */
  | { readonly type: 'store.refused'; readonly code: TabringErrorCode }
  | { readonly type: 'store.accepted' };

/** One entry of the peer's event log. */
export interface TraceEntry {
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  /** The part of the peer that the entry is about. */
  readonly topic: 'ring' | 'link' | 'detector' | 'store' | 'bootstrap' | 'lifecycle';
  /** The entry as text for people. The wording may change between releases. */
  readonly text: string;
  /** The entry as structured data; undefined for entries that have only text. */
  readonly data?: TraceData;
}

/** Fired for each entry of the peer's event log. */
export class TraceEvent extends Event {
  /** The new log entry. */
  readonly entry: TraceEntry;
  constructor(entry: TraceEntry) {
    super('trace');
    this.entry = entry;
  }
}

/**
 * What happened to the peer of another tab of this browser, after that tab was closed. `adopted`: this tab runs the
 * peer, so that none of its data is missing. `handedOver`: other peers have its data, and the peer has been removed.
 * `returned`: a new tab has taken it as its own peer. `failed`: this tab cannot run it; its store is unchanged.
 */
export class AdoptionEvent extends Event {
  /** The id of the closed tab's peer. */
  readonly peer: PeerId;
  /** What has happened to that peer. */
  readonly phase: AdoptionPhase;
  constructor(peer: PeerId, phase: AdoptionPhase) {
    super('adoption');
    this.peer = peer;
    this.phase = phase;
  }
}

/**
 * Two networks of the same name are being merged, and both had a value for this key. Fired in one tab of the network
 * that is dissolved.
 */
export class LineageConflictEvent extends Event {
  /** The key in conflict. */
  readonly key: string;
  /** The value in the dissolved network. Undefined only if the key was deleted unread after `continueWithout`. */
  readonly mine: Value | undefined;
  /** The value in the network that remains; undefined if the key was deleted there. */
  readonly theirs: Value | undefined;
  /** The value that the key has now. */
  readonly kept: Value | undefined;
  constructor(conflict: Pick<LineageConflictEvent, 'key' | 'mine' | 'theirs' | 'kept'>) {
    super('lineageconflict');
    this.key = conflict.key;
    this.mine = conflict.mine;
    this.theirs = conflict.theirs;
    this.kept = conflict.kept;
  }
}

/**
 * A transaction of this peer has been decided, or (`isSettled`) every participant has carried out the decision. A
 * write of one key is a transaction, too.
 */
export class TransactionEvent extends Event {
  /** The participants, their roles, and the times at which their messages arrived. */
  readonly commit: CommitTrace;
  constructor(commit: CommitTrace) {
    super('transaction');
    this.commit = commit;
  }
}

/**
 * This peer has joined and keeps its replicas in memory only, either because the page was not loaded over https or
 * because of the `store` option.
 */
export class MemoryOnlyEvent extends Event {
  /** An explanation that can be shown to the user. */
  readonly message: string;
  constructor(message: string) {
    super('memoryonly');
    this.message = message;
  }
}

/** A later version of the page has joined the network, by the `version` given to `join`. It is not repeated after a reload. */
export class OutdatedEvent extends Event {
  /** The later version. */
  readonly version: string;
  constructor(version: string) {
    super('outdated');
    this.version = version;
  }
}
