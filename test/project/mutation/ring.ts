import { mutantsOf, type Area } from './mutant.ts';

/** Joins, predecessors, successors and leaves. (src/core/ring without merger and detector.) */
export const ringArea: Area = {
  name: 'ring',
  tests: [
    'test/core/ring/join-table.sim.test.ts',
    'test/core/ring/upkeep.sim.test.ts',
    'test/core/ring/link-table.test.ts',
    'test/core/ring/ring-state.test.ts',
    'test/core/ring/successors.sim.test.ts',
    'test/simulation/storms.sim.test.ts',
    'test/core/ring/lost-place.sim.test.ts',
    'test/core/ring/missing-links.test.ts',
    'test/core/scenario/connectivity.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/ring/joiner.ts': {
      'wants-its-home-for-ever': {
        source: `    this.#unansweredCount += 1;\n`,
        replacement: ``,
        why: 'A peer that comes back to a range whose owner it can never connect to has no place for good.',
      },
      'joiner-believes-any-answer': {
        source: `return this.#parts.state.standing === 'joining' && this.#nonces.has(message.nonce) && isOurs;`,
        replacement: `return this.#parts.state.standing === 'joining' && isOurs;`,
        why: 'An answer to a former run gives a place that has long been another’s.',
      },
    },
    'src/core/ring/predecessors.ts': {
      'believes-who-lost-its-way': {
        source: `      this.doubt('unreachable', out);\n      this.#askItself(out);`,
        replacement: `      this.doubt('silent', out);`,
        why: 'A predecessor that two peers cannot reach has its range taken, though others reach it.',
      },
      'takes-a-leaver-back': {
        source: `pred.peer === state.succ.peer || state.isLastLeaver(pred);`,
        replacement: `pred.peer === state.succ.peer;`,
        why: 'Who has handed its range over is predecessor again, and then its range is nobody’s.',
      },
      'nobody-knows-who-is-next': {
        source: `this.#expected() ?? state.nearestFollower(state.self, state.pred.peer);`,
        replacement: `this.#expected();`,
        why: 'A predecessor that was lost before it told of others leaves a gap until somebody happens to speak.',
      },
      'lost-range-is-taken-at-once': {
        source: `    if (next) this.#adopt(next, out);\n  }`,
        replacement: `    if (next) this.#adopt(next, out);\n    else this.#takeNearest(out);\n  }`,
        why: 'Beernet’s rule: whoever is known is taken, though somebody nearer may be there.',
      },
      'first-candidate-wins': {
        source: `const isNext = !expected || expected.peer === src.peer;`,
        replacement: `const isNext = true;`,
        why: 'A peer further back that speaks first gets a range that a live one claims.',
      },
      'pred-alive-ignored': {
        source: `if (!state.isPredSuspected || !isSamePeer(pred, state.pred)) {`,
        replacement: `if (!isSamePeer(pred, pred) || from !== '') {`,
        why: 'A predecessor that only this peer cannot reach stays suspected, and no joiner is taken in.',
      },
      'any-fix-is-adopted': {
        source: `} else if (inOpenOpen(src.position, state.pred.position, state.self.position)) {\n      this.#adopt(src, out);`,
        replacement: `} else {\n      this.#adopt(src, out);`,
        why: 'A branch behind a live predecessor takes its place, and the range grows over that one’s.',
      },
      'closer-is-never-told': {
        source: `const closer = state.closerThanSelf(src);`,
        replacement: `const closer = null;`,
        why: 'Branches never close, and the gap of case C9 stays.',
      },
    },
    'src/core/ring/merge-walker.ts': {
      'says-nothing-without-a-link': {
        source: `if (depth === 0 && connector.hasFailed(target.peer)) {`,
        replacement: `if (depth < 0) {`,
        why: 'Whoever lost its predecessor, and has no link to the one before that, never claims the range between.',
      },
    },
    'src/core/ring/stabilizer.ts': {
      'claims-all-after-being-alone': {
        source: `const isUncertain = claimsAll || this.#branchRounds % BRANCH_ROUNDS === 1;`,
        replacement: `const isUncertain = false;`,
        why: 'Who was alone claims the whole circle for minutes when the one before it has no link to it.',
      },
      'follower-never-forgotten': {
        source: `    state.unfollowSilent(out.now - this.#silenceMsMax);\n`,
        replacement: ``,
        why: 'Where the word that it follows another was lost, a branch stays for good.',
      },
      'stabilization-says-nothing': {
        source: `      sendFix(this.#parts, state.succ, null, out);\n`,
        replacement: ``,
        why: 'What was lost once is lost for ever.',
      },
    },
    'src/core/ring/ring.ts': {
      'isolated-though-all-are-accounted-for': {
        source: `if (!this.#mayHaveOthers) this.actAlone(out);`,
        replacement: ``,
        why: 'Others come back and ask the only peer that is left for a place, which takes nobody in.',
      },
      'alone-though-others-may-be': {
        source: `return [...this.#missed.values()].some(ref => !this.state.isOver(ref));`,
        replacement: `return this.#missed.size < 0;`,
        why: 'Whoever is cut off from all others claims the whole circle, as a second ring.',
      },
      'joiner-follows-at-ack': {
        source: `    state.follow(pred, out.now);\n`,
        replacement: ``,
        why: 'Case C13: between the two, a further joiner cuts the way back to p.',
      },
      'joiner-drops-what-comes-early': {
        source: `if (this.#deferred.length < DEFERRED_COUNT_MAX) {`,
        replacement: `if (this.#deferred.length < 0) {`,
        why: 'Case C4: whoever joined right behind it is not its successor, and has been told nothing.',
      },
      'joiner-takes-a-former-run-for-this-one': {
        source: `const isFormer = (this.#links.incarnation(from) ?? incarnation) > incarnation;`,
        replacement: `const isFormer = incarnation < 0;`,
        why: 'The goodbye of a peer that has come back since makes its joining neighbour leave it out for ever.',
      },
      'successor-out-of-reach-is-gone': {
        source: `if (isBehindUsable) return;`,
        replacement: ``,
        why: 'A peer that all others reach leaves the list, for an answer that got lost long ago.',
      },
      'alone-with-a-part-of-the-ring': {
        source: `if (isReturned && state.isAlone && !state.hasFollowers) this.#onNobodyLeft(out);`,
        replacement: ``,
        why: "What a joiner that refuses its place leaves behind is nobody's.",
      },
      'pred-no-more-ignored': {
        source: `    this.#predecessors.forget(from);\n    state.unfollow(from);`,
        replacement: `    this.#predecessors.forget(from);`,
        why: 'Messages go back along branches that are not there.',
      },
      'leavers-wait-for-each-other': {
        source: `if (this.#leaver.isStuck) this.#leaver.stay(out);`,
        replacement: ``,
        why: 'All take over from each other, and nobody is the last.',
      },
      'followed-from-nowhere': {
        source: `    if (state.succ.peer === src.peer) {\n      sendFix(this.#parts, src, null, out);\n      return;\n    }\n`,
        replacement: ``,
        why: 'Whoever asks for its next predecessor hears nothing from it until the next stabilization.',
      },
    },
    'src/core/ring/acceptor.ts': {
      'acceptor-trusts-old-check': {
        source: `if (!this.#isReady || !isThere || !this.#parts.state.isResponsible(join.wish)) {`,
        replacement: `if (!isThere) {`,
        why: 'Much may have happened while the link to the joiner was made: the range may be less by now, or another’s.',
      },
      'acceptor-takes-in-the-dead': {
        source: `const isThere = isSameRun && isUsable(this.#parts, peer);`,
        replacement: `const isThere = isSameRun;`,
        why: 'A request that was long under way gives a range to a peer that is gone.',
      },
      'acceptor-skips-position-check': {
        source: `return inOpenOpen(place, pred.position, self.position) ? place : null;`,
        replacement: `return place;`,
        why: 'Two peers at one position: neither range is well-defined.',
      },
      'acceptor-keeps-its-claim': {
        source: `    state.pred = joined;\n    state.predConfirmedMs = out.now;`,
        replacement: `    state.predConfirmedMs = out.now;`,
        why: 'The answer leaves before the range has shrunk: two claim the joiner’s part until it speaks.',
      },
      'acceptor-forgets-old-predecessor': {
        source: `state.follow(joined, out.now); // The old predecessor stays`,
        replacement: `state.unfollow(from.peer);\n    state.follow(joined, out.now); // The old predecessor stays`,
        why: 'Where p cannot reach the joiner nobody leads back to p: what is sent to its range from behind is lost.',
      },
      'acceptor-keeps-refused-place': {
        source: `if (last?.to !== peer || state.newcomer !== peer || state.pred.peer !== peer) return false;`,
        replacement: `if (last !== null || last === null) return false;`,
        why: 'A joiner that took another place leaves a range that nobody claims.',
      },
      'lost-place-never-told-again': {
        source: `if (this.#parts.links.incarnation(peer) === pred.incarnation) out.send(peer, last.message);`,
        replacement: ``,
        why: 'A peer whose answer got lost asks itself for its place, until it gives that up.',
      },
    },
    'src/core/ring/successors.ts': {
      'any-new-succ-is-followed': {
        source: `    if (inOpenOpen(src.position, state.self.position, state.succ.position)) {\n      this.switchTo(src, successors, out);\n    } else if (src.peer === state.succ.peer) {`,
        replacement: `    if (src.peer !== state.succ.peer) {\n      this.switchTo(src, successors, out);\n    } else if (src.peer === state.succ.peer) {`,
        why: 'Case C5: the word of the farther joiner, come late, undoes that of the nearer one.',
      },
      'follows-a-joiner-without-a-place': {
        source: `last.peer === state.newcomer ? state.self : last`,
        replacement: `last`,
        why: 'A ring of two ends in a peer that is on none.',
      },
      'rumours-go-round': {
        source: `others.filter(ref => !inOpenOpen(ref.position, from, succ.position))`,
        replacement: `others.filter(() => from !== null)`,
        why: 'In a ring of a few, somebody who is gone stays in all lists of successors.',
      },
    },
    'src/core/ring/ring-parts.ts': {
      'source-of-a-fix-unchecked': {
        source: `if (src.peer === from && src.incarnation === links.incarnation(from)) return true;`,
        replacement: `if (src.peer !== '') return true;`,
        why: 'What others say of a peer, or a former run of it, moves pointers.',
      },
    },
    'src/core/ring/ring-state.ts': {
      'leaver-still-claims': {
        source: `const isMember = this.standing === 'member';\n    return isMember && inOpenClosed`,
        replacement: `const isMember = this.isOnRing;\n    return isMember && inOpenClosed`,
        why: 'Who takes the range over has it before the answer is at the leaver.',
      },
      'claims-its-successors-range': {
        source: `return isMember && inOpenClosed(id, this.pred.position, this.self.position);`,
        replacement: `return isMember && inOpenClosed(id, this.pred.position, this.succ.position);`,
        why: 'Chord’s way to answer: the predecessor speaks for the owner.',
      },
    },
    'src/core/ring/leaver.ts': {
      'leaver-stays-while-it-asks': {
        source: `return standing === 'leaving' && !this.#isAsking && this`,
        replacement: `return standing === 'leaving' && this`,
        why: 'Its range may be another’s already, with the one before it told as its neighbour.',
      },
      'leaver-takes-any-refusal': {
        source: ` || message.number !== this.#number) {`,
        replacement: `) {`,
        why: 'Who has asked again since may have been taken over: two would claim its range.',
      },
    },
  }),
};
