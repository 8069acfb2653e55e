import { TabringError } from '../../core/kernel/errors.ts';
import { assert, type Change, type Durability } from '../../core/kernel/machine.ts';
import type { GateStore } from '../../core/peer/write-gate.ts';
import {
  isOnDemand,
  isRemote,
  supersededError,
  type PeerStore,
  type StoreImage,
} from './peer-store.ts';

type OnWritten = (error: TabringError | null) => void;

const READ_AGAIN_MS = 2_000;

/** Adapts a page's store to the core's write gate, which uses callbacks instead of promises. */
export class PageGateStore implements GateStore {
  readonly makeRoom?: GateStore['writeAgain'];
  readonly overlaps: boolean;
  readonly #store: PeerStore;
  readonly #knowsOfLoss: boolean;

  /** `image`: what this run of the peer has found in the store. */
  constructor(store: PeerStore, image?: StoreImage) {
    this.#store = store;
    this.overlaps = isRemote(store);
    this.#knowsOfLoss = image !== undefined && hasLostKeys(image);
    const makeRoom = store.makeRoom?.bind(store);
    if (!makeRoom) return;
    this.makeRoom = (changes, isOver, onDone) =>
      tellEnd(
        this.#afterOpening(isOver, () => makeRoom(changes)),
        onDone,
      );
  }

  set onLost(onLost: OnWritten | null) {
    this.#store.onLost = onLost;
  }

  write(changes: readonly Change[], durability: Durability, onDone: OnWritten): void {
    tellEnd(this.#store.write(changes, durability), onDone);
  }

  read(key: string, onRead: (record: unknown) => void): void {
    const store = this.#store;
    assert(isOnDemand(store), 'only a store that leaves values on disk is read');
    store.readItem(key).then(onRead, (error: unknown) => {
      // A restart would lose the values in memory, too: the store cannot be opened until the disk has room.
      if (asStoreError(error).code !== 'store-full' || !store.onLost) onRead(undefined);
      else setTimeout(() => this.read(key, onRead), READ_AGAIN_MS);
    });
  }

  suspect(): void {
    if (isOnDemand(this.#store)) this.#store.suspect();
  }

  writeAgain(changes: readonly Change[], isOver: () => boolean, onDone: OnWritten): void {
    tellEnd(
      this.#afterOpening(isOver, () => this.#store.write(changes, 'strict')),
      onDone,
    );
  }

  async #afterOpening(isOver: () => boolean, write: () => Promise<void>): Promise<void> {
    const store = this.#store;
    if (!(await store.isCurrent())) throw supersededError();
    if (isOver()) return; // The peer's next run may have opened it by now.
    // The store reports such damage only until the next cells are written, so the peer must restart to learn of it.
    if (hasLostKeys(await store.open()) && !this.#knowsOfLoss) {
      throw new TabringError('store-failed', 'the store was damaged while it was open');
    }
    if (!isOver()) await write();
  }
}

function hasLostKeys({ damaged }: StoreImage): boolean {
  return damaged.some(({ key }) => key === null);
}

function tellEnd(written: Promise<void>, onDone: OnWritten): void {
  written.then(
    () => onDone(null),
    (thrown: unknown) => onDone(asStoreError(thrown)),
  );
}

function asStoreError(thrown: unknown): TabringError {
  if (thrown instanceof TabringError) return thrown;
  return new TabringError('store-failed', 'the store failed', { cause: thrown });
}
