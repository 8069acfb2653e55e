import { mutantsOf, type Area } from './mutant.ts';

/** The failure detector. (src/core/ring/failure-detector.ts; Chandra and Toueg 1996.) */
export const detectorArea: Area = {
  name: 'detector',
  tests: [
    'test/core/ring/failure-detector.sim.test.ts',
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/ring/join-table.sim.test.ts',
    'test/simulation/storms.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/ring/failure-detector.ts': {
      'suspicion-never-taken-back': {
        source: `    if (!watch.isSuspected) return;\n    watch.isSuspected = false;`,
        replacement: `    if (watch.isSuspected || !watch.isSuspected) return;\n    watch.isSuspected = false;`,
        why: 'Not even eventually accurate.',
      },
      'silence-never-suspected': {
        source: `if (silenceMs <= allowedMs * (1 - watch.evidence)) return;`,
        replacement: `return;`,
        why: 'Not complete: a crash without a witness is never noticed.',
      },
      'patience-does-not-grow': {
        source: `watch.growth = Math.min(fadedGrowth(watch, out.now) * patienceGrowth, patienceGrowthMax);`,
        replacement: `watch.growth = Math.min(1, patienceGrowth, patienceGrowthMax);`,
        why: 'The same mistake about a slow peer is made again and again.',
      },
      'round-trips-do-not-count': {
        source: `Math.max(patienceMs, roundTripMs) * growth`,
        replacement: `Math.max(patienceMs, 0 * roundTripMs) * growth`,
        why: 'A peer whose answers take seconds is suspected between any two of them.',
      },
      'throttled-tab-judges-whom-it-never-asked': {
        source: `if (isLate && !wasPinged) {`,
        replacement: `if (isLate && peer === null) {`,
        why: 'Two hidden tabs, whose timers fire once a minute, suspect each other once a minute.',
      },
      'sleeper-judges-at-once': {
        source: `      watch.lastHeardMs = out.now - this.#pingPeriodMs(watch);\n`,
        replacement: ``,
        why: 'A tab that was frozen takes its own sleep for the silence of all others.',
      },
      'evidence-is-forgotten': {
        source: `watch.evidence = Math.max(watch.evidence, EVIDENCE_WEIGHTS[evidence]);`,
        replacement: `watch.evidence = Math.min(watch.evidence, EVIDENCE_WEIGHTS[evidence]);`,
        why: 'A closed channel and a released lock say nothing.',
      },
      'held-peer-owes-no-answer': {
        source: `    watch.askedMs = out.now;\n    this.#tickSoon(out);`,
        replacement: ``,
        why: 'A tab of this browser that hangs is not noticed by those who wait for it.',
      },
    },
  }),
};
