import { mutantsOf, type Area } from './mutant.ts';

/** Delegation of intervals, and of branches. (src/core/messaging/broadcast.ts) */
export const broadcastsArea: Area = {
  name: 'broadcasts',
  tests: [
    'test/core/ring/ring-state.test.ts',
    'test/core/messaging/broadcast.sim.test.ts',
    'test/core/messaging/broadcast-churn.sim.test.ts',
    'test/core/messaging/ask.sim.test.ts',
    'test/core/messaging/own-answers.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/messaging/broadcast.ts': {
      'branches-are-nobodys': {
        source: `if (isFirst) pieces.push(...this.#branches(giver));`,
        replacement: `if (isFirst && giver === null) pieces.push(...this.#branches(giver));`,
        why: 'Who only follows, and is followed by nobody on the ring, hears nothing.',
      },
      'branch-skips-the-core-ring': {
        source: `const isCore = branchHeight === 0;`,
        replacement: `const isCore = true;`,
        why: 'A finger in a branch knows the core ring from its root on, and not what is before that.',
      },
      'part-goes-to-the-next-but-one': {
        source: `hi: refs[i + 1]?.position ?? hi };`,
        replacement: `hi: refs[i + 2]?.position ?? hi };`,
        why: 'Two are given the same part: everybody there is told twice.',
      },
    },
    'src/core/ring/ring-parts.ts': {
      'height-is-not-told': {
        source: `const { self, branchHeight } = state;`,
        replacement: `const [self, branchHeight] = [state.self, 0];`,
        why: 'Only who is followed by nobody knows of a branch; its root takes it for the ring.',
      },
    },
    'src/core/messaging/broadcast-limits.ts': {
      'tasks-circle': {
        source: `if (this.#given.has(name)) return false;`,
        replacement: ``,
        why: 'In a ring that has just closed, tasks go around without end.',
      },
    },
    'src/core/messaging/own-answers.ts': {
      'whoever-is-asked-again-answers-again': {
        source: `if (!open.every(path => isOfOtherRun(path, question.path))) return false;`,
        replacement: ``,
        why: 'An answer that is on another way already counts twice.',
      },
    },
    'src/core/messaging/answer-sum.ts': {
      'lost-answers-stay-lost': {
        source: `const givenUp = [...instead, ...this.#lost].slice(-TASKS_MAX);`,
        replacement: `const givenUp = [...instead];`,
        why: 'What was answered by way of a peer that crashed is in no result.',
      },
    },
  }),
};
