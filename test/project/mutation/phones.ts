import { mutantsOf, type Area } from './mutant.ts';

/** What a hidden phone hands over, and what it keeps. */
export const phonesArea: Area = {
  name: 'phones',
  tests: ['test/api/phones/pocket.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/ring/roster.ts': {
      'hidden-phone-keeps-its-cells': {
        source: `(traits.isHidden && this.#hasHeir)`,
        replacement: `false`,
        why: 'A locked screen counts as a crash.',
      },
    },
    'src/core/replication/views/last-copies.ts': {
      'hidden-phone-drops-its-data': {
        source: `(roster.own.traits.isHidden && 'atRisk')`,
        replacement: `null`,
        why: 'The only copy is with a visitor who may never return.',
      },
    },
    'src/runtime/vault/server/vault-server.ts': {
      'hidden-phone-keeps-the-vault': {
        source: `runner.isHidden && !this.#requests.isStaging`,
        replacement: `false`,
        why: 'The others wait for the end of its lease.',
      },
    },
    'src/api/lifecycle/phone-screen.ts': {
      'hand-over-overtakes-a-write': {
        source: `if (hasWrites(writes)) {`,
        replacement: `if (!writes) {`,
        why: 'A write that began before the lock is still open when the page stops.',
      },
    },
  }),
};
