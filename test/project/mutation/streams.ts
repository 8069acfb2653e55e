import { mutantsOf, type Area } from './mutant.ts';

/** The relay tree of streams. */
export const streamsArea: Area = {
  name: 'streams',
  tests: [
    'test/services/streams/tree/search.test.ts',
    'test/services/streams/tree/relay.test.ts',
    'test/services/streams/tree/slow-line.test.ts',
    'test/services/streams/tree/upload.sim.test.ts',
    'test/services/streams/tree/faults.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/streams/tree/upstream.ts': {
      'no-spare-parent': {
        source: `else if (this.#parent) this.#spare.tick(nowMs);`,
        replacement: ``,
        why: 'An orphan must first find and dial a new parent, and its whole subtree freezes meanwhile.',
      },
    },
    'src/services/streams/tree/position.ts': {
      'no-path-check': {
        source: `return path.includes(address);`,
        replacement: `return path.includes(address) && false;`,
        why: 'A viewer attaches to its own descendant, and the cycle is cut off from the source.',
      },
    },
    'src/services/streams/tree/level-loop.ts': {
      'no-wait-before-step-up': {
        source: `if (this.level > 0 && this.#hasWaited(nowMs)) this.#stepUp(nowMs);`,
        replacement: `if (this.level > 0) this.#stepUp(nowMs);`,
        why: 'The level of a slow viewer rises whenever its queue is empty, and never comes to rest.',
      },
    },
    'src/services/streams/tree/edge.ts': {
      'whole-key-frames-on-slow-line': {
        source: `if (isTaken && this.level === KEY_FRAMES) this.#trickle.add(packet, nowMs);`,
        replacement: `if (isTaken && this.level > KEY_FRAMES) this.#trickle.add(packet, nowMs);`,
        why: 'Each key frame fills a slow line for a second, and the sound waits behind it.',
      },
    },
    'src/services/streams/tree/upload-window.ts': {
      'no-upload-limit': {
        source: `return (this.#bytes + bytes) * 8 <= this.#kbpsAt(nowMs) * WINDOW_MS;`,
        replacement: `return bytes > 0;`,
        why: 'The catch-up of new children takes a tab over its upload budget.',
      },
      'no-reserve-for-base-layer': {
        source: `if (sum + reserve > bytesPerMs * WINDOW_MS) return false;`,
        replacement: `if (sum > bytesPerMs * WINDOW_MS) return false;`,
        why: 'Upper layers use up the budget after a burst, and base frames and sound must wait.',
      },
    },
  }),
};
