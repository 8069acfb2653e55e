import type { Change } from '../kernel/machine.ts';
import type { PartRecord } from '../replication/locks/lock-table.ts';
import { textOf, type TransactionId } from '../replication/locks/plan.ts';
import { valuesIn } from '../replication/locks/written.ts';
import type { Item } from '../replication/replica-message.ts';
import { PLACE_KEY } from './place.ts';

/** The bytes of values that a deletion may bring along, such as the bookkeeping of a collection's indexes. */
const SMALL_BYTES = 16 * 1024;

/** The approximate size of one write to the store's reserve, which must hold several of them. */
const PORTION_BYTES = 48 * 1024;

/** The approximate size of an item in a record, without its key and value. */
const ITEM_BYTES = 128;

/** Whether a transaction with these new values deletes something, and adds next to nothing. */
export function isDeletion(values: readonly (Uint8Array | null | undefined)[]): boolean {
  return values.includes(null) && bytesOf(values) <= SMALL_BYTES;
}

/**
 * Selects the changes that may be written to a full store ahead of the refused ones, so that deleting makes room. Each
 * is valid on disk without the changes before it:
 * - The record of an undecided deletion is a lock and a vote. Its slots' views must be durable. The transactions before
 *   it have either no durable vote here, or a durable lock that a restart finds again.
 * - A tombstone is a committed version, which repair could have brought at any time. It replaces the deleted value.
 */
export class DeletionLane {
  /** Changes that have yet to be written, by key. */
  readonly #tombstones = new Map<string, Change>();
  readonly #parts = new Map<string, Change>();
  /** Keys that were dropped in memory: the version on disk may be newer than a later tombstone. */
  readonly #dropped = new Set<string>();
  /** Transactions whose latest record is on disk, by the key of the record. */
  readonly #durable = new Map<string, string>();
  /** The store may not know the peer's network yet, so it must get none of its data. */
  #isClosed = false;

  /** Records a refused change; must be called in the order of the changes. */
  note(change: Change): void {
    const { table, key, value } = change;
    if (table === 'meta' && key === PLACE_KEY) this.#isClosed = true;
    if (table === 'transactions') {
      this.#parts.delete(key);
      this.#durable.delete(key);
      const isOpen = partOf(change)?.outcome === null;
      if (!this.#isClosed && isOpen && isDeletion(valuesOf(change))) this.#parts.set(key, change);
    }
    if (table !== 'items' || this.#isClosed || this.#dropped.has(key)) return;
    if (value === undefined) this.#dropped.add(key);
    else if ((value as Item).value === null) this.#tombstones.set(key, change);
  }

  /** The next changes to write, those that free room first. `hasDurableView`: of the slot of an item's key. */
  portion(hasDurableView: (key: string) => boolean): Change[] {
    const portion: Change[] = [];
    let bytes = 0;
    for (const change of [...this.#tombstones.values(), ...this.#parts.values()]) {
      if (bytes >= PORTION_BYTES) break;
      const keys = partOf(change)?.plan.items.map(({ key }) => key);
      if (keys && !keys.every(hasDurableView)) continue;
      portion.push(change);
      bytes += bytesOf(valuesOf(change));
      for (const key of keys ?? [change.key]) bytes += ITEM_BYTES + key.length;
    }
    return portion;
  }

  /** A portion is durable. Changes that were replaced meanwhile stay due. */
  onWritten(portion: readonly Change[]): void {
    for (const change of portion) {
      const part = partOf(change);
      const due = part ? this.#parts : this.#tombstones;
      if (due.get(change.key) !== change) continue;
      due.delete(change.key);
      if (part) this.#durable.set(change.key, textOf(part.id));
    }
  }

  hasDurableVotes(id: TransactionId): boolean {
    return [...this.#durable.values()].includes(textOf(id));
  }
}

/** Whether all these changes together may use the store's reserve: they add no values, or are a deletion. */
export function mayUseReserve(changes: readonly Change[]): boolean {
  const values = changes.flatMap(valuesOf);
  return bytesOf(values) === 0 || isDeletion(values);
}

/** The values that an item or a transaction's record holds; null is a deletion. */
function valuesOf(change: Change): (Uint8Array | null)[] {
  if (change.table === 'items') return change.value ? [(change.value as Item).value] : [];
  return partOf(change)?.values.flatMap(valuesIn) ?? [];
}

/** The change as a participant's record, if it is one. The core has just made it, so it need not be validated. */
function partOf({ table, value }: Change): PartRecord | null {
  const isRecord = table === 'transactions' && typeof value === 'object' && value !== null;
  return isRecord && 'locked' in value ? (value as PartRecord) : null;
}

function bytesOf(values: readonly (Uint8Array | null | undefined)[]): number {
  return values.reduce((sum, value) => sum + (value?.length ?? 0), 0);
}
