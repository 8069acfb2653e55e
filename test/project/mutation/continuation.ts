import type { Area, Mutant } from './mutant.ts';

const mutants: readonly Mutant[] = [
  {
    name: 'serves-the-former-network-no-more',
    file: 'src/core/replication/lineage/lineages.ts',
    source: `if (keeper.awaited().share > 0) return onDecided(null);`,
    replacement: ``,
    why: 'The new network closes its slots for one that cannot take them: nobody serves them.',
  },
  {
    name: 'continued-network-is-outnumbered',
    file: 'src/core/replication/lineage/lineages.ts',
    source: `const isYielding = isContinued || !this.#parts.isSettled(of);`,
    replacement: `const isYielding = !this.#parts.isSettled(of);`,
    why: 'The former network gives way, and what was changed since counts as a conflict.',
  },
  {
    name: 'forgets-what-it-took-over',
    file: 'src/core/peer/continuation.ts',
    source: `for (const item of origins) own.set(item.key, item);`,
    replacement: ``,
    why: 'What has changed since cannot be told from what was there.',
  },
  {
    name: 'keeps-deletions-to-itself',
    file: 'src/core/replication/lineage/put-back.ts',
    source: `if (own === null || (latest === null && !item?.value && !isBlind)) return [];`,
    replacement: `if (own === null || !item?.value) return [];`,
    why: 'What was deleted while the others were away comes back with them.',
  },
  {
    name: 'later-change-does-not-count',
    file: 'src/core/replication/lineage/origins.ts',
    source: `if (isUnchanged(mine) && order <= 0) return 'theirs';`,
    replacement: `if (order <= 0) return 'theirs';`,
    why: 'What was written while the others were away is lost.',
  },
];

/** Goes on without a majority, and becomes one with the others again. */
export const continuationArea: Area = {
  name: 'continuation',
  tests: ['test/core/scenario/continuation.sim.test.ts', 'test/core/scenario/lineages.sim.test.ts'],
  mutants,
};
