import { mutantsOf, type Area } from './mutant.ts';

/** How a crowd places and repairs its cells. */
export const turnoverArea: Area = {
  name: 'turnover',
  tests: [
    'test/core/ring/crowd-cards.test.ts',
    'test/core/ring/placement-choice.test.ts',
    'test/core/replication/views/balance.test.ts',
    'test/core/scenario/crowd-placement.sim.test.ts',
    'test/core/scenario/compact.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/ring/crowd.ts': {
      'phones-make-a-crowd': {
        source: ` && !isPhone;`,
        replacement: `;`,
        why: 'A teacher is blocked when the phones of the class leave together.',
      },
    },
    'src/core/replication/views/steward.ts': {
      'contests-a-cell-of-a-lost-owner': {
        source: `if (known.view.owners.some(isLost)) return false;`,
        replacement: ``,
        why: 'The senior waits before it takes its half back, and the next goodbye blocks it.',
      },
    },
    'src/core/replication/views/departures.ts': {
      'keeps-half-in-a-crowd': {
        source: `const leftCount = otherCount - lostCount;`,
        replacement: `const leftCount = 0;`,
        why: 'The crash of the senior blocks a crowd after each departure.',
      },
      'dispersing-crowd-keeps-no-half': {
        source: `const leftCount = otherCount - lostCount;`,
        replacement: `const leftCount = otherCount - 1;`,
        why: 'The oldest member is blocked when the last laptops of a crowd close together.',
      },
      'outpaced-senior-keeps-no-half': {
        source: `if (leavers.length > 1) this.#outpacedMs = nowMs;`,
        replacement: ``,
        why: 'On slow devices, a repair for a member that is about to leave costs the senior its last chance.',
      },
      'senior-preempts-a-repair': {
        source: `return isRecent && !this.#census.doubts.has(proposer);`,
        replacement: `return false;`,
        why: "The senior has to repeat another peer's repair before it gets its half.",
      },
      'crowd-waits-for-the-host': {
        source: ` || this.#census.isWrittenOff(owner);`,
        replacement: `;`,
        why: 'A crowd has a cell less for several seconds after each crash.',
      },
      'spread-crowd-waits-for-the-host': {
        source: `(this.#isFirstOwner || !this.#isCompact)`,
        replacement: `this.#isFirstOwner && this.#isCompact`,
        why: 'A large crowd has a cell less for several seconds after each departure.',
      },
    },
    'src/core/replication/views/mover.ts': {
      'copies-ahead-from-a-lost-owner': {
        source: ` || this.#ports.isWrittenOff(owner);`,
        replacement: `;`,
        why: 'The repair after a crash waits for the timeout of a copy.',
      },
    },
    'src/core/replication/content/learner.ts': {
      'learns-from-a-lost-owner': {
        source: ` && !this.#ports.isWrittenOff(peer)`,
        replacement: ``,
        why: 'The new cell has no vote until a request to the dead owner has timed out.',
      },
    },
    'src/core/replication/views/slot-cost.ts': {
      'lone-member-has-half-in-a-crowd': {
        source: `rules.isCrowd ? degree : Math.floor(degree / 2)`,
        replacement: `Math.floor(degree / 2)`,
        why: 'The crash of one member blocks a crowd of visitors.',
      },
    },
    'src/core/replication/views/balance.ts': {
      'crowd-waits-for-quiet': {
        source: `browserCount(after) > browserCount(before)`,
        replacement: `browserCount(before) === 1`,
        why: 'Two cells stay in one browser while people keep arriving.',
      },
      'new-member-takes-two-cells': {
        source: `!rules.isCrowd && !isOnProbation(before)`,
        replacement: `!isOnProbation(before)`,
        why: 'A member that replaces the senior gets half of the cells.',
      },
    },
    'src/core/ring/placement-choice.ts': {
      'trusts-a-tally-for-another-peer': {
        source: `tally.oldest !== whole.oldest`,
        replacement: `false`,
        why: 'Each arrival makes a large network ask for compact placement.',
      },
    },
    'src/core/ring/shortlist.ts': {
      'lists-no-witness-of-a-crowd': {
        source: `clockwise.find(({ traits }) => traits.seesCrowd),`,
        replacement: ``,
        why: 'Hosts disagree on whether the network is a crowd.',
      },
    },
    'src/core/replication/views/owner-links.ts': {
      'spread-crowd-has-no-owner-links': {
        source: `isCompact ? listed : linked`,
        replacement: `listed`,
        why: 'No owner hears the goodbyes of the others, so two closed tabs block a slot.',
      },
    },
  }),
};
