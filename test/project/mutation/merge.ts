import { mutantsOf, type Area } from './mutant.ts';

/** How two rings become one. (src/core/ring/merger.ts and merge-walker.ts; Shafaat, Ghodsi and Haridi 2007.) */
export const mergeArea: Area = {
  name: 'merge',
  tests: [
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/scenario/merge.sim.test.ts',
    'test/simulation/storms.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/ring/merge-walker.ts': {
      'trymerge-by-hearsay': {
        source: `    for (const target of [csucc, cpred]) {\n`,
        replacement: `    const own = this.#parts.state;
    if (inOpenOpen(csucc.position, own.self.position, own.succ.position)) {
      own.succ = csucc;
      own.successors = own.trimSuccessors([csucc, ...own.successors]);
    }
    for (const target of [csucc, cpred]) {\n`,
        why: 'The algorithm as published sets succ to what it hears: that peer may be gone, and has never heard of this one.',
      },
      'merge-lookup-reaches-its-target': {
        source: `const next = way.nextHop(target.position, [target.peer]);`,
        replacement: `const next = way.nextHop(target.position, []);`,
        why: 'The interval is to be open at the target: walks that may step on it end there at once.',
      },
    },
    'src/core/ring/merger.ts': {
      'found-and-not-walked-to': {
        source: `    if (isSameRun && this.#config.isAutomatic) this.#walker.meet(lost.ref, out);\n`,
        replacement: ``,
        why: 'A peer that was lost and answers again is known to be there, and nobody asks on which ring.',
      },
      'hello-not-answered': {
        source: `      if (!this.#config.isAutomatic) {\n        out.count('ring.mergeUnwanted');\n`,
        replacement: `      if (state.succ.peer !== '') {\n`,
        why: 'A first contact with a member of another ring leads to nothing.',
      },
      'walk-stays-on-its-side': {
        source: `        return this.#walker.onTryMerge(from, message, out);`,
        replacement: `        return;`,
        why: 'Hand over hand no more: one pointer is mended, and the walk does not go on from there.',
      },
    },
    'src/core/ring/ring.ts': {
      'lost-peers-are-forgotten': {
        source: `    else this.merger.onLost(lost, out);\n`,
        replacement: ``,
        why: 'With an empty passive list nobody knows whom to look for when a cut is over.',
      },
      'found-is-found-for-good': {
        source: `    else this.merger.onLinkLost(peer, incarnation, out);\n`,
        replacement: ``,
        why: 'A link that opens and ends at once takes a lost peer off the passive list.',
      },
    },
  }),
};
