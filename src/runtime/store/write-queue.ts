import type { TabringError } from '../../core/kernel/errors.ts';
import type { Change, Durability } from '../../core/kernel/machine.ts';

/** Bounds how long the first write of a group waits for the last: some tens of milliseconds. */
const GROUP_CHANGES_MAX = 1_000;

/** Applies all changes or none; they are durable when it resolves. Rejects with nothing but `TabringError`. */
export type Commit<C = Change> = (changes: readonly C[], durability: Durability) => Promise<void>;

type PendingWrite<C> = {
  readonly changes: readonly C[];
  readonly durability: Durability;
  readonly resolve: () => void;
  readonly reject: (error: TabringError) => void;
};

/**
 * Group commit: writes issued while a transaction is under way share the next one, strict if any of them is. So with
 * a slow disk each write waits for one or two commits, however many writes there are.
 *
 * Invariant: the durable writes are always a prefix of the issued ones. So after the first failure there are no more
 * commits: every later write is rejected with the same error, because its changes were computed on the assumption
 * that the failed ones succeeded.
 */
export class WriteQueue<C = Change> {
  readonly #commit: Commit<C>;
  #pending: PendingWrite<C>[] = [];
  #failure: TabringError | null = null;
  #running: Promise<void> | null = null;

  constructor(commit: Commit<C>) {
    this.#commit = commit;
  }

  /** The error after which nothing is written any more; null before. */
  get failure(): TabringError | null {
    return this.#failure;
  }

  write(changes: readonly C[], durability: Durability): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#pending.push({ changes, durability, resolve, reject });
      this.#running ??= this.#run();
    });
  }

  /** Resolves when no write is under way, whether or not the last one succeeded. */
  async drain(): Promise<void> {
    while (this.#running !== null) await this.#running;
  }

  /** Rejects all waiting and later writes. Only the first error counts. */
  fail(error: TabringError): void {
    this.#failure ??= error;
    for (const { reject } of this.#pending.splice(0)) reject(this.#failure);
  }

  async #run(): Promise<void> {
    while (this.#pending.length > 0) {
      const group = this.#takeGroup();
      try {
        const isStrict = group.some(({ durability }) => durability === 'strict');
        const changes = group.flatMap(write => write.changes);
        await this.#commit(changes, isStrict ? 'strict' : 'relaxed');
        for (const { resolve } of group) resolve();
      } catch (error) {
        const reason = error as TabringError; // A `Commit` rejects with nothing else.
        for (const { reject } of group) reject(reason);
        this.fail(reason);
      }
    }
    this.#running = null;
  }

  /** Takes as many writes as fit into a group, or a single larger one. */
  #takeGroup(): PendingWrite<C>[] {
    let changeCount = 0;
    const end = this.#pending.findIndex(({ changes }, index) => {
      changeCount += changes.length;
      return index > 0 && changeCount > GROUP_CHANGES_MAX;
    });
    return this.#pending.splice(0, end === -1 ? this.#pending.length : end);
  }
}
