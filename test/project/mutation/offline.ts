import { mutantsOf, type Area } from './mutant.ts';

/** What makes an offline action commit exactly once, and show exactly once. (src/services/collections/local/offline) */
export const offlineArea: Area = {
  name: 'offline',
  tests: [
    'test/services/collections/row-cache.test.ts',
    'test/services/collections/offline/own-writes.test.ts',
    'test/services/collections/offline/storm.test.ts',
    'test/services/collections/offline/dependencies.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/collections/ring/row-cache.ts': {
      'cache-follows-late-report': {
        source: `(!ahead || isSameValue(row, ahead.row))`,
        replacement: `true`,
        why: 'An observation that lags behind a read takes a row back in time.',
      },
      'cache-ignores-gap': {
        source: `if (!changes.every(isPlain)) part.isStale = true;`,
        replacement: ``,
        why: 'A change that an observation has missed never reaches the copy.',
      },
    },
    'src/services/collections/local/offline/disk.ts': {
      'cancelled-action-commits': {
        source: `if (!isRejection && actions.some(`,
        replacement: `if (false && actions.some(`,
        why: 'An action that was cancelled during its transaction commits.',
      },
    },
    'src/services/collections/local/offline/overlay.ts': {
      'child-of-stranger': {
        source: `this.#pendingParentsOf(change));`,
        replacement: `[]);`,
        why: 'A row refers to the row that has taken the key of its rejected parent.',
      },
    },
    'src/services/collections/local/offline/offline-collection.ts': {
      'own-write-unseen': {
        source: `if (!keys.some(key => table.isPending(key))) return true;`,
        replacement: `return true;`,
        why: 'A read misses a write that this tab has awaited.',
      },
    },
    'src/services/collections/local/offline/table.ts': {
      'edit-follows-outbox-read': {
        source: `if (!isUnseen) this.doubt(key);`,
        replacement: `this.doubt(key);`,
        why: "An edit goes to another person's row, which only the outbox has met.",
      },
    },
    'src/services/collections/local/offline/creation-trials.ts': {
      'lost-claim-adopts-row': {
        source: `return 'claims';`,
        replacement: `return null;`,
        why: "After an action has ended on a waiting list, later edits change the winner's row.",
      },
      'silent-claim-ensures-row': {
        source: `others.length > 0 && `,
        replacement: ``,
        why: "After an action has found its row taken and done nothing, later edits change another person's row.",
      },
    },
    'src/services/collections/local/offline/dependencies.ts': {
      'edit-of-another-row': {
        source: `if (before && known && isAnotherRow(before, known, own))`,
        replacement: `if (before && known && false)`,
        why: 'An edit applies to a row that has taken the key of the row that its author saw.',
      },
    },
    'src/services/collections/local/offline/batch.ts': {
      'outbox-no-counter': {
        source: `receipts.verdictOf(action, doubted) !== 'open'`,
        replacement: `false`,
        why: 'A tab that crashes after its commit leaves an action that is committed again.',
      },
    },
    'src/services/collections/local/offline/synchronizer.ts': {
      'overlay-dropped-early': {
        source: `await RingCopy.read(tables.map(({ ring }) => ring));`,
        replacement: `await RingCopy.read(tables.flatMap(({ ring }) => (sent[0] && ring.isRead ? [] : ring)));`,
        why: 'An action leaves the overlay before the rows include its commit, so it vanishes for a moment.',
      },
      'outbox-two-senders': {
        source: `await this.#ports.device.exclusively(`,
        replacement: `await ((work: () => Promise<void>) => work())(`,
        why: 'Two tabs of one browser send the same actions at the same time.',
      },
    },
  }),
};
