import { mutantsOf, type Area } from './mutant.ts';

/** When a peer that waits for a majority pauses its requests, and when it resumes them. */
export const backoffArea: Area = {
  name: 'backoff',
  tests: ['test/core/replication/backoff.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/replication/backoff.ts': {
      'blocked-slot-is-never-paused': {
        source: `if (out.now - sinceMs < GRACE_MS) continue;`,
        replacement: `if (out.now >= sinceMs) continue;`,
        why: 'A waiting page sends ten times as much as a working one.',
      },
      'blocked-slot-is-paused-at-once': {
        source: `const GRACE_MS = 5_000;`,
        replacement: `const GRACE_MS = 0;`,
        why: 'A failure of a few seconds is no longer retried at full speed.',
      },
      'return-of-an-owner-is-not-passed-on': {
        source: `router.send(position, { type: 'lineage.resume', notice: id }, peer);`,
        replacement: `void [router, position, peer];`,
        why: 'Peers without a link to the owner wait for their next roll call.',
      },
    },
    'src/core/replication/views/view-finder.ts': {
      'skipped-look-up-finds-no-view': {
        source: `const first = Math.floor(out.random() * placement.degree);`,
        replacement: `if (this.#parts.backoff.isPaused(slot)) return onFound(null);
    const first = Math.floor(out.random() * placement.degree);`,
        why: 'A fence concludes that no newer view exists, although it has asked no peer.',
      },
    },
  }),
};
