import { mutantsOf, type Area } from './mutant.ts';

/** Reads that take their data from one owner, and are confirmed by the others. */
export const readsArea: Area = {
  name: 'reads',
  tests: [
    'test/api/own-reads.test.ts',
    'test/core/transaction/participant.test.ts',
    'test/api/copy-reads.test.ts',
    'test/services/collections/offline/lineages.test.ts',
    'test/services/collections/merges.sim.test.ts',
    'test/services/collections/round-trips.test.ts',
  ],
  mutants: mutantsOf({
    'src/api/data/transaction-run.ts': {
      'own-read-is-not-confirmed': {
        source: `if (this.#isOneMoment) return this.#areCurrent(this.#unconfirmed);`,
        replacement: `if (this.#isOneMoment) return true;`,
        why: 'A transaction that only reads or throws ends with an outdated value.',
      },
    },
    'src/core/replication/content/partition-page.ts': {
      'copied-range-is-not-confirmed': {
        source: `return digestOfItems(current.rows) === digestOfItems(rows);`,
        replacement: `return true;`,
        why: 'A transaction that only reads a range, or throws, ends with outdated rows.',
      },
    },
    'src/core/replication/content/tentative-reads.ts': {
      'copied-range-is-a-snapshot': {
        source: `isSnapshot: false, isUnconfirmed: true };`,
        replacement: `isSnapshot: true };`,
        why: 'The rows of a standby copy count as the answer of a majority.',
      },
    },
    'src/core/replication/content/holder-reads.ts': {
      'holder-of-another-lineage': {
        source: `if (!isSame || !readCopiedKey(`,
        replacement: `if (!readCopiedKey(`,
        why: 'A commit compares its counters with those of another lineage.',
      },
    },
    'src/services/collections/ring/merges/merge-barrier.ts': {
      'merge-note-is-not-confirmed': {
        source: `(await tx.partition(REUNIONS).get(MERGED)) ?? null;`,
        replacement: `(JSON.parse(pass.history) as History)[1];`,
        why: 'A write takes a unique value of a row that a complete merge has brought.',
      },
    },
    'src/core/peer/continuation.ts': {
      'cut-off-commit-is-inherited': {
        source: `const confirmed = withoutUnconfirmed(items, found, open, gathered);`,
        replacement: `const confirmed = items;`,
        why: 'An action that was committed in a continuation vanishes in the reunion.',
      },
    },
    'src/core/transaction/participant.ts': {
      'readers-starve-a-merge': {
        source: `item.op === 'read' && locks.isUrgentlyAwaited(item.key)`,
        replacement: `false`,
        why: 'Overlapping commits of collections keep a merge from writing its note.',
      },
    },
    'src/core/replication/content/page-digest.ts': {
      'digest-is-not-compared': {
        source: `known.get(answer.digest)`,
        replacement: `sent[0]?.elements`,
        why: 'A range has the rows of a replica that has missed a commit.',
      },
    },
  }),
};
