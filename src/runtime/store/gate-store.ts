import { TabringError } from '../../kernel/errors.ts';
import type { Change, Durability } from '../../kernel/machine.ts';
import type { GateStore } from '../../peer/write-gate.ts';
import type { PeerStore } from './peer-store.ts';

type OnWritten = (error: TabringError | null) => void;

/** Adapts a page's store to the core's write gate, which uses callbacks instead of promises. */
export class PageGateStore implements GateStore {
  readonly makeRoom?: GateStore['writeAgain'];
  readonly #store: PeerStore;

  constructor(store: PeerStore) {
    this.#store = store;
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

  writeAgain(changes: readonly Change[], isOver: () => boolean, onDone: OnWritten): void {
    tellEnd(
      this.#afterOpening(isOver, () => this.#store.write(changes, 'strict')),
      onDone,
    );
  }

  async #afterOpening(isOver: () => boolean, write: () => Promise<void>): Promise<void> {
    const store = this.#store;
    if (!(await store.isCurrent())) {
      throw new TabringError('superseded', 'another tab has taken this store over');
    }
    if (isOver()) return; // The peer's next run may have opened it by now.
    await store.open();
    if (!isOver()) await write();
  }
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
