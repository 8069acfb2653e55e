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
        source: `if (isUnderWay && this.#self().peer < peer) {`,
        replacement: `if (isUnderWay) {`,
        why: 'Two peers that dial each other at once both wait for the other’s answer.',
      },
      'both-offers-dropped': {
        source: `if (state?.dropped !== signal.session || this.#self().peer > peer) {`,
        replacement: `if (signal) {`,
        why: 'Each side answers an offer that the other has dropped, and nobody offers again for 15 s.',
      },
      'late-link-begun-anew': {
        source: `if (isGood) return this.#waitOn(peer, state, whereabouts, out);`,
        replacement: `if (this.isDialing(peer)) return;`,
        why: 'Between pages so busy that a link takes seconds, none is ever made.',
      },
      'answer-said-once': {
        source: `if (isHeard || (!isNextRun && out.now - state.saidMs < pauseMs)) return;`,
        replacement: `if (isHeard || !state.isInitiator || out.now - state.saidMs < pauseMs) return;`,
        why: 'An answer that got lost keeps a link that is wanted from being made for a quarter of a minute.',
      },
      'both-offer-anew': {
        source: ` || this.#self().peer > peer) {`,
        replacement: `) {`,
        why: 'Where signals take a second, both sides dial at the same moment, again and again.',
      },
      'late-copy-begins-anew': {
        source: `if (this.#open.get(peer)?.session === signal.session) return out.count('link.signalLate');`,
        replacement: ``,
        why: 'An offer that was said twice leaves a second connection behind, which nobody answers.',
      },
      'offer-said-once-in-a-while': {
        source: `Math.max(againMs, this.#answerMs)`,
        replacement: `Math.max(answerMs, this.#answerMs)`,
        why: 'A signal that got lost with whoever passed it on costs seconds, though it is asked for again.',
      },
      'dials-a-former-run': {
        source: `    if (!state || !isOfFormerRun(state, incarnation)) return;\n`,
        replacement: `    if (!state || incarnation > 0) return;\n`,
        why: 'A peer that comes back is kept waiting by what was agreed on with its former run.',
      },
    },
    'src/core/ring/ring.ts': {
      'former-run-stays': {
        source: `if (known && known.incarnation < incarnation) this.#onGone(known, true, out);`,
        replacement: `if (known && known.incarnation < 0) this.#onGone(known, true, out);`,
        why: 'The pointers to a run that is over stay, though its next run is there.',
      },
    },
  }),
};
