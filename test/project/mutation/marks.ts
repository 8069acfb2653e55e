import { mutantsOf, type Area } from './mutant.ts';

/** The signaling server's marks. (src/runtime/rendezvous, signaling/marks) */
export const marksArea: Area = {
  name: 'marks',
  tests: ['test/system/signaling/desk.test.ts', 'test/system/signaling/marks.test.ts'],
  mutants: mutantsOf({
    'src/runtime/rendezvous/mark-table.ts': {
      'first-write-without-a-store': {
        source: `claim.data === 'kept' ? 'own' : 'failed'`,
        replacement: `'own'`,
        why: 'A first write is granted although its mark was not saved.',
      },
      'previous-release-vouches-for-good': {
        source: `else lineages.delete(ANY_LINEAGE);`,
        replacement: ``,
        why: 'After one visit of a tab of 0.9.0, every lineage gets a first write.',
      },
    },
    'src/runtime/rendezvous/mark-store.ts': {
      'flood-evicts-other-addresses': {
        source: `if (mark.source !== greediest.source) continue;`,
        replacement: ``,
        why: "One address displaces the others' marks.",
      },
    },
    'signaling/marks/file-marks.ts': {
      'unsaved-mark-is-granted': {
        source: `for (const network of networks) this.#unsaved.add(network);`,
        replacement: ``,
        why: 'After a failed write, the next request takes the mark for saved.',
      },
    },
  }),
};
