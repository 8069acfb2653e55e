import { encode } from '../../core/kernel/codec.ts';
import type { Change, StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import type { Layout } from '../../runtime/store/journal.ts';
import { seal } from '../../runtime/store/sealed-record.ts';
import type { Random } from './random.ts';
import { SimulatedBlocks } from './simulated-blocks.ts';

type Row = { readonly table: StoreTable; readonly key: string; readonly value: Value };
type Damage = { readonly table: StoreTable; readonly key: string | null };

/** The content of a store when it is opened. */
export type SimulatedImage = {
  readonly incarnation: number;
  readonly records: readonly Row[];
  /** Damaged records; the key is null when it is lost, too. */
  readonly damaged: readonly Damage[];
};

/** The outcome of a write. */
export type WriteOutcome = 'written' | 'full' | 'superseded';

/**
 * A peer's disk: completed writes survive a crash, those under way do not. It has the faults that a store must
 * expect: it becomes full, records become unreadable, and a group of records is written only in part. Damage is
 * reported when the store is opened; damaged data is never returned as valid.
 *
 * If it is opened with a layout, a peer gets its items from `blocks`, which runs the code of a browser's store. The
 * plain tables then serve the checkers, and each opening compares the two.
 */
export class SimulatedStore {
  readonly #tables = new Map<StoreTable, Map<string, Row>>();
  /** Unreadable records, by name. */
  readonly #damaged = new Map<string, Damage>();
  #lostKeys: Damage[] = [];
  #incarnation = 0;
  #isWiped = false;
  #blocks: SimulatedBlocks | null = null;
  /** The blocks are damaged in a way that the plain tables do not show yet. */
  #hasHiddenDamage = false;
  #isSuspect = false;
  /** While true, all writes are refused. */
  isFull = false;
  /** Whether it accepts deletions even while it is full, as a browser's store does. */
  hasReserve = false;

  /** `image`: the content from an earlier simulation. */
  constructor(image?: Pick<SimulatedImage, 'incarnation' | 'records'>) {
    if (!image) return;
    this.#incarnation = image.incarnation;
    for (const row of image.records) this.#of(row.table).set(row.key, row);
  }

  /** Whether records are unreadable, or all data is lost. */
  get isHarmed(): boolean {
    return (
      this.#isWiped || this.#hasHiddenDamage || this.#damaged.size > 0 || this.#lostKeys.length > 0
    );
  }

  get incarnation(): number {
    return this.#incarnation;
  }

  /** Null unless the store was opened with a layout. */
  get blocks(): SimulatedBlocks | null {
    return this.#blocks;
  }

  get recordCount(): number {
    return this.#all().length;
  }

  /**
   * Opens the store again; writes of the former opener are refused from now on. A damaged record is reported at each
   * opening until it is replaced or deleted; one without a key only once.
   */
  open(layout?: Layout): SimulatedImage {
    const incarnation = ++this.#incarnation;
    if (layout) this.#blocks ??= this.#asImported(layout);
    if (this.#blocks) this.#compare(this.#blocks);
    const damaged = [...this.#damaged.values(), ...this.#lostKeys];
    this.#lostKeys = [];
    if (!this.#blocks || !layout) return { incarnation, records: this.#all(), damaged };
    const loaded = this.#blocks.open(this.#isSuspect ? 'check' : 'skip');
    this.#isSuspect = false;
    const isOther = ({ table, key }: Damage): boolean => table !== 'items' || key === null;
    return {
      incarnation,
      records: [...this.#all().filter(isOther), ...loaded.records],
      damaged: [...damaged.filter(isOther), ...loaded.damaged],
    };
  }

  /** The record of a large item, as a peer reads it on demand. */
  readItem(key: string): Value | undefined {
    return this.#blocks ? this.#blocks.readItem(key) : this.get('items', key);
  }

  /** Makes the next opening check all large values. */
  suspect(): void {
    this.#isSuspect = true;
  }

  /** Makes the changes durable, all or none. */
  commit(changes: readonly Change[], incarnation: number, usesReserve = false): WriteOutcome {
    if (incarnation !== this.#incarnation) return 'superseded';
    if (this.isFull && !usesReserve) return 'full';
    this.#write(changes);
    return 'written';
  }

  /**
   * Simulates a power failure during a write: the first `count` changes are written, and the records of the others
   * are unreadable.
   */
  tear(changes: readonly Change[], count: number): void {
    this.#write(changes.slice(0, count));
    for (const { table, key } of changes.slice(count)) this.damage(table, key);
  }

  /** Makes a record unreadable; null: an unknown record of the table. */
  damage(table: StoreTable, key: string | null): void {
    if (key === null) return void this.#lostKeys.push({ table, key });
    this.#of(table).delete(key);
    this.#damaged.set(nameOf(table, key), { table, key });
    if (table === 'items') this.#blocks?.damageItem(key);
  }

  /** Lets `harm` change the bytes of the blocks, the journal or the large values. */
  damageBlocks(harm: (blocks: SimulatedBlocks) => void): void {
    if (!this.#blocks) return;
    this.#hasHiddenDamage = true;
    harm(this.#blocks);
  }

  /** Makes `count` random records unreadable; `isKeyLost`: their keys are lost, too. */
  damageAny(random: Random, count: number, isKeyLost: boolean): number {
    const rows = random.sample(this.#all(), count);
    for (const { table, key } of rows) {
      if (isKeyLost && table === 'items') this.#blocks?.write([{ table, key, value: undefined }]);
      this.#of(table).delete(key);
      this.damage(table, isKeyLost ? null : key);
    }
    this.damageBlocks(blocks => blocks.damageAny(random));
    return rows.length;
  }

  /** Deletes all data for good. */
  wipe(): void {
    this.#isWiped = true;
    this.#blocks = null;
    this.#tables.clear();
    this.#damaged.clear();
    this.#lostKeys = [];
  }

  /** The value of a record; undefined if it does not exist or is unreadable. */
  get(table: StoreTable, key: string): Value | undefined {
    return this.#tables.get(table)?.get(key)?.value;
  }

  /** The records of one table. */
  rows(table: StoreTable): Iterable<Row> {
    return this.#of(table).values();
  }

  #of(table: StoreTable): Map<string, Row> {
    let rows = this.#tables.get(table);
    if (!rows) {
      rows = new Map();
      this.#tables.set(table, rows);
    }
    return rows;
  }

  #all(): Row[] {
    return [...this.#tables.values()].flatMap(rows => [...rows.values()]);
  }

  #write(changes: readonly Change[]): void {
    for (const { table, key, value } of changes) {
      this.#damaged.delete(nameOf(table, key));
      if (value === undefined) this.#of(table).delete(key);
      else this.#of(table).set(key, { table, key, value });
    }
    // Sealing the other tables would only cost time. Of the cells, the journal must know only that they change.
    this.#blocks?.write(
      changes.flatMap(change => {
        if (change.table === 'cells') return { ...change, value: undefined };
        return change.table === 'items' ? change : [];
      }),
    );
  }

  /** Blocks whose items are all in their table, as after an import or an upgrade. */
  #asImported(layout: Layout): SimulatedBlocks {
    const blocks = new SimulatedBlocks(layout);
    const damaged = [...this.#damaged.values()].filter(({ table }) => table === 'items');
    for (const { key } of [...this.rows('items'), ...damaged]) {
      if (key === null) continue;
      blocks
        .table('items')
        .set(key, seal('items', key, this.get('items', key)) ?? Uint8Array.of(0));
    }
    return blocks;
  }

  /** Throws if the blocks do not hold what was written. After damage to them, takes over what is left instead. */
  #compare(blocks: SimulatedBlocks): void {
    const { records, damaged } = blocks.read();
    const items = this.#of('items');
    if (this.#hasHiddenDamage) {
      this.#hasHiddenDamage = false;
      items.clear();
      for (const row of records) items.set(row.key, row);
      for (const one of damaged) {
        if (one.key !== null) this.#damaged.set(nameOf(one.table, one.key), one);
      }
    }
    const textOf = (value: Value | undefined): string => encode(value ?? null).join();
    const wrong = records.find(({ key, value }) => textOf(value) !== textOf(items.get(key)?.value));
    if (!wrong && records.length === items.size) return;
    throw new Error(
      `the blocks of a store differ from its writes: ${wrong?.key ?? 'an item is missing'}`,
    );
  }
}

function nameOf(table: StoreTable, key: string): string {
  return `${table}/${key}`;
}
