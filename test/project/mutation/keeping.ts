import type { Area } from './mutant.ts';

/** What makes a file survive: invariants 2 to 4 of test/services/files/keeping/model/model.ts. (src/services/files/keeping) */
export const keepingArea: Area = {
  name: 'keeping',
  tests: [
    'test/services/files/keeping/keeping.test.ts',
    'test/services/files/keeping/month.test.ts',
  ],
  mutants: [
    {
      name: 'keeping-partial-keeper',
      file: 'src/services/files/keeping/custodian.ts',
      source: `return file.missing === 0 ? 'whole' : 'partial';`,
      replacement: `return 'whole';`,
      why: 'A disk that lacks pieces is listed as a keeper.',
    },
    {
      name: 'keeping-deletes-without-record',
      file: 'src/services/files/keeping/custodian.ts',
      source: `await rows.pinUntil(nowMs + MERGE_MS);`,
      replacement: `if (nowMs >= 0) return 'delete';`,
      why: 'A network that begins anew loses all files.',
    },
    {
      name: 'keeping-deletes-during-merge',
      file: 'src/services/files/keeping/keeper.ts',
      source: `mayDelete: () => parts.note.isMerged`,
      replacement: `mayDelete: () => true`,
      why: 'A keeper deletes a file whose pin the merge has not brought yet.',
    },
    {
      name: 'keeping-unconfirmed-hand-over',
      file: 'src/services/files/keeping/custodian.ts',
      source: `return answer === 'yes' ? [keeper] : [];`,
      replacement: `return [keeper];`,
      why: 'A disk gives its copy up for keepers that no longer have theirs.',
    },
    {
      name: 'keeping-drop-trusts-scan',
      file: 'src/services/files/keeping/collector.ts',
      source: `stepsOf(await rows.all())`,
      replacement: `stepsOf(scanned.get(id) ?? (await rows.all()))`,
      why: 'A file is dropped although it was pinned after the scan.',
    },
    {
      name: 'keeping-deletion-without-lock',
      file: 'src/services/files/keeping/custodian.ts',
      source: `return disk.exclusive(id, async () => {`,
      replacement: `return disk.exclusive('other', async () => {`,
      why: 'A deletion removes the copy that another tab has just added.',
    },
    {
      name: 'keeping-pieces-in-ring',
      file: 'src/services/files/keeping/record.ts',
      source: `return size <= INLINE_BYTES;`,
      replacement: `return size <= 256 * 1024;`,
      why: "Pieces fill the ring's store.",
    },
    {
      name: 'keeping-beyond-space',
      file: 'src/services/files/keeping/keeper.ts',
      source: `if (record.size > this.#ledger.freeBytes) return 'full';`,
      replacement: ``,
      why: 'A disk takes more than its browser offers.',
    },
  ],
};
