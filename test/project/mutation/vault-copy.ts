import { mutantsOf, type Area } from './mutant.ts';

/** A browser's cache of a vault's log as its only copy. */
export const vaultCopyArea: Area = {
  name: 'vault-copy',
  tests: ['test/runtime/vault/one-copy.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/peer/log-copy.ts': {
      'copy-lacks-the-last-vote': {
        source: `openWrites(replicas.parts)`,
        replacement: `openWrites([])`,
        why: 'A continuation lacks the last write that was confirmed.',
      },
    },
    'src/core/replication/standby/standby.ts': {
      'standby-goes-before-the-cache-is-whole': {
        source: `if (this.#log.isCurrent) this.#drop(out);`,
        replacement: `if (this.#log.isUsed) this.#drop(out);`,
        why: 'A browser whose cache cannot be written has no copy at all.',
      },
    },
    'src/core/replication/drain.ts': {
      'leaver-ignores-a-moving-copy': {
        source: `this.#copies.sentMs, this.movedMs)`,
        replacement: `this.#copies.sentMs)`,
        why: 'On a slow line, `leave` and `detachVault` give up during the first portion.',
      },
    },
  }),
};
