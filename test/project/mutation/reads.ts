import { mutantsOf, type Area } from './mutant.ts';

/** Reads that take their data from one owner, and are confirmed by the others. */
export const readsArea: Area = {
  name: 'reads',
  tests: ['test/api/own-reads.test.ts'],
  mutants: mutantsOf({
    'src/api/data/transaction.ts': {
      'own-read-is-not-confirmed': {
        source: `if (this.#isOneMoment) return this.#areCurrent(this.#unconfirmed);`,
        replacement: `if (this.#isOneMoment) return true;`,
        why: 'A transaction that only reads or throws ends with an outdated value.',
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
