import type { Area, Mutant } from './mutant.ts';

const CONFIRMATIONS = 'src/core/replication/views/confirmations.ts';
const HALF = 'src/core/replication/views/seniors-half.ts';
const OF_ALL = `const epoch = confirmations.firstEpoch(slot, view.owners);`;

const mutants: readonly Mutant[] = [
  {
    name: 'half-without-confirmation',
    file: HALF,
    source: OF_ALL,
    replacement: `const epoch = confirmations.firstEpoch(slot, []);`,
    why: "The other half goes on too, by the goodbye of the senior's former run.",
  },
  {
    name: 'half-confirmed-by-a-majority',
    file: HALF,
    source: OF_ALL,
    replacement: `const epochs = view.owners.map(owner => confirmations.firstEpoch(slot, [owner]));
    const epoch = epochs.sort((a, b) => a - b)[placement.majority - 1] ?? 0;`,
    why: "The owner that has not confirmed goes on by the senior's goodbye.",
  },
  {
    name: 'confirms-after-a-promise',
    file: CONFIRMATIONS,
    source: `const epoch = isPromised ? latest + 1 : latest;`,
    replacement: `const epoch = slots.view(slot)?.epoch ?? Number(isPromised);`,
    why: "The peer has already used the senior's goodbye in this epoch.",
  },
  {
    name: 'confirmation-survives-a-restart',
    file: CONFIRMATIONS,
    source: `if (confirmation?.to !== ring.self.incarnation) return;`,
    replacement: `if (!confirmation || confirmation.to > ring.self.incarnation) return;`,
    why: 'The run that was confirmed has said goodbye since.',
  },
  {
    name: 'half-without-the-senior',
    file: HALF,
    source: `if (seniorOf(view) !== ring.self.peer) return false;`,
    replacement: `if (!view.owners.includes(ring.self.peer)) return false;`,
    why: 'Both sides of a partition go on.',
  },
];

/** The senior's half. Only the explorer is run, so that it alone must catch these. */
export const seniorsHalfArea: Area = {
  name: 'seniors-half',
  tests: ['test/simulation/view-explorer-half.test.ts'],
  mutants,
};
