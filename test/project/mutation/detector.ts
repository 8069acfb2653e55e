import type { Area } from './mutant.ts';

/** The failure detector. (src/core/ring/failure-detector.ts; Chandra and Toueg 1996.) */
export const detectorArea: Area = {
  name: 'detector',
  tests: [
    'test/core/ring/failure-detector.sim.test.ts',
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/ring/join-table.sim.test.ts',
    'test/simulation/storms.sim.test.ts',
  ],
  mutants: [
    {
      name: 'suspicion-never-taken-back',
      file: 'src/core/ring/failure-detector.ts',
      source: `    if (!watch.isSuspected) return;\n    watch.isSuspected = false;`,
      replacement: `    if (watch.isSuspected || !watch.isSuspected) return;\n    watch.isSuspected = false;`,
      why: 'Not even eventually accurate.',
    },
    {
      name: 'silence-never-suspected',
      file: 'src/core/ring/failure-detector.ts',
      source: `if (!isCertain && silenceMs <= allowedMs * (1 - watch.evidence)) return;`,
      replacement: `if (!isCertain) return;`,
      why: 'Not complete: a crash without a witness is never noticed.',
    },
    {
      name: 'patience-does-not-grow',
      file: 'src/core/ring/failure-detector.ts',
      source: `watch.growth = Math.min(fadedGrowth(watch, out.now) * patienceGrowth, patienceGrowthMax);`,
      replacement: `watch.growth = Math.min(1, patienceGrowth, patienceGrowthMax);`,
      why: 'The same mistake about a slow peer is made again and again.',
    },
    {
      name: 'round-trips-do-not-count',
      file: 'src/core/ring/failure-detector.ts',
      source: `Math.max(patienceMs, roundTripMs) * growth`,
      replacement: `Math.max(patienceMs, 0 * roundTripMs) * growth`,
      why: 'A peer whose answers take seconds is suspected between any two of them.',
    },
    {
      name: 'throttled-tab-judges-whom-it-never-asked',
      file: 'src/core/ring/failure-detector.ts',
      source: `if (isLate && !wasAsked) {`,
      replacement: `if (isLate && peer === null) {`,
      why: 'Two hidden tabs, whose timers fire once a minute, suspect each other once a minute.',
    },
    {
      name: 'sleeper-judges-at-once',
      file: 'src/core/ring/failure-detector.ts',
      source: `      watch.lastHeardMs = out.now - this.#pingMs(watch); // It is to be pinged at once.\n`,
      replacement: ``,
      why: 'A tab that was frozen takes its own sleep for the silence of all others.',
    },
    {
      name: 'evidence-is-forgotten',
      file: 'src/core/ring/failure-detector.ts',
      source: `watch.evidence = Math.max(watch.evidence, EVIDENCE_WEIGHTS[evidence]);`,
      replacement: `watch.evidence = Math.min(watch.evidence, EVIDENCE_WEIGHTS[evidence]);`,
      why: 'A closed channel and a released lock say nothing.',
    },
    {
      name: 'held-peer-owes-no-answer',
      file: 'src/core/ring/failure-detector.ts',
      source: `    watch.askedMs = out.now;\n    this.#endRest(out);`,
      replacement: ``,
      why: 'A tab of this browser that hangs is not noticed by those who wait for it.',
    },
  ],
};
