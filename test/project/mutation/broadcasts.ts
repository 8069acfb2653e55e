import type { Area } from './mutant.ts';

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
  mutants: [
    {
      name: 'branches-are-nobodys',
      file: 'src/core/messaging/broadcast.ts',
      source: `if (isFirst) pieces.push(...this.#branches(giver));`,
      replacement: `if (isFirst && giver === null) pieces.push(...this.#branches(giver));`,
      why: 'Who only follows, and is followed by nobody on the ring, hears nothing.',
    },
    {
      name: 'branch-skips-the-core-ring',
      file: 'src/core/messaging/broadcast.ts',
      source: `const isCore = branchHeight === 0;`,
      replacement: `const isCore = true;`,
      why: 'A finger in a branch knows the core ring from its root on, and not what is before that.',
    },
    {
      name: 'height-is-not-told',
      file: 'src/core/ring/ring-parts.ts',
      source: `const { self, branchHeight } = state;`,
      replacement: `const [self, branchHeight] = [state.self, 0];`,
      why: 'Only who is followed by nobody knows of a branch; its root takes it for the ring.',
    },
    {
      name: 'part-goes-to-the-next-but-one',
      file: 'src/core/messaging/broadcast.ts',
      source: `hi: refs[i + 1]?.position ?? hi };`,
      replacement: `hi: refs[i + 2]?.position ?? hi };`,
      why: 'Two are given the same part: everybody there is told twice.',
    },
    {
      name: 'tasks-circle',
      file: 'src/core/messaging/broadcast-limits.ts',
      source: `if (this.#given.has(name)) return false;`,
      replacement: ``,
      why: 'In a ring that has just closed, tasks go around without end.',
    },
    {
      name: 'whoever-is-asked-again-answers-again',
      file: 'src/core/messaging/own-answers.ts',
      source: `if (!open.every(path => isOfOtherRun(path, question.path))) return false;`,
      replacement: ``,
      why: 'An answer that is on another way already counts twice.',
    },
    {
      name: 'lost-answers-stay-lost',
      file: 'src/core/messaging/answer-sum.ts',
      source: `const givenUp = [...instead, ...this.#lost].slice(-TASKS_MAX);`,
      replacement: `const givenUp = [...instead];`,
      why: 'What was answered by way of a peer that crashed is in no result.',
    },
  ],
};
