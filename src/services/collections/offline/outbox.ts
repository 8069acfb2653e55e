import { environmentOf } from '../environment.ts';
import { invalid, kindOf } from '../errors.ts';
import type { PartitionStore } from '../store.ts';
import type { OutboxState } from './contract.ts';
import { loadedEngine, withEngine } from './on-demand.ts';

const outboxes = new WeakMap<PartitionStore, Outbox>();

/** The outbox that the tabs of this browser share for a network. Returns the same object for the same ring. */
export function outbox(ring: PartitionStore): Outbox {
  if (typeof ring?.transaction !== 'function') {
    throw invalid(`the argument of outbox must be a ring, got ${kindOf(ring)}`);
  }
  const known = outboxes.get(ring) ?? new Outbox(ring);
  outboxes.set(ring, known);
  return known;
}

/** The pending and rejected actions of this browser. Created by `outbox`. */
export class Outbox {
  /** The state until the outbox has been read from disk. */
  static readonly LOADING: OutboxState = {
    status: 'connecting',
    pending: [],
    rejected: [],
    isBlocked: false,
    lastContactMs: null,
    isDurable: true,
    error: null,
  };

  readonly #store: PartitionStore;
  readonly #listeners = new Set<() => void>();
  #unloaded = Outbox.LOADING;

  /** Use `outbox` to get this object. */
  constructor(store: PartitionStore) {
    this.#store = store;
    withEngine(store, engine => {
      engine.listen(() => this.#tell());
      this.#tell();
    }).catch((error: unknown) => {
      this.#unloaded = { ...Outbox.LOADING, status: 'offline', error };
      outboxes.delete(store); // The next call tries again.
      this.#tell();
    });
  }

  /** The current snapshot. Each change creates a new object. */
  get state(): OutboxState {
    return loadedEngine(this.#store)?.state ?? this.#unloaded;
  }

  /** Calls the listener when `state` changes. Returns an unsubscribe function. */
  listen(listener: () => void): () => void {
    if (typeof listener !== 'function') {
      throw invalid(`listener must be a function, got ${kindOf(listener)}`);
    }
    const own = (): void => listener();
    this.#listeners.add(own);
    return () => void this.#listeners.delete(own);
  }

  /**
   * Resolves when the actions that were called before are committed or rejected, however long that takes.
   * Online, the local copies then also include this tab's finished transactions.
   */
  flush({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    return withEngine(this.#store, async engine => {
      await engine.flush(signal);
      await engine.refresh();
    });
  }

  /** Removes a rejected action from the list, in all tabs. */
  dismiss(id: string): Promise<void> {
    return withEngine(this.#store, engine => engine.dismiss(id));
  }

  /**
   * Withdraws a pending action. Its effect disappears from the views at once. In its turn it is rejected with
   * `cancelled`, unless it was already being committed.
   */
  cancel(id: string): Promise<void> {
    return withEngine(this.#store, engine => engine.cancel(id));
  }

  /**
   * Ends the status `other-network`: sends the pending actions to the network that this tab is in, and replaces the
   * local copies with its rows. Does nothing in another status.
   */
  continueHere(): Promise<void> {
    return withEngine(this.#store, engine => engine.continueHere());
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) {
      try {
        listener();
      } catch (error) {
        environmentOf(this.#store).reportError(error);
      }
    }
  }
}
