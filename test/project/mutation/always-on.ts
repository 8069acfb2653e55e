import { mutantsOf, type Area } from './mutant.ts';

/** What protects the data of an always-on peer. (member/store, src/core/replication/lineage/histories.ts) */
export const alwaysOnArea: Area = {
  name: 'always-on',
  tests: ['test/member/store.test.ts', 'test/core/replication/lineage/histories.sim.test.ts'],
  mutants: mutantsOf({
    'member/store/log-file.ts': {
      'damage-taken-for-torn': {
        source: ` && !hasWriteAfter(file, at);`,
        replacement: `;`,
        why: 'The writes after a damaged one are dropped, and the rest is served as complete.',
      },
    },
    'src/core/replication/lineage/histories.ts': {
      'rollback-within-a-run': {
        source: `run[0] === runMs && run[1] >= count`,
        replacement: `run[0] === runMs`,
        why: 'An image that was made while the peer ran passes for its latest state.',
      },
    },
  }),
};
