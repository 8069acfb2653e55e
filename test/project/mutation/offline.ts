import { mutantsOf, type Area } from './mutant.ts';

/** What makes an offline action commit exactly once, and show exactly once. (src/services/collections/local/offline) */
export const offlineArea: Area = {
  name: 'offline',
  tests: [
    'test/services/collections/offline/storm.test.ts',
    'test/services/collections/offline/dependencies.test.ts',
  ],
  mutants: mutantsOf({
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
        source: `await Promise.all(tables.map(({ ring }) => ring.read()));`,
        replacement: `await Promise.all(tables.map(({ ring }) => (sent[0] && ring.isRead) || ring.read()));`,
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
