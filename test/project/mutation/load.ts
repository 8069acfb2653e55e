import { mutantsOf, type Area } from './mutant.ts';

/** What keeps a busy ring from being busy with itself. */
export const loadArea: Area = {
  name: 'load',
  tests: [
    'test/core/peer/busy.sim.test.ts',
    'test/core/peer/pace.test.ts',
    'test/core/peer/call-queue.test.ts',
    'test/core/transaction/client.test.ts',
    'test/core/scenario/load.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/peer/call-queue.ts': {
      'any-number-under-way': {
        source: `while (this.#hasRoom(group) && this.#options.owedCount() < owedCountMax) {`,
        replacement: `while (this.#begunWeight < Infinity || owedCountMax > 0) {`,
        why: 'An import floods the ring, and everybody waits for all of it.',
      },
    },
    'src/core/peer/pace.ts': {
      'never-slows-down': {
        source: `if (verdict === 'slow') return this.#slowDown(nowMs);`,
        replacement: ``,
        why: 'A peer asks ever more of a ring that gets ever slower.',
      },
    },
    'src/core/peer/peer.ts': {
      'silent-while-busy': {
        source: `    this.detector.onStep(this.#out);
`,
        replacement: ``,
        why: 'A page with much to do is taken for gone, and taken over from.',
      },
    },
    'src/core/kernel/usual-time.ts': {
      'fixed-patience': {
        source: `return (this.#meanMs ?? 0) + DEVIATION_COUNT * this.#deviationMs;`,
        replacement: `return 0;`,
        why: 'Who is late because all are busy is asked again, and later for it.',
      },
    },
  }),
};
