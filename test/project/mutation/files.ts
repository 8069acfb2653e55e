import { mutantsOf, type Area } from './mutant.ts';

/** The swarm of files: no unchecked byte leaves it, and its memory does not grow with a file. */
export const filesArea: Area = {
  name: 'files',
  tests: [
    'test/services/files/faults.sim.test.ts',
    'test/services/files/memory.test.ts',
    'test/services/files/holds.test.ts',
    'test/services/files/vault.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/files/swarm/local-copy.ts': {
      'received-piece-unchecked': {
        source: `if (!(await this.#isIntact(index, piece))) return false;`,
        replacement: ``,
        why: 'A lying holder reaches the reader, its disk and the peers that it serves.',
      },
      'stored-piece-unchecked': {
        source: `if (piece && (await this.#isIntact(index, piece))) return piece;`,
        replacement: `if (piece) return piece;`,
        why: 'A flipped bit on the own disk reaches the reader.',
      },
      'manifest-unchecked': {
        source: `return id === this.id ? manifest : null;`,
        replacement: `return id ? manifest : null;`,
        why: 'A holder chooses the hashes against which its pieces are checked.',
      },
    },
    'src/services/files/keeping/holds.ts': {
      'pin-takes-over-any-add': {
        source: `if (hold === undefined) return pin === undefined ? record : withoutSoleHold(record);`,
        replacement: `if (hold === undefined) return record;`,
        why: 'Releasing another use of equal content deletes a file whose id a row stores.',
      },
    },
    'src/services/files/keeping/custodian.ts': {
      'sole-copy-waits-for-steward': {
        source: `for (const [id, record] of records) this.spread(id, record);`,
        replacement: ``,
        why: 'The only copy of a file leaves with its author, although another browser was there.',
      },
    },
    'src/services/files/swarm/download.ts': {
      'requests-outrun-the-disk': {
        source: `if (this.#checkingCount + unwrittenCount >= BACKLOG_COUNT_MAX) return;`,
        replacement: ``,
        why: 'With a slow disk, the whole file waits in memory.',
      },
    },
    'src/services/files/swarm/swarm.ts': {
      'piece-cache-unbounded': {
        source: `cache: new Recent(CACHE_COUNT),`,
        replacement: `cache: new Recent(Infinity),`,
        why: 'Every piece that a tab has sent or received stays in memory.',
      },
    },
  }),
};
