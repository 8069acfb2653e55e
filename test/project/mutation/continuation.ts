import { mutantsOf, type Area } from './mutant.ts';

const mutants = mutantsOf({
  'src/core/replication/lineage/lineages.ts': {
    'serves-the-former-network-no-more': {
      source: `isBlocked: keeper.awaited().share > 0,`,
      replacement: `isBlocked: false,`,
      why: 'The new network closes its slots for one that cannot take them: nobody serves them.',
    },
    'continued-network-is-outnumbered': {
      source: `const isYielding = isContinued || !this.#parts.isSettled(of);`,
      replacement: `const isYielding = !this.#parts.isSettled(of);`,
      why: 'The former network gives way, and what was changed since counts as a conflict.',
    },
  },
  'src/core/peer/continuation.ts': {
    'forgets-what-it-took-over': {
      source: `for (const item of origins) own.set(item.key, item);`,
      replacement: ``,
      why: 'What has changed since cannot be told from what was there.',
    },
  },
  'src/core/replication/lineage/inheritance.ts': {
    'recovery-takes-old-values-again': {
      source: `return isOlder || this.#isTaken(version);`,
      replacement: `return false;`,
      why: 'Every key that changed after a recovery is a conflict when the former network returns.',
    },
  },
  'src/core/replication/lineage/put-back.ts': {
    'keeps-deletions-to-itself': {
      source: `if (own === null || (latest === null && !item?.value && !isBlind)) return [];`,
      replacement: `if (own === null || !item?.value) return [];`,
      why: 'What was deleted while the others were away comes back with them.',
    },
  },
  'src/core/replication/lineage/origins.ts': {
    'later-change-does-not-count': {
      source: `if (isUnchanged(mine) && order <= 0) return 'theirs';`,
      replacement: `if (order <= 0) return 'theirs';`,
      why: 'What was written while the others were away is lost.',
    },
  },
});

/** Goes on without a majority, and becomes one with the others again. */
export const continuationArea: Area = {
  name: 'continuation',
  tests: [
    'test/core/scenario/continuation.sim.test.ts',
    'test/core/scenario/lineages.sim.test.ts',
    'test/api/continue-for-good.sim.test.ts',
  ],
  mutants,
};
