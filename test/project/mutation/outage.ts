import { mutantsOf, type Area } from './mutant.ts';

/** Which pages open while the signaling server is down. (src/runtime/entry.ts) */
export const outageArea: Area = {
  name: 'outage',
  tests: ['test/runtime/store/stored-majority.test.ts', 'test/runtime/outage/outage.sim.test.ts'],
  mutants: mutantsOf({
    'src/runtime/store/stored-majority.ts': {
      'replaced-cells-count': {
        source: `view.since[replica] === latest.since[replica]`,
        replacement: `view.since[replica] !== undefined`,
        why: 'A browser counts the cells of a closed tab that have got another owner, and opens without a majority.',
      },
      'other-networks-count': {
        source: `!place || !isSameNetwork(place.terms, terms)`,
        replacement: `!place`,
        why: 'A browser counts the cells of another network of the same name.',
      },
    },
  }),
};
