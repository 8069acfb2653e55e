import { TabringError } from '../../core/kernel/errors.ts';
import type { Change, Durability, PeerId, StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import type { UnreadItem } from '../../core/replication/content/unread-item.ts';

export interface StoreRecord {
  readonly table: StoreTable;
  readonly key: string;
  readonly value: Value;
}

/**
 * A damaged record: its checksum is wrong, it is truncated, or it cannot be read. It stays unchanged until it is
 * overwritten. The key is null when even that is lost.
 */
export interface DamagedRecord {
  readonly table: StoreTable;
  readonly key: string | null;
}

/** The content of a peer's store when it was opened. */
export interface StoreImage {
  readonly peer: PeerId;
  /** The number of times that this store has been opened, this time included. */
  readonly incarnation: number;
  readonly records: readonly StoreRecord[];
  readonly damaged: readonly DamagedRecord[];
}

/**
 * The store for data of one peer that must outlive its tab. Exactly one `PeerStore` writes a peer's records at any
 * time: `open` raises the incarnation, and from then on every write of an earlier opener is refused, however late it
 * comes.
 */
export interface PeerStore {
  readonly kind: 'indexeddb' | 'memory' | 'custom';

  /**
   * Set by the user of the store, and called if the store is lost while it is open: with `store-lost` if it was
   * cleared, deleted or evicted. Writes are refused from then on. Stores that cannot detect this never call it.
   */
  onLost?: ((error: TabringError) => void) | null;

  /**
   * Takes over the store: one strict transaction creates the identity if there is none, and raises the incarnation.
   * Rejects with `TabringError` `store-failed`, `store-full`, or `store-lost` when this object had the store open and
   * it has disappeared: it is never created again without its data.
   */
  open(): Promise<StoreImage>;

  /**
   * Applies all changes or none, in order; resolves when they are durable. Writes issued while one is under way may
   * share a transaction, and complete in the order they were issued. Rejects with `TabringError` `superseded`,
   * `store-full` or `store-failed`.
   *
   * When it resolves, a `relaxed` write survives the end of the tab. A `strict` one also survives a loss of power, as
   * do all writes before it: `write([], 'strict')` flushes.
   */
  write(changes: readonly Change[], durability: Durability): Promise<void>;

  /**
   * Optional, for a store that keeps a reserve of room: a strict `write` that may use the reserve, after which replaced
   * values take no room any more. Called after `store-full` and another `open`, with the changes of deletions, and
   * never while a write is under way. Without it a deletion needs room like any other write.
   */
  makeRoom?(changes: readonly Change[]): Promise<void>;

  /** Whether no other page has opened the store since. Rejects with `store-failed`. */
  isCurrent(): Promise<boolean>;

  /** Waits for writes under way, then closes the store. Later calls reject with `store-failed`. */
  close(): Promise<void>;

  /** Removes the store and everything in it, for good. */
  destroy(): Promise<void>;
}

/** `unread` has the items that are not among the records. */
export type LazyImage = StoreImage & { readonly unread?: readonly UnreadItem[] };

/**
 * A store that leaves large values on disk: in place of such an item, `open` returns its head (see `headOf`). Stores
 * of applications are not of this kind.
 */
export interface OnDemandStore extends PeerStore {
  /** Values above this size stay on disk. */
  readonly largeBytes: number;

  /** With more items than `decodedCountMax`, the small ones are checked, but not decoded. */
  open(decodedCountMax?: number): Promise<LazyImage>;

  /** Reads a large item as the completed writes have left it, whatever is written later; undefined if it cannot. */
  readItem(key: string): Promise<Value | undefined>;

  /** Makes the next `open` read and decode all items, and report the damaged ones. */
  suspect(): void;
}

export function isOnDemand(store: PeerStore): store is OnDemandStore {
  return store.kind === 'indexeddb' && 'readItem' in store;
}

/** Whether the store is a vault's. Each of its requests takes a round trip, and all that its peer says is fenced. */
export function isRemote(store: PeerStore): boolean {
  return 'isVault' in store;
}

/** The content from which a store can be created: all data of a peer that outlives its tab. */
export interface StoreContent {
  readonly peer: PeerId;
  /** The incarnation; the next `open` raises it. */
  readonly incarnation: number;
  readonly records: readonly StoreRecord[];
}

/** A store that can be exported to a file, and created from one. */
export interface PortableStore extends PeerStore {
  /**
   * Reads all durable data as of one moment, without taking over the store. Rejects with `TabringError` `superseded`,
   * or `store-failed`, also when the store is not open.
   */
  read(): Promise<StoreImage>;

  /**
   * Creates a store with this content, atomically and strictly durable; it is not open afterwards. Rejects with
   * `TabringError` `store-failed` when a store exists already, which is unchanged, or when the content is another
   * peer's; or with `store-full`.
   */
  restore(content: StoreContent): Promise<void>;
}

/** A store that only this page may use until it releases the claim. */
export interface StoreClaim {
  readonly store: PeerStore;
  /** Whether the store was just created, and is empty. */
  readonly isNew: boolean;
  /** Lets other pages claim the store. The store must be closed first. */
  release(): void;
}

export function supersededError(): TabringError {
  return new TabringError('superseded', 'another tab has taken this store over');
}

export function closedError(): TabringError {
  return new TabringError('store-failed', 'the store is not open');
}
