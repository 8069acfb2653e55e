import { TabringError } from '../../core/kernel/errors.ts';
import { assert, type PeerId } from '../../core/kernel/machine.ts';
import { tryStorage } from '../web-storage.ts';
import {
  claimStore,
  makeStoreOf,
  type ClaimStoreOptions,
  type LockedStoreClaim,
} from './store-claims.ts';
import { IndexedDbStore } from './indexeddb-store.ts';
import { MemoryDisk, MemoryStore } from './memory-store.ts';
import type { PeerStore, StoreRecord } from './peer-store.ts';
import { isRetired, setAside } from './set-aside.ts';
import { clearStoreMark, hasStoreMark, setStoreMark } from './store-mark.ts';
import { createPeerId, isPeerIdOfStore } from './store-name.ts';

export type OwnStoreOptions = {
  readonly network: string;
  readonly kind: 'indexeddb' | 'memory' | PeerStore;
  /** Called when a store of the network cannot be opened, and another one is used. */
  readonly onPassedOver?: (error: TabringError) => void;
  /** Called when the browser has no store of the network, for whatever reason. */
  readonly onNoStores?: () => void;
  /** Called when the browser has deleted the network's stores while no page was using them. */
  readonly onEvicted?: (error: TabringError) => void;
};

type Claim = Pick<LockedStoreClaim, 'store' | 'lost' | 'release'> & {
  /** The peer whose store it is; null if that is known only after opening. */
  readonly peer: PeerId | null;
};

/**
 * The store of a page's own peer, across all its runs. While the peer restarts, the page keeps the lock: otherwise a
 * sibling that queues for it would adopt the peer.
 */
export class OwnStore {
  readonly #options: OwnStoreOptions;
  #disk = new MemoryDisk();
  /** In-memory stores of former networks, which this page has left because their other peers were away. */
  #formerDisks: MemoryDisk[] = [];
  #claim: Claim | null = null;
  #former: PeerId | null = null;

  constructor(options: OwnStoreOptions) {
    this.#options = options;
  }

  get isOnDisk(): boolean {
    return this.#options.kind === 'indexeddb';
  }

  /** The store; null while this page has none. */
  get store(): PeerStore | null {
    return this.#claim?.store ?? null;
  }

  get kind(): PeerStore['kind'] | null {
    return this.#claim?.store.kind ?? null;
  }

  /**
   * Returns this page's store, or claims one: preferably the one that it had before. Rejects with `TabringError`
   * `store-failed` or `store-full`.
   */
  async acquire(seek: NonNullable<ClaimStoreOptions['seek']>): Promise<Claim> {
    const { lost, peer } = this.#claim ?? {};
    if (lost?.aborted || (peer && isRetired(this.#options.network, peer))) this.giveUp();
    this.#claim ??= await this.#take(seek);
    return this.#claim;
  }

  /** Gives up a store that another page has opened; `acquire` asks for it again. */
  giveUp(): void {
    const claim = this.#claim;
    this.#claim = null;
    claim?.release();
    void claim?.store.close().catch(() => {}); // Its writes are refused anyway.
  }

  /** Forgets a store that is lost: the next one belongs to another peer. */
  forget(): void {
    if (this.#claim?.peer) clearStoreMark(this.#options.network);
    this.#claim?.release();
    this.#claim = null;
    this.#former = null;
  }

  /**
   * Creates the store of a new peer from the current one, whose peer must not be running, and uses the new store from
   * now on. The former store is unchanged, so that a page can adopt its peer. False when `make` returns null. Rejects
   * with `TabringError`; then nothing has changed.
   */
  async goOnAs(
    make: (records: readonly StoreRecord[], peer: PeerId) => readonly StoreRecord[] | null,
  ): Promise<boolean> {
    const { network } = this.#options;
    const claim = this.#claim;
    if (!claim) return false;
    const opened = await claim.store.open();
    const image = claim.store instanceof IndexedDbStore ? await claim.store.read() : opened; // With all values.
    const peer = createPeerId();
    const records = make(image.records, peer);
    if (!records) return false;
    const content = { peer, incarnation: 1, records };
    if (claim.peer === null) {
      const disk = new MemoryDisk(peer);
      await new MemoryStore(disk).restore(content);
      this.#formerDisks.push(this.#disk);
      this.#disk = disk;
      await this.letGo();
      return true;
    }
    await makeStoreOf({ network, peer, make: store => store.restore(content) });
    setAside(network, image.peer);
    await this.letGo();
    this.#noteFormer(peer);
    return true;
  }

  /** Leaves the store behind if it is in memory. After `letGo`, the page has that of a new peer. */
  leaveMemory(): void {
    this.#disk = new MemoryDisk();
  }

  /** In-memory stores of former networks, whose peers only this page can run. */
  leftInMemory(): LockedStoreClaim[] {
    this.#formerDisks = this.#formerDisks.filter(({ recordCount }) => recordCount > 0);
    return this.#formerDisks.map(disk => ({
      store: new MemoryStore(disk),
      isNew: false,
      peer: disk.peer,
      lost: new AbortController().signal,
      release: () => {},
    }));
  }

  /** Uses this store from now on. The former one must have been released. */
  take(claim: LockedStoreClaim): void {
    assert(this.#claim === null, 'a page has one store of its own');
    this.#note(claim);
  }

  /**
   * Releases the lock at once; `letGo` closes the store later. A page that enters the back/forward cache runs no code
   * that waits for the disk. Writes under way are still completed, but refused if another page has opened the store
   * before.
   */
  unlock(): void {
    this.#claim?.release();
  }

  /** Closes and releases the store. May be called repeatedly. */
  async letGo(): Promise<void> {
    const claim = this.#claim;
    this.#claim = null;
    if (!claim) return;
    try {
      // The next run reopens a store that the application provides; `close` closes it.
      if (claim.store !== this.#options.kind) await claim.store.close();
    } finally {
      claim.release();
    }
  }

  /** Closes the store for good, including one that the application provides. */
  async close(): Promise<void> {
    const { kind } = this.#options;
    await this.letGo();
    if (typeof kind === 'object') await kind.close();
  }

  /** Removes the store, after other peers have received all its data. Rejects with `TabringError`. */
  async destroy(): Promise<void> {
    const claim = this.#claim;
    this.#claim = null;
    this.#former = null;
    if (!claim) return;
    if (claim.peer) clearStoreMark(this.#options.network);
    try {
      await claim.store.destroy();
    } finally {
      claim.release();
    }
  }

  async #take(seek: NonNullable<ClaimStoreOptions['seek']>): Promise<Claim> {
    const { network, kind, onPassedOver } = this.#options;
    if (kind === 'indexeddb') {
      const former = this.#former ?? readFormer(network);
      const passedOver = onPassedOver && { onPassedOver };
      // Another tab may be creating the first store, or deleting the last. So the mark must exist before and after.
      const wasMarked = hasStoreMark(network);
      const onNoStores = (): void => {
        this.#options.onNoStores?.();
        if (wasMarked && hasStoreMark(network)) this.#options.onEvicted?.(evicted());
      };
      const claim = await claimStore({ network, former, seek, onNoStores, ...passedOver });
      if (claim) return this.#note(claim);
    }
    // Pages without Web Locks use memory, too, which lasts until their next run.
    const store = typeof kind === 'object' ? kind : new MemoryStore(this.#disk);
    return { store, peer: null, lost: new AbortController().signal, release: () => {} };
  }

  #note(claim: LockedStoreClaim): Claim {
    this.#claim = claim;
    this.#noteFormer(claim.peer);
    setStoreMark(this.#options.network);
    return claim;
  }

  #noteFormer(peer: PeerId): void {
    this.#former = peer;
    // Without this note the page may run another free peer after a reload.
    tryStorage(() => sessionStorage.setItem(keyOf(this.#options.network), peer));
  }
}

function evicted(): TabringError {
  return new TabringError(
    'store-lost',
    'the browser has deleted the data of this network since the last visit',
  );
}

/** The peer that this tab ran before it was reloaded. A duplicate of the tab may have the same entry. */
function readFormer(network: string): PeerId | null {
  const former = tryStorage(() => sessionStorage.getItem(keyOf(network))) ?? '';
  return isPeerIdOfStore(former) ? former : null;
}

/** Removes this tab's note of the peer that it ran. */
export function clearFormer(network: string): void {
  tryStorage(() => sessionStorage.removeItem(keyOf(network)));
}

function keyOf(network: string): string {
  return `tabring:former:${network}`;
}
