import { mutantsOf, type Area } from './mutant.ts';

/** Recursive routing, and stepping back along branches. (src/core/routing/router.ts and path-search.ts) */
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
    'src/core/routing/path-search.ts': {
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
      'routes-through-the-suspected': {
        source: `return links.isOpen(peer) && !detector.isSuspected(peer);`,
        replacement: `return links.isOpen(peer);`,
        why: 'Messages go to peers that are gone, again and again, until their links are given up.',
      },
    },
    'src/core/routing/router.ts': {
      'to-and-fro-between-the-dead': {
        source: `[next.peer] : [...avoid, next.peer]`,
        replacement: `[next.peer] : [next.peer]`,
        why: 'When two first hops have crashed, a third is never tried.',
      },
      'router-answers-for-its-successor': {
        source: `ring.isResponsible(key)`,
        replacement: `ring.standing === 'member' && (ring.pred.position < ring.succ.position\n      ? ring.pred.position < key && key <= ring.succ.position\n      : ring.pred.position < key || key <= ring.succ.position)`,
        why: 'A claim by hearsay: the successor’s range may have begun to be another’s.',
      },
      'joiner-routes-before-it-has-a-place': {
        source: `this.#defer(message, out);`,
        replacement: `this.#fail(message, 'route.noWay', out);`,
        why: 'Cases C3 and C17: what is meant for a joiner is turned away as nobody’s.',
      },
      'no-second-try': {
        source: `        this.#sendRequest(number, request, out);\n`,
        replacement: `        request.dueMs = request.deadlineMs;\n`,
        why: 'One dead relay costs the call.',
      },
    },
  }),
};
