import { mutantsOf, type Area } from './mutant.ts';

const OF_ALL = `const epoch = confirmations.firstEpoch(slot, view.owners);`;

const mutants = mutantsOf({
  'src/core/replication/views/seniors-half.ts': {
    'half-without-confirmation': {
      source: OF_ALL,
      replacement: `const epoch = confirmations.firstEpoch(slot, []);`,
      why: "The other half goes on too, by the goodbye of the senior's former run.",
    },
    'half-confirmed-by-a-majority': {
      source: OF_ALL,
      replacement: `const epochs = view.owners.map(owner => confirmations.firstEpoch(slot, [owner]));
    const epoch = epochs.sort((a, b) => a - b)[placement.majority - 1] ?? 0;`,
      why: "The owner that has not confirmed goes on by the senior's goodbye.",
    },
    'half-without-the-senior': {
      source: `.filter(({ view }) => seniorOf(view) === ring.self.peer);
    for (const known of own.flatMap(alike => this.#mayNeedChange(alike))) {
      const { slot, view } = known;
      if (!this.#isSenior(known)) continue;`,
      replacement: `;
    for (const known of own.flatMap(alike => this.#mayNeedChange(alike))) {
      const { slot, view, cells } = known;
      if (cells.size === 0 || cells.size >= placement.majority || view.isClosed) continue;
      if (slots.votingEpoch(slot) === null || !holdsAll(known)) continue;`,
      why: 'Both sides of a partition go on.',
    },
  },
  'src/core/replication/views/confirmations.ts': {
    'confirms-after-a-promise': {
      source: `const epoch = isPromised ? latest + 1 : latest;`,
      replacement: `const epoch = slots.view(slot)?.epoch ?? Number(isPromised);`,
      why: "The peer has already used the senior's goodbye in this epoch.",
    },
    'confirmation-survives-a-restart': {
      source: `if (confirmation?.to !== ring.self.incarnation) return;`,
      replacement: `if (!confirmation || confirmation.to > ring.self.incarnation) return;`,
      why: 'The run that was confirmed has said goodbye since.',
    },
  },
  'src/core/replication/views/stored-confirmations.ts': {
    'last-words-to-a-missed-owner': {
      source: `witnesses.length === 0)) return null;`,
      replacement: `witnesses.length === 0)) return words;`,
      why: "The owner goes on by the goodbye, and the host's next run by the stored confirmation.",
    },
    'last-words-before-the-withdrawal-is-durable': {
      source: `this.#versions.flat()`,
      replacement: `this.#versions.slice(-1).flat()`,
      why: 'The next run still finds the confirmation.',
    },
    'inherits-without-a-witness': {
      source: `this.#inherit(({ witnesses }) => witnesses.length === 0, out);`,
      replacement: `this.#inherit(() => true, out);`,
      why: 'The witness has released the last words.',
    },
  },
  'src/core/replication/views/witness.ts': {
    'vouches-after-its-release': {
      source: `if (!testimony || testimony.isReleased) return;`,
      replacement: `if (!testimony) return;`,
      why: 'The last words count already.',
    },
    'releases-after-vouching': {
      source: `const from = testimony.vouched;`,
      replacement: `const from = 0;`,
      why: "The host's next run relies on these last words never counting.",
    },
  },
  'src/core/replication/views/held-words.ts': {
    'held-words-count-at-once': {
      source: `if (!words.witnesses.every(hasReleased)) return null;`,
      replacement: `words.witnesses.every(hasReleased);`,
      why: "The witness may still vouch for the host's next run.",
    },
  },
});

/** The senior's half. Only the explorer is run, so that it alone must catch these. */
export const seniorsHalfArea: Area = {
  name: 'seniors-half',
  tests: ['test/simulation/view-explorer-half.test.ts'],
  mutants,
};
