import { mutantsOf, type Area } from './mutant.ts';

/** Links, and the runs of peers that they lead to. */
export const linksArea: Area = {
  name: 'links',
  tests: [
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/ring/link-table.test.ts',
    'test/core/ring/join-table.sim.test.ts',
    'test/simulation/storms.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/ring/link-table.ts': {
      'stale-incarnation-accepted': {
        source: `if (known && known.incarnation > link.incarnation) {`,
        replacement: `if (known && known.incarnation < 0) {`,
        why: 'A link to a run that is over takes the place of one that works.',
      },
      'goodbye-ignored': {
        source: `    if (message.type === 'link.goodbye') {\n`,
        replacement: `    if (message.type === 'link.goodbye') return;\n    if (message.type === 'link.goodbye') {\n`,
        why: 'Who says that it goes is missed only when its silence is noticed.',
      },
      'glare-has-no-winner': {
        source: `return isOnItsWay && this.#self().peer < other.peer;`,
        replacement: `return isOnItsWay;`,
        why: 'Two peers that dial each other at once both wait for the other’s answer.',
      },
      'both-offers-dropped': {
        source: `const haveBothYielded = current?.dropped === signal.session;`,
        replacement: `const haveBothYielded = false;`,
        why: 'Each side answers an offer that the other has dropped, and nobody offers again for 15 s.',
      },
      'late-link-begun-anew': {
        source: `      if (canServeRun(current, whereabouts.incarnation)) {\n        this.#renewRequest(peer, current, whereabouts, out);\n        return;\n      }\n`,
        replacement: `      if (this.isDialing(peer)) return;\n`,
        why: 'Between pages so busy that a link takes seconds, none is ever made.',
      },
      'answer-said-once': {
        source: `if (!isForNextRun && out.now - negotiation.sentMs < pauseMs) return;`,
        replacement: `if (!negotiation.isInitiator || out.now - negotiation.sentMs < pauseMs) return;`,
        why: 'An answer that got lost keeps a link that is wanted from being made for a quarter of a minute.',
      },
      'both-offer-anew': {
        source: `if (haveBothYielded && this.#self().peer < peer) {`,
        replacement: `if (haveBothYielded) {`,
        why: 'Where signals take a second, both sides dial at the same moment, again and again.',
      },
      'late-copy-begins-anew': {
        source: `if (this.#open.get(peer)?.session === offer.session) {`,
        replacement: `if (false) {`,
        why: 'An offer that was said twice leaves a second connection behind, which nobody answers.',
      },
      'offer-said-once-in-a-while': {
        source: `Math.max(againMs, this.#recentAnswerMs)`,
        replacement: `Math.max(answerMs, this.#recentAnswerMs)`,
        why: 'A signal that got lost with whoever passed it on costs seconds, though it is asked for again.',
      },
      'dials-a-former-run': {
        source: `if (!negotiation || !isWithFormerRun(negotiation, incarnation)) return;`,
        replacement: `if (!negotiation || incarnation > 0) return;`,
        why: 'A peer that comes back is kept waiting by what was agreed on with its former run.',
      },
    },
    'src/core/ring/ring.ts': {
      'former-run-stays': {
        source: `if (known && known.incarnation < incarnation) this.#onGone(known, 'over', out);`,
        replacement: `if (known && known.incarnation < 0) this.#onGone(known, 'over', out);`,
        why: 'The pointers to a run that is over stay, though its next run is there.',
      },
    },
  }),
};
