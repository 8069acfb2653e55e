import type { Change } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { BLOCKS } from '../../runtime/store/blocks.ts';
import {
  emptyRecord,
  Journal,
  JOURNAL,
  type Layout,
  type StoreRequest,
} from '../../runtime/store/journal.ts';
import {
  loadRecords,
  type Loaded,
  type LoadOptions,
  type Pair,
  type TableName,
} from '../../runtime/store/load-records.ts';
import { sealChanges, unseal, type SealedChange } from '../../runtime/store/sealed-record.ts';
import type { Random } from './random.ts';

/** The sizes of a simulated store's records, and of the cache of its peer. */
export type BlockLayout = Layout & { readonly cacheBytes: number };

/** Sizes at which the few short values of a storm fill many blocks, and some or all of them stay on disk. */
export function stormLayout(seed: number): BlockLayout {
  const largeBytes = [0, 8, 24, 200][seed % 4] ?? 0;
  return { journalBytes: 1_000, blockBytes: 400, largeBytes, cacheBytes: seed % 5 === 0 ? 400 : 0 };
}

/** A database in memory under the journal, the blocks and the loading code of a browser's store. */
export class SimulatedBlocks {
  readonly #layout: Layout;
  readonly #tables = new Map<TableName | 'self', Map<string | number, Uint8Array>>();
  #journal: Journal;
  /** The number of blocks that were written, and of large values that were read. */
  readonly counts = { blocks: 0, reads: 0 };

  constructor(layout: Layout) {
    this.#layout = layout;
    this.#journal = new Journal(0, layout);
  }

  /** The records of an object store, for tests that examine or damage them. */
  table(name: TableName | 'self'): Map<string | number, Uint8Array> {
    const records = this.#tables.get(name) ?? new Map<string | number, Uint8Array>();
    this.#tables.set(name, records);
    return records;
  }

  /** Takes the store over, and loads it. */
  open(values: LoadOptions['values'] = 'skip'): Loaded {
    const number = Math.max(0, ...(this.table(JOURNAL).keys() as Iterable<number>)) + 1;
    this.table(JOURNAL).set(number, emptyRecord(number));
    this.#journal = new Journal(number, this.#layout);
    return this.#load(this.#journal, values);
  }

  /** Reads all records with their values, and changes nothing. */
  read(): Loaded {
    return this.#load(new Journal(0, this.#layout), 'keep');
  }

  readItem(key: string): Value | undefined {
    this.counts.reads += 1;
    return unseal('items', key, this.table('items').get(key))?.value;
  }

  /** Writes the changes, with one portion of a compaction if one is running. Returns the requests. */
  write(changes: readonly Change[]): readonly StoreRequest[] {
    return this.#write(sealChanges(changes, this.#layout.largeBytes));
  }

  /** Compacts the whole journal, as a store does some seconds after a write. */
  compact(): void {
    if (this.#journal.isFilled) this.#journal.fold();
    while (this.#journal.isFolding) this.#write([]);
  }

  /** Replaces an item by bytes that fail their checksum. */
  damageItem(key: string): void {
    this.#write([{ table: 'items', key, value: Uint8Array.of(0) }]);
  }

  /** Turns a random bit of a random block or record of the journal. */
  damageAny(random: Random): void {
    const records = [...this.table(BLOCKS).values(), ...this.table(JOURNAL).values()];
    for (const bytes of random.sample(records, 1)) {
      const at = random.below(bytes.length);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
    }
  }

  #write(changes: readonly SealedChange[]): readonly StoreRequest[] {
    const journal = this.#journal;
    if (journal.isDue) journal.fold();
    if (journal.isFolding) {
      const blocks = journal.wanted(false).map(key => [key, this.table(BLOCKS).get(key)] as const);
      journal.offer(blocks, false);
    }
    const requests = journal.write(changes);
    for (const request of requests) this.#apply(request);
    return requests;
  }

  #apply(request: StoreRequest): void {
    const records = this.table(request.table);
    if (request.type === 'cut') {
      for (const key of records.keys() as Iterable<number>) {
        if (key >= request.from && key <= request.upTo) records.delete(key);
      }
    } else if (request.type === 'delete') records.delete(request.key);
    else if (request.type === 'add' && records.has(request.key)) {
      throw new Error(`the journal record ${request.key} is written twice`);
    } else {
      if (request.table === BLOCKS) this.counts.blocks += 1;
      records.set(request.key, request.value);
    }
  }

  #load(journal: Journal, values: LoadOptions['values']): Loaded {
    const found = new Map<TableName, Pair[]>();
    for (const [name, records] of this.#tables) {
      const sorted = [...records].sort(([a], [b]) => (a < b ? -1 : 1));
      if (name !== 'self') found.set(name, sorted);
    }
    const steps = loadRecords(found, { journal, largeBytes: this.#layout.largeBytes, values });
    let step = steps.next();
    while (!step.done) {
      step = steps.next(step.value.map(key => [key, this.table('items').get(key)]));
    }
    return step.value;
  }
}
