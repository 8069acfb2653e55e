import { mutantsOf, type Area } from './mutant.ts';

const mutants = mutantsOf({
  'src/runtime/store/load-records.ts': {
    'lost-block-is-not-reported': {
      source: `if (!rows) lost.add('items');`,
      replacement: ``,
      why: 'The replica answers as if the items of a damaged block had never been written.',
    },
    'heads-are-trusted-after-a-loss': {
      source: ` && !loaded.damaged.some(({ key }) => key === null)`,
      replacement: ``,
      why: 'An older head stands for a newer value.',
    },
  },
  'src/runtime/store/journal.ts': {
    'lost-block-goes-with-any-write': {
      source: `this.#lost && changes.some(({ table }) => table === 'cells')`,
      replacement: `this.#lost`,
      why: 'A crash before the cells are marked for relearning hides the damage.',
    },
    'damaged-journal-is-compacted-at-once': {
      source: ` && !this.#lost && `,
      replacement: ` && `,
      why: 'The same for a damaged record of the journal.',
    },
    'moves-item-without-its-block': {
      source: `const isRead = number === undefined || old.has(number);`,
      replacement: `const isRead = true;`,
      why: 'A key is in two blocks, and its deletion leaves the older version.',
    },
    'journal-is-cut-too-far': {
      source: `const upTo = Math.min(needed, last) - 1;`,
      replacement: `const upTo = last - 1;`,
      why: 'A crash in the middle of a compaction loses what was not moved yet.',
    },
    'converted-item-stays-in-its-table': {
      source: `else if (change.isInTable) requests.push(this.#toTable({ table, key }));`,
      replacement: ``,
      why: 'A store of the former version is never converted, and its deleted items come back.',
    },
    'large-value-outlives-its-item': {
      source: `else if (this.#inTable.has(placeOf(table, key))) requests.push(this.#toTable({ table, key }));`,
      replacement: ``,
      why: 'A deleted large value stays on the disk, and is found again.',
    },
    'compaction-ignores-the-size-of-the-store': {
      source: `Math.max(this.#layout.journalBytes, this.#blocks.bytes)`,
      replacement: `this.#layout.journalBytes`,
      why: 'Random updates rewrite a large store for every few of them.',
    },
  },
  'src/runtime/store/blocks.ts': {
    'replaced-block-stays': {
      source: `requests.push({ type: 'delete', table: BLOCKS, key: number });`,
      replacement: ``,
      why: 'Deleted items and older versions come back.',
    },
  },
  'src/core/peer/write-gate.ts': {
    'reads-past-pending-writes': {
      source: `      if (last) {
        this.#options.after(0, () => onRead(last.value));
        return;
      }
`,
      replacement: ``,
      why: 'A value that is not on the disk yet counts as damaged.',
    },
    'vote-taken-back-is-sent': {
      source: `subject !== undefined && textOf(subject) !== textOf(id)`,
      replacement: `message !== undefined`,
      why: 'A manager commits on the yes of a peer that has dropped its lock and the value.',
    },
    'any-version-from-the-disk': {
      source: ` && compareVersions(item.version, version) === 0`,
      replacement: ``,
      why: 'An older value is sent under a newer version.',
    },
    'damaged-value-is-not-checked-again': {
      source: `store.suspect();`,
      replacement: ``,
      why: 'The value is never relearned, and the peer restarts at each read of it.',
    },
  },
  'src/core/replication/observation/observe-server.ts': {
    'observer-is-told-out-of-order': {
      source: `watch.tell = change => void later.push(change);`,
      replacement: `watch.tell = () => {};`,
      why: 'A version that is written while the first one is read from the disk is not reported.',
    },
  },
  'src/core/replication/content/large-values.ts': {
    'cache-keeps-everything': {
      source: `if (this.#cachedBytes <= (this.#disk?.cacheBytes ?? 0)) break;`,
      replacement: `break;`,
      why: 'All large values that were used stay in memory.',
    },
  },
  'src/core/replication/views/retainer.ts': {
    'drops-all-slots-at-once': {
      source: `if (droppedCount >= DROPPED_COUNT_MAX) break;`,
      replacement: ``,
      why: 'A hand-over of many items blocks the page.',
    },
  },
  'src/core/transaction/room.ts': {
    'tab-has-no-limit': {
      source: `if (!isAtLimit && items.valueCount < config.valueCountMax) return true;`,
      replacement: `return true;`,
      why: 'A tab grows until the browser ends it.',
    },
    'full-tab-refuses-deletions': {
      source: `!value || isDeletion || `,
      replacement: `!value || `,
      why: 'A deletion that brings bookkeeping along cannot make room.',
    },
  },
});

/** The journal, blocks, values that stay on disk, and the limits of a tab. */
export const storeArea: Area = {
  name: 'store',
  tests: [
    'test/core/peer/write-gate.test.ts',
    'test/simulation/journal.test.ts',
    'test/core/scenario/stored-values.sim.test.ts',
  ],
  mutants,
};
