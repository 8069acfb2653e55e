import type { Area, Mutant } from './mutant.ts';

const JOURNAL = 'src/runtime/store/journal.ts';
const LOADING = 'src/runtime/store/load-records.ts';
const GATE = 'src/core/peer/write-gate.ts';

const mutants: readonly Mutant[] = [
  {
    name: 'lost-block-is-not-reported',
    file: LOADING,
    source: `if (!rows) lost.add('items');`,
    replacement: ``,
    why: 'The replica answers as if the items of a damaged block had never been written.',
  },
  {
    name: 'lost-block-goes-with-any-write',
    file: JOURNAL,
    source: `this.#lost && changes.some(({ table }) => table === 'cells')`,
    replacement: `this.#lost`,
    why: 'A crash before the cells are marked for relearning hides the damage.',
  },
  {
    name: 'damaged-journal-is-compacted-at-once',
    file: JOURNAL,
    source: ` && !this.#lost && `,
    replacement: ` && `,
    why: 'The same for a damaged record of the journal.',
  },
  {
    name: 'replaced-block-stays',
    file: 'src/runtime/store/blocks.ts',
    source: `requests.push({ type: 'delete', table: BLOCKS, key: number });`,
    replacement: ``,
    why: 'Deleted items and older versions come back.',
  },
  {
    name: 'moves-item-without-its-block',
    file: JOURNAL,
    source: `const isRead = number === undefined || old.has(number);`,
    replacement: `const isRead = true;`,
    why: 'A key is in two blocks, and its deletion leaves the older version.',
  },
  {
    name: 'journal-is-cut-too-far',
    file: JOURNAL,
    source: `const upTo = Math.min(needed, last) - 1;`,
    replacement: `const upTo = last - 1;`,
    why: 'A crash in the middle of a compaction loses what was not moved yet.',
  },
  {
    name: 'converted-item-stays-in-its-table',
    file: JOURNAL,
    source: `else if (change.isInTable) requests.push(this.#toTable({ table, key }));`,
    replacement: ``,
    why: 'A store of the former version is never converted, and its deleted items come back.',
  },
  {
    name: 'large-value-outlives-its-item',
    file: JOURNAL,
    source: `else if (this.#inTable.has(placeOf(table, key))) requests.push(this.#toTable({ table, key }));`,
    replacement: ``,
    why: 'A deleted large value stays on the disk, and is found again.',
  },
  {
    name: 'compaction-ignores-the-size-of-the-store',
    file: JOURNAL,
    source: `Math.max(this.#layout.journalBytes, this.#blocks.bytes)`,
    replacement: `this.#layout.journalBytes`,
    why: 'Random updates rewrite a large store for every few of them.',
  },
  {
    name: 'heads-are-trusted-after-a-loss',
    file: LOADING,
    source: ` && !loaded.damaged.some(({ key }) => key === null)`,
    replacement: ``,
    why: 'An older head stands for a newer value.',
  },
  {
    name: 'reads-past-pending-writes',
    file: GATE,
    source: `if (last) return void this.#options.after(0, () => onRead(last.value));`,
    replacement: ``,
    why: 'A value that is not on the disk yet counts as damaged.',
  },
  {
    name: 'any-version-from-the-disk',
    file: GATE,
    source: ` && compareVersions(item.version, version) === 0`,
    replacement: ``,
    why: 'An older value is sent under a newer version.',
  },
  {
    name: 'damaged-value-is-not-checked-again',
    file: GATE,
    source: `store.suspect();`,
    replacement: ``,
    why: 'The value is never relearned, and the peer restarts at each read of it.',
  },
  {
    name: 'observer-is-told-out-of-order',
    file: 'src/core/replication/observation/observe-server.ts',
    source: `watch.tell = change => void later.push(change);`,
    replacement: `watch.tell = () => {};`,
    why: 'A version that is written while the first one is read from the disk is not reported.',
  },
  {
    name: 'cache-keeps-everything',
    file: 'src/core/replication/content/large-values.ts',
    source: `if (this.#cachedBytes <= (this.#disk?.cacheBytes ?? 0)) break;`,
    replacement: `break;`,
    why: 'All large values that were used stay in memory.',
  },
  {
    name: 'drops-all-slots-at-once',
    file: 'src/core/replication/views/retainer.ts',
    source: `if (droppedCount >= DROPPED_COUNT_MAX) break;`,
    replacement: ``,
    why: 'A hand-over of many items blocks the page.',
  },
  {
    name: 'tab-has-no-limit',
    file: 'src/core/transaction/room.ts',
    source: `if (!isLarge && items.valueCount < config.valueCountMax) return true;`,
    replacement: `return true;`,
    why: 'A tab grows until the browser ends it.',
  },
  {
    name: 'full-tab-refuses-deletions',
    file: 'src/core/transaction/room.ts',
    source: `!value || isDeletion || `,
    replacement: `!value || `,
    why: 'A deletion that brings bookkeeping along cannot make room.',
  },
];

/** The journal, blocks, values that stay on disk, and the limits of a tab. */
export const storeArea: Area = {
  name: 'store',
  tests: ['test/simulation/journal.test.ts', 'test/core/scenario/stored-values.sim.test.ts'],
  mutants,
};
