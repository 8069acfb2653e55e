import { mutantsOf, type Area } from './mutant.ts';

/** Hands the members of a group to their new keeper when two rings merge. */
export const groupKeepersArea: Area = {
  name: 'group-keepers',
  tests: ['test/core/messaging/groups.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/messaging/group-keeper.ts': {
      'members-stop-at-the-predecessor': {
        source: `if (from !== undefined) this.#handOver(group, refs, from, out);`,
        replacement: ``,
        why: 'A keeper further back publishes only to the members of its own side.',
      },
      'members-wait-for-no-link': {
        source: `if (kept) kept.unsentFrom ??= from;`,
        replacement: ``,
        why: 'A new keeper to which there is no link yet never gets the members.',
      },
      'members-are-not-recalled': {
        source: `this.#recall.doubt(completeMs);`,
        replacement: ``,
        why: 'After all keepers have gone, publications miss members and name none.',
      },
    },
  }),
};

/** Keeps the outcome of a write known when its tab has just woken up. */
export const wakingArea: Area = {
  name: 'waking',
  tests: ['test/api/waking.test.ts'],
  mutants: mutantsOf({
    'src/core/peer/peer.ts': {
      'writes-at-once-after-sleep': {
        source: `if (gapMs > SLEPT_MS) this.calls.onWoken();`,
        replacement: ``,
        why: 'The restart that follows a sleep leaves the outcome of the write unknown.',
      },
    },
    'src/api/calls/calls.ts': {
      'held-put-is-overtaken': {
        source: `if (this.#firstInLine.size > 0 && !this.#firstInLine.has(op)) {`,
        replacement: `if (false) {`,
        why: 'An older value replaces a newer one after a restart.',
      },
    },
  }),
};

/** Shares an uplink among pipes. */
export const pipesArea: Area = {
  name: 'pipes',
  tests: ['test/api/pipes/send-window.test.ts', 'test/api/pipes/rates.sim.test.ts'],
  mutants: mutantsOf({
    'src/api/pipes/send-window.ts': {
      'drain-ends-early': {
        source: `return nowMs < this.#drainEndMs ? bytesMin`,
        replacement: `return nowMs < this.#drainEndMs && this.#waitMs > targetMs / 4 ? bytesMin`,
        why: 'One pipe fills the queue before the others have measured, and keeps most of the uplink.',
      },
      'remainder-is-the-least-delay': {
        source: `if (!mark.isRemainder) {`,
        replacement: `{`,
        why: 'A pipe that has measured a short frame gets less of the uplink than the others.',
      },
    },
  }),
};
