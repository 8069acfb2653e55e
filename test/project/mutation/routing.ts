import { mutantsOf, type Area } from './mutant.ts';

/** Recursive routing, and stepping back along branches. (src/core/routing/router.ts) */
export const routingArea: Area = {
  name: 'routing',
  tests: [
    'test/core/ring/join-table.sim.test.ts',
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/routing/router.test.ts',
    'test/core/routing/next-hop.test.ts',
    'test/core/routing/finger-table.test.ts',
    'test/simulation/storms.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/peer/message-handlers.ts': {
      'answers-over-a-dead-link': {
        source: `  ring.onNewRun(origin, incarnation, [...trail].reverse(), out);`,
        replacement: ``,
        why: 'The next run of a killed tab hears no answer until its former one is missed.',
      },
    },
    'src/core/routing/router.ts': {
      'to-and-fro-between-the-dead': {
        source: `[next.peer] : [...avoid, next.peer]`,
        replacement: `[next.peer] : [next.peer]`,
        why: 'When two first hops have crashed, a third is never tried.',
      },
      'router-answers-for-its-successor': {
        source: `const isMine = message.only === ring.self.peer || ring.isResponsible(message.key);`,
        replacement: `const isMine =
      message.only === ring.self.peer ||
      (ring.standing === 'member' &&
        inOpenClosed(message.key, ring.pred.position, ring.succ.position));`,
        why: 'A claim by hearsay: the successor’s range may have begun to be another’s.',
      },
      'no-step-back': {
        source: `if (!nearest || distance(key, ref.position) < distance(key, nearest.position)) nearest = ref;`,
        replacement: `nearest = null;`,
        why: 'What has gone past its owner, as in every join and branch, is lost.',
      },
      'step-back-to-the-farthest': {
        source: `if (!nearest || distance(key, ref.position) < distance(key, nearest.position)) nearest = ref;`,
        replacement: `if (!nearest || distance(key, ref.position) > distance(key, nearest.position)) nearest = ref;`,
        why: 'The way back goes through everybody in between.',
      },
      'joiner-routes-before-it-has-a-place': {
        source: `if (ring.standing === 'joining') return this.#defer(message, out);`,
        replacement: `if (ring.standing === 'joining') return this.#fail(message, 'route.noWay', out);`,
        why: 'Cases C3 and C17: what is meant for a joiner is turned away as nobody’s.',
      },
      'routes-through-the-suspected': {
        source: `return this.#links.isOpen(peer) && !this.#detector.isSuspected(peer);`,
        replacement: `return this.#links.isOpen(peer);`,
        why: 'Messages go to peers that are gone, again and again, until their links are given up.',
      },
      'no-second-try': {
        source: `} else if (request.dueMs <= out.now) this.#try(number, request, out);\n`,
        replacement: `} else if (request.dueMs <= out.now) request.dueMs = request.deadlineMs;\n`,
        why: 'One dead relay costs the call.',
      },
    },
  }),
};
