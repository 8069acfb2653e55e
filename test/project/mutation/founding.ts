import { mutantsOf, type Area } from './mutant.ts';

/** The rules by which only one lineage of a network gets a first write. */
export const foundingArea: Area = {
  name: 'founding',
  tests: ['test/system/founding/founding.sim.test.ts'],
  mutants: mutantsOf({
    'src/api/calls/access.ts': {
      'first-write-needs-no-mark': {
        source: `writes && !op.isDeclaration ? 'write' : 'read'`,
        replacement: `'read'`,
        why: 'A new device founds an empty network beside the data.',
      },
    },
    'src/runtime/bootstrap/own-mark.ts': {
      'unwritten-store-counts-as-data': {
        source: `(this.#stateOf(lineage) ?? 'written') === 'written';`,
        replacement: `true;`,
        why: 'A browser that has only looked returns alone, and writes in its empty lineage.',
      },
      'old-word-permits-reads': {
        source: ` && beganMs <= this.#freeUntilMs`,
        replacement: ``,
        why: 'A founder that has slept shows a booked seat as free.',
      },
      'empty-lineage-is-adopted': {
        source: `if (!this.#hasData || this.isAfresh) return [];`,
        replacement: `if (this.#lineage) return [];`,
        why: 'The data merges into an older, empty lineage, and reads miss rows meanwhile.',
      },
    },
    'src/runtime/rendezvous/desk.ts': {
      'mark-bars-nobody': {
        source: `(view.away !== null && !isAfresh)`,
        replacement: `false`,
        why: 'A new device founds a lineage that it has to give up, again and again.',
      },
    },
  }),
};
