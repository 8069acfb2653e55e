import { remember } from '../../kernel/machine.ts';
import type { Item } from '../replica-message.ts';
import { digestOfItems } from './digest.ts';
import { itemBytes } from './item-bytes.ts';
import { partitionOf } from './partition-key.ts';
import type { RangeQuery, RangeRow } from './partition-reader.ts';
import { compareTexts } from './sort-key.ts';
import type { FoundRows } from './tentative-copy.ts';
import { compareVersions } from './version.ts';

const PARTITION_COUNT_MAX = 16;

/** A larger partition is not kept. */
const BYTES_MAX = 64 * 1_024;

type Kept = {
  rows: readonly RangeRow[];
  readonly collected: number;
  /** What this peer has last done with it. It has `answered` a transaction that has not written to it yet. */
  lastUse: 'read' | 'written' | 'answered';
};

/**
 * Small partitions that this peer reads whole and then writes, as an outbox does with its receipts. Usually no other tab
 * writes them, so the next transaction need not read them again.
 *
 * A partition that has once made a transaction conflict is shared with other tabs, and is not kept again.
 */
export class OwnPartitions {
  readonly #partitions = new Map<string, Kept | 'shared'>();

  get isEmpty(): boolean {
    return this.#partitions.size === 0;
  }

  /** The committed rows as this peer has left them; null unless it has written to the partition since it read it. */
  find(query: RangeQuery): FoundRows | null {
    const kept = this.#keptOf(query.partition);
    if (!kept || kept.lastUse === 'read' || !hasAll(query, kept.rows)) return null;

    kept.lastUse = 'answered';
    return { rows: kept.rows, collected: kept.collected };
  }

  /** Another peer's copy has answered the read of a transaction. */
  onCopied(query: RangeQuery, { rows, collected }: FoundRows): void {
    const isShared = this.#partitions.get(query.partition) === 'shared';
    if (isShared || !hasAll(query, rows) || !isSmall(rows)) return;

    const kept: Kept = { rows, collected, lastUse: 'read' };
    remember(this.#partitions, query.partition, kept, PARTITION_COUNT_MAX);
  }

  /** This peer has committed the item. */
  onWritten({ key, version, value }: Item): void {
    const partition = partitionOf(key) ?? '';
    const kept = this.#keptOf(partition);
    if (!kept) return;

    const former = kept.rows.find(row => row.key === key);
    if (compareVersions(version, former?.version ?? null) <= 0) return;

    const rows = kept.rows.filter(row => row !== former);
    if (value) rows.push({ key, version, value });
    kept.rows = rows.sort((a, b) => compareTexts(a.key, b.key));
    kept.lastUse = 'written';
    if (!isSmall(rows)) this.#partitions.delete(partition);
  }

  /** A majority has answered a read. */
  onConfirmed(query: RangeQuery, rows: readonly RangeRow[]): void {
    const kept = this.#keptOf(query.partition);
    if (!kept || !isWhole(query) || digestOfItems(kept.rows) === digestOfItems(rows)) return;

    if (kept.lastUse === 'answered') this.#partitions.set(query.partition, 'shared');
    else this.#partitions.delete(query.partition);
  }

  #keptOf(partition: string): Kept | null {
    const kept = this.#partitions.get(partition);
    return kept && kept !== 'shared' ? kept : null;
  }
}

function isWhole({ range, isReverse }: RangeQuery): boolean {
  return range.from === null && range.to === null && !isReverse;
}

function hasAll(query: RangeQuery, rows: readonly RangeRow[]): boolean {
  return isWhole(query) && rows.length < query.countMax;
}

function isSmall(rows: readonly RangeRow[]): boolean {
  return rows.reduce((sum, row) => sum + itemBytes(row), 0) <= BYTES_MAX;
}
