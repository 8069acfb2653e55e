import { mutantsOf, type Area } from './mutant.ts';

/** What makes a file survive: invariants 2 to 4 of test/services/files/keeping/model/model.ts. (src/services/files/keeping) */
export const keepingArea: Area = {
  name: 'keeping',
  tests: [
    'test/services/files/keeping/keeping.test.ts',
    'test/services/files/keeping/month.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/files/keeping/custodian.ts': {
      'keeping-partial-keeper': {
        source: `return file.missing === 0 ? 'whole' : 'partial';`,
        replacement: `return 'whole';`,
        why: 'A disk that lacks pieces is listed as a keeper.',
      },
      'keeping-deletes-without-record': {
        source: `await rows.pinUntil(nowMs + MERGE_MS);`,
        replacement: `if (nowMs >= 0) return 'delete';`,
        why: 'A network that begins anew loses all files.',
      },
      'keeping-unconfirmed-hand-over': {
        source: `return answer === 'yes' ? [keeper] : [];`,
        replacement: `return [keeper];`,
        why: 'A disk gives its copy up for keepers that no longer have theirs.',
      },
      'keeping-deletion-without-lock': {
        source: `return disk.exclusive(id, async () => {`,
        replacement: `return disk.exclusive('other', async () => {`,
        why: 'A deletion removes the copy that another tab has just added.',
      },
    },
    'src/services/files/keeping/keeper.ts': {
      'keeping-deletes-during-merge': {
        source: `mayDelete: () => parts.note.isMerged`,
        replacement: `mayDelete: () => true`,
        why: 'A keeper deletes a file whose pin the merge has not brought yet.',
      },
      'keeping-beyond-space': {
        source: `if (record.size > this.#ledger.freeBytes) return 'full';`,
        replacement: ``,
        why: 'A disk takes more than its browser offers.',
      },
    },
    'src/services/files/keeping/collector.ts': {
      'keeping-drop-trusts-scan': {
        source: `async (rows, now, { vaultRows = [] }) => {
    for (const step of dueSteps({ ...(await rows.all()), vaultRows }, now)) {`,
        replacement: `async (rows, now, file) => {
    for (const step of dueSteps(file, now)) {`,
        why: 'A file is dropped although it was pinned after the scan.',
      },
      'keeping-trusts-one-clock': {
        source: `time.cutoff(periodMs);`,
        replacement: `time.now() - periodMs;`,
        why: 'A clock that jumps ahead drops a file before its time.',
      },
    },
    'src/services/files/keeping/free.ts': {
      'keeping-frees-pinned': {
        source: `record === null || isPinned(file)`,
        replacement: `record === null`,
        why: 'Emptying a trash deletes a file that another drive has pinned.',
      },
    },
    'src/services/files/keeping/record.ts': {
      'keeping-pieces-in-ring': {
        source: `return size <= INLINE_BYTES && !isGuarded;`,
        replacement: `return size <= 256 * 1024 && !isGuarded;`,
        why: "Pieces fill the ring's store.",
      },
    },
  }),
};
