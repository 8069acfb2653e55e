import { mutantsOf, type Area } from './mutant.ts';

const participants = mutantsOf({
  'src/core/transaction/as-read.ts': {
    'validates-the-new-version': {
      source: `return counter <= base && !(wasAbsent === true && isThere);`,
      replacement: `return counter <= base + 1 && !(wasAbsent === true && isThere);`,
      why: 'Two that have read the same both write: the first is lost.',
    },
    'takes-a-floor-for-a-version': {
      source: `return counter <= base && !(wasAbsent === true && isThere);`,
      replacement: `return counter <= base;`,
      why: 'Who has read that there is nothing overwrites what has come since.',
    },
  },
  'src/core/transaction/participant.ts': {
    'votes-in-an-epoch-that-is-over': {
      source: `if (!cells || !isSameEpoch(cells.slot.view, view) || cells.slot.view.isClosed) return [];`,
      replacement: `if (!cells || cells.slot.view.isClosed) return [];`,
      why: 'A majority is made of cells of two groups that need not meet.',
    },
    'agrees-without-a-lock': {
      source: `    locks.lock(part, number);
`,
      replacement: ``,
      why: 'The next one is agreed to as well.',
    },
    'waits-for-those-before-it': {
      source: `comparePriorities(prepare, rival) > 0`,
      replacement: `comparePriorities(prepare, rival) !== 0`,
      why: 'Two wait for each other.',
    },
    'withdraws-for-others': {
      source: `if (voters.length === 0 || !areAllActive) return;`,
      replacement: `if (voters.length === 0) return;`,
      why: 'New cells were made of those that had agreed: a majority may agree yet.',
    },
  },
  'src/core/transaction/value-applier.ts': {
    'acknowledges-without-the-value': {
      source: `    this.#fetch(item, out);
    return false;`,
      replacement: `    return true;`,
      why: 'Everything is forgotten, and one replica has never got it.',
    },
  },
  'src/core/transaction/transaction-records.ts': {
    'damaged-vote-cast-again': {
      source: `areVotesLost: damagedParts.length > 0 || isAnyUnknown,`,
      replacement: `areVotesLost: isAnyUnknown,`,
      why: 'A cell votes for two transactions that have read the same.',
    },
  },
});

/** What belongs to the data of a slot, and goes with it. */
const locks = mutantsOf({
  'src/core/replication/locks/lock-table.ts': {
    'read-locks-let-writers-in': {
      source: `if (!isRead || isWrite(part, number)) rivals.add(part);`,
      replacement: `if (isWrite(part, number)) rivals.add(part);`,
      why: 'Two that each read what the other writes both commit: write skew.',
    },
    'new-owner-not-told-of-commits': {
      source: `of this.#decidedBySlot.get(slot) ?? []) {`,
      replacement: `of this.#decidedBySlot.get(-1 - slot) ?? []) {`,
      why: 'Whoever leads hears of no end, and of votes that are forgotten: it aborts what was committed.',
    },
    'promises-stay-behind': {
      source: `        ...(isHome && promised && { promised }),
`,
      replacement: ``,
      why: 'A new owner accepts what a majority has promised to refuse.',
    },
    'accepted-ends-stay-behind': {
      source: `        ...(isHome && accepted && { accepted }),
`,
      replacement: ``,
      why: 'Whoever leads after two changes of the view decides anew.',
    },
  },
  'src/core/replication/content/content-server.ts': {
    'reads-do-not-wait-for-locks': {
      source: `if (locks.isWriteLocked(read.key)) {`,
      replacement: `if (locks.waitingCount < 0) {`,
      why: 'What was committed is not seen by who reads next.',
    },
  },
  'src/core/replication/content/copy-server.ts': {
    'old-owner-keeps-locks-to-itself': {
      source: `.pendingIn(slot)`,
      replacement: `.pendingIn(-1 - slot)`,
      why: 'A vote is forgotten with its owner, and another one given.',
    },
    'large-locks-never-told': {
      source: `if (index > 0) continue;`,
      replacement: `continue;`,
      why: 'Large values that are locked for long keep a slot from its new owner.',
    },
  },
  'src/core/replication/content/learner.ts': {
    'new-owner-without-locks': {
      source: `const written = pending.flatMap(of => locks.adopt(slot, of, out.now));`,
      replacement: `const written = pending.flatMap(() => []);`,
      why: 'A vote is forgotten with its owner, and another one given.',
    },
    'new-cells-have-refused-everything': {
      source: `      inheritVotes(locks, placement, { slot: known, own, told });
`,
      replacement: ``,
      why: 'What all have agreed to is aborted by whoever leads when two of them are replaced.',
    },
  },
  'src/core/replication/locks/cast-votes.ts': {
    'new-cells-have-agreed-where-one-has': {
      source: `    if (counter === null) return null;
`,
      replacement: `    if (counter === null) continue;
`,
      why: 'What most have refused is committed by whoever leads later.',
    },
  },
  'src/core/transaction/transactions.ts': {
    'settled-transactions-stay-behind': {
      source: `    for (const of of runs) this.#noteSettled(of);
`,
      replacement: ``,
      why: 'A new owner locks, or refuses, what is long over.',
    },
  },
});

/** How transactions end. */
const managers = mutantsOf({
  'src/core/transaction/tally.ts': {
    'commits-what-most-have-agreed-to': {
      source: `if (yesCount === degree) return { counter };`,
      replacement: `if (yesCount >= majority) return { counter };`,
      why: 'Whoever leads hears of the refusal, and aborts it.',
    },
    'aborts-what-half-have-refused': {
      source: `return cast - yesCount >= majority ? { counter: null } : null;`,
      replacement: `return 2 * (cast - yesCount) >= degree ? { counter: null } : null;`,
      why: 'New cells are made of the others, and whoever leads commits it.',
    },
    'blind-write-after-the-highest': {
      source: `for (const entry of counts) if (entry[1] > most[1]) most = entry;`,
      replacement: `for (const [counter, n] of counts) most = [Math.max(most[0], counter), most[1] + n];`,
      why: 'Replicas that do not agree on what there is get one version twice.',
    },
  },
  'src/core/replication/locks/cast-votes.ts': {
    'agrees-on-different-versions': {
      source: `    if (agreed !== null && own !== agreed) return null;
`,
      replacement: ``,
      why: 'Replicas that do not agree on what there is get one version twice.',
    },
  },
  'src/core/transaction/manager.ts': {
    'abort-without-leading': {
      source: `    if (!this.#leader.isFree(id, out.now)) return;
    log.add('lead', null, out.now);`,
      replacement: `    const items = plan.items.map(({ key }) => ({ key, version: null }));
    if (id.counter > 0) return this.#finish(running, { isCommitted: false, items }, out);
    log.add('lead', null, out.now);`,
      why: 'The manager calls aborted what others find committed.',
    },
  },
  'src/core/transaction/leader.ts': {
    'leader-ignores-what-was-accepted': {
      source: `this.propose(this.#accepted?.outcome ?? outcomeHeard(id, plan, votes));`,
      replacement: `this.propose(outcomeHeard(id, plan, votes));`,
      why: 'What the caller was told to be committed is aborted.',
    },
    'leader-heeds-the-lowest-ballot': {
      source: `compareBallots(accepted.ballot, this.#accepted.ballot) > 0);`,
      replacement: `compareBallots(accepted.ballot, this.#accepted.ballot) < 0);`,
      why: 'A leader undoes what the one before has decided.',
    },
  },
  'src/core/transaction/owner-round.ts': {
    'counts-cells-of-two-epochs': {
      source: `        const ofEpoch = ofItem.get(epoch) ?? new Map<number, number | null>();
        ofItem.set(epoch, ofEpoch);`,
      replacement: `        const ofEpoch = ofItem.get(0) ?? new Map<number, number | null>();
        ofItem.set(0, ofEpoch);`,
      why: 'One of them is made of the other: together they are no majority of anything.',
    },
  },
  'src/core/transaction/acceptor.ts': {
    'lower-ballot-promised': {
      source: `if (isHome && before && compareBallots(ballot, before.promised) < 0) {`,
      replacement: `if (isHome && before && before.votes.size < 0) {`,
      why: 'Two leaders hear of nothing that the other wants, and decide differently.',
    },
    'lower-ballot-accepted': {
      source: `if (compareBallots(end.ballot, part.promised) < 0) {`,
      replacement: `if (part.votes.size < 0) {`,
      why: 'Two leaders decide differently.',
    },
  },
  'src/core/transaction/active-cells.ts': {
    'answers-while-its-view-is-changed': {
      source: `if (!isOfLineage(slot, view) || slot.accepted) return null;`,
      replacement: `if (!isOfLineage(slot, view)) return null;`,
      why: 'The owners to come have asked already, and never hear of what it votes, promises or accepts.',
    },
  },
  'src/core/transaction/ledger.ts': {
    'forgets-without-a-floor': {
      source: `return run !== undefined && (counter < run.floor || run.settled.has(counter));`,
      replacement: `return run !== undefined && run.settled.has(-counter);`,
      why: 'A prepare that comes late locks for ever, or is decided anew.',
    },
  },
  'src/core/transaction/settler.ts': {
    'settled-in-different-epochs': {
      source: `return first >= view.epoch && epochs.every(epoch => epoch === first);`,
      replacement: `return first >= 0;`,
      why: 'An owner to come still learns the lock from one that has not heard.',
    },
  },
  'src/core/transaction/client.ts': {
    'snapshot-not-compared': {
      source: `found?.isAbsent === wasAbsent && found.base === base;`,
      replacement: `found !== undefined;`,
      why: 'What was read at different times is taken for one moment.',
    },
  },
});

export const transactionsArea: Area = {
  name: 'transactions',
  tests: [
    'test/core/transaction/tally.test.ts',
    'test/core/transaction/ledger.test.ts',
    'test/core/replication/locks/lock-table.test.ts',
    'test/core/replication/locks/inherited-votes.test.ts',
    'test/core/transaction/acceptor.test.ts',
    'test/core/transaction/participant.test.ts',
    'test/core/transaction/leader.test.ts',
    'test/core/transaction/manager.test.ts',
    'test/core/transaction/settler.test.ts',
    'test/core/transaction/orphans.test.ts',
    'test/core/transaction/client.test.ts',
    'test/core/transaction/handover.test.ts',
    'test/core/transaction/new-owners.test.ts',
    'test/core/transaction/commit.sim.test.ts',
    'test/simulation/transaction-storms.sim.test.ts',
  ],
  mutants: [...participants, ...locks, ...managers],
};

/** Seen to do harm in few of all orders only: whoever tries them must find it. */
export const commitOrdersArea: Area = {
  name: 'commit-orders',
  tests: ['test/simulation/commit-orders.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/transaction/acceptor.ts': {
      'refusal-forgotten': {
        source: `      for (const vote of allVotes(missed)) castVote(kept.votes, vote);
`,
        replacement: ``,
        why: 'An owner that a leader has heard refuse agrees later: the manager commits what was aborted.',
      },
    },
    'src/core/transaction/transactions.ts': {
      'answer-from-memory': {
        source: `    this.#flush();
    const { trail, request } = from;`,
        replacement: `    const { trail, request } = from;`,
        why: 'After a crash it accepts what it has promised a leader to refuse.',
      },
    },
    'src/core/transaction/transaction-message.ts': {
      'vote-before-it-is-durable': {
        source: `return isAnswer || type === 'transaction.vote' ? 'durable' : 'none';`,
        replacement: `return isAnswer ? 'durable' : 'none';`,
        why: 'A crash takes the lock, and the vote is counted.',
      },
    },
  }),
};
