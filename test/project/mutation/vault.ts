import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a replaced runner harmless. (src/runtime/vault) */
export const vaultArea: Area = {
  name: 'vault',
  tests: ['test/runtime/vault/storm.sim.test.ts', 'test/runtime/vault/runner.test.ts'],
  mutants: mutantsOf({
    'src/runtime/vault/vault-server.ts': {
      'former-term-goes-on': {
        source: `++this.#term : null`,
        replacement: `++this.#term : presence.term`,
        why: 'The server confirms the answers of a replaced runner, and takes its writes.',
      },
    },
    'src/runtime/vault/fence.ts': {
      'answers-without-the-server': {
        source: `if (answers.length === 0) return effects;`,
        replacement: `if (answers.length >= 0) return effects;`,
        why: 'A replaced runner serves stale reads.',
      },
    },
  }),
};
