import { mutantsOf, type Area } from './mutant.ts';

const HISTORY = 'src/services/collections/history';

/** What keeps the entries complete, and keeps them from harming a write. */
export const historyArea: Area = {
  name: 'history',
  tests: ['recording', 'revert', 'vault.sim'].map(
    name => `test/services/collections/history/${name}.test.ts`,
  ),
  mutants: mutantsOf({
    'src/services/collections/local/offline/outbox/sender.ts': {
      'batch-has-one-entry': {
        source: `historians.get(store)?.begin(tx, action);`,
        replacement: ``,
        why: 'The actions of a batch share one entry, under the name of the page that sends them.',
      },
    },
    'src/api/data/transaction-run.ts': {
      'chain-drops-entries': {
        source: `isPlain && !isHooked`,
        replacement: `isPlain`,
        why: 'Transactions that share a commit lose their entries.',
      },
    },
    [`${HISTORY}/entries.ts`]: {
      'entry-pins-nothing': {
        source: `putPin(tx, file, pinOf(id));`,
        replacement: `void [putPin, file];`,
        why: 'The file of a deleted row is collected while its entry exists.',
      },
    },
    [`${HISTORY}/recorder.ts`]: {
      'history-fills-the-vault': {
        source: `return helps && (await this.#upkeep.evict(round));`,
        replacement: `return false;`,
        why: 'Old entries keep the room that a write needs.',
      },
    },
    [`${HISTORY}/upkeep.ts`]: {
      'one-clock-expires-entries': {
        source: `const nowMs = isConfirmed ? shared.now() : null;`,
        replacement: `const nowMs = shared.now();`,
        why: 'A clock that is ahead erases the history.',
      },
    },
    [`${HISTORY}/history.ts`]: {
      'half-an-action-is-reverted': {
        source: `erased.isCascade ? undefined : entry.changes.length`,
        replacement: `undefined`,
        why: 'After an erasure, a revert takes back only a part of an action.',
      },
      'revert-compares-values-only': {
        source: `if (hasWritten) await checkLaterEdits(`,
        replacement: `if (!hasWritten) await checkLaterEdits(`,
        why: 'A revert overwrites a later edit that has set the same value.',
      },
    },
  }),
};
