import type { Area } from './mutant.ts';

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
  mutants: [
    {
      name: 'any-number-under-way',
      file: 'src/core/peer/call-queue.ts',
      source: `while (this.#hasRoom(group) && this.#owedCount() < owedCountMax) {`,
      replacement: `while (this.#begunWeight < Infinity || owedCountMax > 0) {`,
      why: 'An import floods the ring, and everybody waits for all of it.',
    },
    {
      name: 'never-slows-down',
      file: 'src/core/peer/pace.ts',
      source: `if (verdict === 'slow') return this.#slowDown(nowMs);`,
      replacement: ``,
      why: 'A peer asks ever more of a ring that gets ever slower.',
    },
    {
      name: 'silent-while-busy',
      file: 'src/core/peer/peer.ts',
      source: `    this.detector.onStep(this.#out);
`,
      replacement: ``,
      why: 'A page with much to do is taken for gone, and taken over from.',
    },
    {
      name: 'fixed-patience',
      file: 'src/core/kernel/usual-time.ts',
      source: `return (this.#meanMs ?? 0) + DEVIATION_COUNT * this.#deviationMs;`,
      replacement: `return 0;`,
      why: 'Who is late because all are busy is asked again, and later for it.',
    },
  ],
};
