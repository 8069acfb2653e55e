import { mutantsOf, type Area } from './mutant.ts';

/** A browser's cache of a vault's log as its only copy. */
export const vaultCopyArea: Area = {
  name: 'vault-copy',
  tests: [
    'test/runtime/vault/one-copy.sim.test.ts',
    'test/services/collections/offline/first-copy.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/peer/log-copy.ts': {
      'copy-lacks-the-last-vote': {
        source: `openWrites(replicas.parts)`,
        replacement: `openWrites([])`,
        why: 'A continuation lacks the last write that was confirmed.',
      },
    },
    'src/runtime/vault/log/follow-log.ts': {
      'first-rows-from-an-unverified-log': {
        source: `} while (fault);`,
        replacement: `} while (false);`,
        why: 'A new device takes a log whose blocks have failed their check for the data of its network.',
      },
    },
    'src/core/replication/observation/observe-range.ts': {
      'seed-is-not-confirmed': {
        source: `if (isConfirmed) {`,
        replacement: `if (isConfirmed !== null) {`,
        why: 'A new device observes rows that have changed since its download of the log.',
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
