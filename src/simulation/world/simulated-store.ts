import type { Change, StoreTable } from '../../kernel/machine.ts';
import type { Value } from '../../kernel/value.ts';
import type { Random } from './random.ts';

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
 */
export class SimulatedStore {
  readonly #tables = new Map<StoreTable, Map<string, Row>>();
  /** Unreadable records, by name. */
  readonly #damaged = new Map<string, Damage>();
  #lostKeys: Damage[] = [];
  #incarnation = 0;
  #isWiped = false;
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
    return this.#isWiped || this.#damaged.size > 0 || this.#lostKeys.length > 0;
  }

  get incarnation(): number {
    return this.#incarnation;
  }

  get recordCount(): number {
    return this.#all().length;
  }

  /**
   * Opens the store again; writes of the former opener are refused from now on. A damaged record is reported at each
   * opening until it is replaced or deleted; one without a key only once.
   */
  open(): SimulatedImage {
    this.#incarnation += 1;
    const damaged = [...this.#damaged.values(), ...this.#lostKeys];
    this.#lostKeys = [];
    return { incarnation: this.#incarnation, records: this.#all(), damaged };
  }

  /** Makes the changes durable, all or none. */
  commit(changes: readonly Change[], incarnation: number, usesReserve = false): WriteOutcome {
    if (incarnation !== this.#incarnation) return 'superseded';
    if (this.isFull && !usesReserve) return 'full';
    for (const change of changes) this.#change(change);
    return 'written';
  }

  /**
   * Simulates a power failure during a write: the first `count` changes are written, and the records of the others
   * are unreadable.
   */
  tear(changes: readonly Change[], count: number): void {
    changes.slice(0, count).forEach(change => this.#change(change));
    for (const { table, key } of changes.slice(count)) this.damage(table, key);
  }

  /** Makes a record unreadable; null: an unknown record of the table. */
  damage(table: StoreTable, key: string | null): void {
    if (key === null) return void this.#lostKeys.push({ table, key });
    this.#of(table).delete(key);
    this.#damaged.set(nameOf(table, key), { table, key });
  }

  /** Makes `count` random records unreadable; `isKeyLost`: their keys are lost, too. */
  damageAny(random: Random, count: number, isKeyLost: boolean): number {
    const rows = random.sample(this.#all(), count);
    for (const { table, key } of rows) {
      this.#of(table).delete(key);
      this.damage(table, isKeyLost ? null : key);
    }
    return rows.length;
  }

  /** Deletes all data for good. */
  wipe(): void {
    this.#isWiped = true;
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
    if (!rows) this.#tables.set(table, (rows = new Map()));
    return rows;
  }

  #all(): Row[] {
    return [...this.#tables.values()].flatMap(rows => [...rows.values()]);
  }

  #change({ table, key, value }: Change): void {
    this.#damaged.delete(nameOf(table, key));
    if (value === undefined) this.#of(table).delete(key);
    else this.#of(table).set(key, { table, key, value });
  }
}

function nameOf(table: StoreTable, key: string): string {
  return `${table}/${key}`;
}
