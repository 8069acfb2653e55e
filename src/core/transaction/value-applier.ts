import { compareVersions, type Version } from '../replication/content/version.ts';
import { writesOf, type Written } from '../replication/locks/written.ts';
import type { ReplicaFetch } from '../replication/replica-message.ts';
import { isForgotten } from '../replication/replica-parts.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';

/** An item that a committed transaction has written. The key of a batch is that of its first row. */
type CommittedItem = { readonly key: string; readonly version: Version; readonly isBatch: boolean };

/**
 * Brings committed values into this peer's replicas, for the participant.
 *
 * An outcome names only keys and versions. The value usually came with the prepare, and is simply stored. But an owner
 * may have missed the prepare, or restarted after voting no. It then fetches the value from the other owners.
 *
 * Invariants:
 * 1. `apply` returns true only if this peer has the version or a later one, or has no cell that needs it.
 * 2. A known value is reported to observers even if a later version is here already, so that they miss no version.
 */
export class ValueApplier {
  readonly #parts: TransactionParts;
  /** The keys that are being fetched. The outcome is repeated meanwhile, and must not start a second fetch. */
  readonly #fetching = new Set<string>();

  constructor(parts: TransactionParts) {
    this.#parts = parts;
  }

  /**
   * Stores the committed version; `written` is its value, if this peer has that. Returns false if the value has to be
   * fetched first. The sender repeats the outcome until it is acknowledged, so a later call finds the value here.
   *
   * The writes are relaxed: the lock's record keeps the value until they are durable, and the acknowledgement waits too.
   */
  apply(written: Written | undefined, item: CommittedItem, out: TransactionOut): boolean {
    const { key, version } = item;
    const { replicas } = this.#parts;
    const { items, slots, placement, apply, confirm } = replicas;

    if (written?.batch) {
      const rows = writesOf(key, written).map(write => ({ ...write, version }));
      // Some rows may be here already, by repair or in newer versions. `apply` skips those (invariant 2).
      for (const row of rows) {
        if (compareVersions(items.version(row.key), version) >= 0) confirm(row, out);
      }
      apply(rows, 'relaxed', out);
      return true;
    }

    // Several puts of one key may have shared the item. Observers see each as a version, but only the last is stored.
    const { value, earlier = [] } = written ?? {};
    earlier.forEach((one, i) => {
      const before = { ...version, counter: version.counter - earlier.length + i };
      confirm({ key, version: before, value: one }, out);
    });

    // Repair may have brought this version or a later one. That may be a deletion whose tombstone is gone too.
    const isSuperseded =
      isForgotten(replicas, { key, version }) ||
      compareVersions(items.get(key)?.version ?? null, version) >= 0;
    if (isSuperseded) {
      if (value !== undefined) confirm({ key, version, value }, out);
      return true;
    }

    if (value !== undefined) {
      apply([{ key, version, value }], 'relaxed', out);
      return true;
    }

    // An outcome lists all items of the transaction, also those of slots in which this peer has no cell.
    const cellCount = slots.get(placement.slotOf(key))?.cells.size ?? 0;
    if (cellCount === 0) return true;

    this.#fetch(item, out);
    return false;
  }

  /** Asks the other owners for the value, one after the other, until it is here. A majority got it with the lock. */
  #fetch({ key, version, isBatch }: CommittedItem, out: TransactionOut): void {
    if (this.#fetching.has(key)) return;
    this.#fetching.add(key);

    const { replicas, config } = this.#parts;
    const { slots, placement, post, ring, items } = replicas;
    const slot = placement.slotOf(key);
    const owners = [...new Set(slots.view(slot)?.owners)].filter(peer => peer !== ring.self.peer);

    const askNext = (): void => {
      const owner = owners.shift();
      const isHere = compareVersions(items.version(key), version) >= 0;
      if (owner === undefined || isHere) {
        this.#fetching.delete(key);
        return;
      }

      // The outcome names only the first row of a batch, so all newer items of the slot are copied.
      if (isBatch) {
        replicas.copy(owner, slot, out, askNext);
        return;
      }

      const cell = placement.cell(slot, Math.max(0, slots.view(slot)?.owners.indexOf(owner) ?? 0));
      const message: ReplicaFetch = { type: 'replica.fetch', keys: [key] };
      post.ask(owner, cell, message, config.requestTimeoutMs, answer => {
        const found = answer?.type === 'replica.fetchOk' ? answer.items : [];
        const wanted = found.filter(item => item.key === key);
        replicas.apply(wanted, 'relaxed', out);
        askNext();
      });
    };
    askNext();
  }
}
