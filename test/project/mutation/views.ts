import { mutantsOf, type Area } from './mutant.ts';

/** Who is a replica: promises, votes, and what a new owner must have first. */
const acceptors = mutantsOf({
  'src/core/replication/views/view-server.ts': {
    'promise-not-kept': {
      source: `        known.promised = ballot;
        slots.touch(slot);
        const { accepted } = known;`,
      replacement: `        known.promised = ballot;
        const { accepted } = known;`,
      why: 'After a crash the cell promises less: two proposals are chosen for one epoch.',
    },
    'acceptance-not-kept': {
      source: `        known.accepted = accepted;
        slots.touch(slot);`,
      replacement: `        known.accepted = accepted;`,
      why: 'After a crash nobody knows what may have been chosen, and the cell answers as before.',
    },
    'promises-lower-ballots': {
      source: `        if (!view.owners.includes(ballot.peer)) this.#parts.need(slot, out);
        if (compareBallots(ballot, known.promised) < 0 && known.promised) {`,
      replacement: `        if (!view.owners.includes(ballot.peer)) this.#parts.need(slot, out);
        if (compareBallots(ballot, ballot) < 0 && known.promised) {`,
      why: 'A promise that the next proposer takes back.',
    },
    'accepts-lower-ballots': {
      source: `        if (!known || replicas.length === 0) continue;
        if (compareBallots(ballot, known.promised) < 0 && known.promised) {`,
      replacement: `        if (!known || replicas.length === 0) continue;
        if (compareBallots(ballot, ballot) < 0 && known.promised) {`,
      why: 'What was promised to a later proposer does not hold.',
    },
    'vote-across-epochs': {
      source: `if (isSameEpoch(view, known.view)) {`,
      replacement: `if (known.view.epoch >= view.epoch) {`,
      why: 'A cell votes in an epoch that is over, for a group that it may not belong to any more.',
    },
    'newcomer-votes-before-its-data': {
      source: `        const replicas = known ? holdingReplicas(known) : [];
        if (!known || replicas.length === 0) continue; // Learning cells have no vote.`,
      replacement: `        const replicas = known ? [...known.cells.keys()] : [];
        if (!known || replicas.length === 0) continue; // Learning cells have no vote.`,
      why: 'A majority of newcomers gives the group away, and nobody has the data.',
    },
    'learning-cell-accepts-a-view': {
      source: `        const replicas = known ? holdingReplicas(known) : [];
        if (!known || replicas.length === 0) continue;
        if`,
      replacement: `        const replicas = known ? [...known.cells.keys()] : [];
        if (!known || replicas.length === 0) continue;
        if`,
      why: 'The second phase of the same.',
    },
  },
  'src/core/replication/views/slot-table.ts': {
    'sleeper-continues': {
      source: `if (held.includes(replica) && heldEpoch >= since) cells`,
      replacement: `if (held.includes(replica)) cells`,
      why: 'An owner that slept through its replacement and is named again lacks what came meanwhile.',
    },
    'newcomer-holds-at-once': {
      source: `else cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'learning');`,
      replacement: `else cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'holding');`,
      why: 'A cell that has nothing says "not found".',
    },
    'epoch-goes-back': {
      source: `if (known && !isNewer(view, known.view)) {`,
      replacement: `if (known && isSameEpoch(view, known.view)) {`,
      why: 'Whoever has slept tells the others what was.',
    },
    'damaged-promise-believed': {
      source: `cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'learning');`,
      replacement: `cells.set(replica, 'learning');`,
      why: 'A cell whose promises cannot be read any more votes once more in the same epoch.',
    },
    'damage-forgotten-with-the-next-view': {
      source: `const wasLost = this.#forgotten.has(slot) || known?.cells.get(replica) === 'lost';`,
      replacement: `const wasLost =
        (!known && this.#forgotten.has(slot)) || known?.cells.get(replica) === 'lost';`,
      why: 'The first view to be heard of may be older than the promise that is lost.',
    },
    'damage-forgotten-with-the-next-start': {
      source: `    this.#isForgottenDirty = this.#forgotten.size > 0;`,
      replacement: `    this.#isForgottenDirty = false;`,
      why: 'A record written in place of the damaged one hides that there was one.',
    },
    'damaged-item-believed-missing': {
      source: `if (state === 'holding') known.cells.set(replica, 'relearning');`,
      replacement: `if (state === 'holding') known.cells.set(replica, 'holding');`,
      why: 'A cell that has lost an item says that there is none.',
    },
  },
  'src/core/replication/views/view-changer.ts': {
    'damage-forgotten-with-anybodys-view': {
      source: `if (!inherited && slots.noteLast(attempt.slot, attempt.base)) {`,
      replacement: `if (slots.noteLast(attempt.slot, attempt.base)) {`,
      why: 'What was accepted may have been chosen before the damage, and promised in since.',
    },
  },
  'src/core/peer/records.ts': {
    'odd-record-is-no-damage': {
      source: `    else lost.push({ table, key });`,
      replacement: `    else void lost;`,
      why: 'A record that cannot be read counts as one that was never there.',
    },
  },
  'src/core/replication/restored-replicas.ts': {
    'damaged-item-not-relearned': {
      source: `  for (const key of records.damagedKeys) slots.relearn(items.placement.slotOf(key));\n`,
      replacement: ``,
      why: 'The same, where it is to be noticed.',
    },
  },
  'src/core/transaction/transactions.ts': {
    'relearning-not-kept': {
      source: `this.#parts.replicas.slots.flush(out);`,
      replacement: ``,
      why: 'Once the damaged record is replaced the next start knows nothing of it.',
    },
  },
  'src/core/replication/content/learner.ts': {
    'lesson-of-an-earlier-epoch-counts': {
      source: `    for (const [slot, lesson] of lessons) {`,
      replacement: `    for (const slot of lessons.keys()) {
      const lesson = this.#lessons.get(slot);
      if (lesson?.source !== source) continue;
      lessons = new Map([[slot, lesson]]);`,
      why: 'The source went on voting after it was copied.',
    },
    'relearns-from-the-epoch-before': {
      source: `const least = isRelearning ? lesson.epoch : lesson.epoch - 1;`,
      replacement: `const least = lesson.epoch - 1;`,
      why: 'What the cell itself confirmed in this epoch is at no cell of the one before.',
    },
  },
  'src/core/replication/content/copier.ts': {
    'last-answer-speaks-for-all': {
      source: `before ? inBoth(before, now) : now`,
      replacement: `now`,
      why: 'What a source learned while it was copied is counted, and was not all copied.',
    },
  },
  'src/core/replication/views/view.ts': {
    'two-runs-share-a-ballot': {
      source: `  if (a.peer !== b.peer) return a.peer < b.peer ? -1 : 1;
  return a.incarnation - b.incarnation;`,
      replacement: `  if (a.peer !== b.peer) return a.peer < b.peer ? -1 : 1;
  return 0;`,
      why: 'A proposer that has crashed proposes something else under the same ballot.',
    },
  },
});

const proposers = mutantsOf({
  'src/core/replication/views/view-changer.ts': {
    'ballot-reused': {
      source: `    this.#counter += 1;`,
      replacement: `    this.#counter = Math.max(1, this.#counter);`,
      why: 'Two attempts share their votes.',
    },
    'accepted-proposals-ignored': {
      source: `attempt.proposal = inherited ?? attempt.wanted;`,
      replacement: `attempt.proposal = attempt.wanted;`,
      why: 'What was chosen already is chosen otherwise.',
    },
    'lowest-accepted-proposal-taken': {
      source: `compareBallots(accepted.ballot, best.ballot) > 0)`,
      replacement: `compareBallots(accepted.ballot, best.ballot) < 0)`,
      why: 'Only the highest may have been chosen.',
    },
    'promises-of-a-minority': {
      source: `if (attempt.proposal || !this.#isEnough(attempt, attempt.promises)) continue;`,
      replacement: `if (attempt.proposal || attempt.promises.size < this.#parts.placement.majority - 1) continue;`,
      why: 'A proposer that has not met who accepted something else.',
    },
    'acceptances-of-a-minority': {
      source: `attempt.accepts.size >= this.#parts.placement.majority`,
      replacement: `attempt.accepts.size >= this.#parts.placement.majority - 1`,
      why: 'Either side of a partition takes the group over.',
    },
    'votes-counted-across-ballots': {
      source: `if (!attempt || compareBallots(attempt.ballot, ballot) !== 0) return null;`,
      replacement: `if (!attempt || attempt.slot !== slot) return null;`,
      why: 'A promise to an attempt that was given up counts for the next.',
    },
    'promise-for-anothers-cell': {
      source: `if (attempt.base.owners[replica] === owner) attempt.promises.set(replica, accepted);`,
      replacement: `attempt.promises.set(replica, accepted);`,
      why: 'Whoever thinks that it owns all cells votes for all.',
    },
    'acceptance-for-anothers-cell': {
      source: `if (attempt.base.owners[replica] === owner) attempt.accepts.add(replica);`,
      replacement: `attempt.accepts.add(replica);`,
      why: 'The second phase of the same.',
    },
  },
  'src/core/replication/drain.ts': {
    'leaver-leaves-proposals-behind': {
      source: `const isSure = this.#changer.isIdle && this.#changer.unsettledSlots().length === 0;`,
      replacement: `const isSure = this.#changer.isIdle;`,
      why: 'A view names an owner that has long gone, and one of a slot’s owners less can be missed.',
    },
  },
  'src/core/replication/views/steward.ts': {
    'change-left-to-a-dead-proposer': {
      source: `    if (late.size > 0) this.#changer.start(late, out, { halves });`,
      replacement: `    if (late.size > 65_536) this.#changer.start(late, out, { halves });`,
      why: 'Cells that froze for a proposer that is gone stay frozen.',
    },
  },
});

const learners = mutantsOf({
  'src/core/replication/content/learner.ts': {
    'one-source-too-few': {
      source: `lesson.have.size >= this.#parts.placement.recoveryQuorum`,
      replacement: `lesson.have.size >= this.#parts.placement.recoveryQuorum - 1`,
      why: 'The replicas copied may all have missed a write.',
    },
    'copies-of-any-epoch': {
      source: `epoch >= least && epoch <= lesson.epoch`,
      replacement: `epoch > 0`,
      why: 'A copy of long ago lacks what was written since.',
    },
  },
  'src/core/replication/content/copier.ts': {
    'copier-is-content-without-the-items': {
      source: `if (!isWhole) return copy.onEnd();`,
      replacement: ``,
      why: 'A source that falls silent half-way counts as copied.',
    },
    'only-the-first-portion': {
      source: `if (part.next !== null) {`,
      replacement: `if (part.next === '') {`,
      why: 'A slot larger than a message is copied in part and counts as a whole.',
    },
  },
  'src/core/replication/views/slot-table.ts': {
    'replaced-owner-lets-go-at-once': {
      source: `retained: isNext && given.length > 0 ? { epoch: heldEpoch, replicas: given } : copy,`,
      replacement: `retained: null,`,
      why: 'The new owner has nothing yet, and the old one nothing any more.',
    },
  },
  'src/core/replication/views/retainer.ts': {
    'kept-for-a-majority-only': {
      source: `if (all.size < placement.degree) continue;`,
      replacement: `if (all.size < placement.majority) continue;`,
      why: 'Items go while an owner that needs them is still learning.',
    },
    'held-in-another-network': {
      source: `if (!isSameEpoch(view, known.view)) return;`,
      replacement: `if (known.view.epoch !== view.epoch) return;`,
      why: 'An epoch of another lineage says nothing of this one’s data.',
    },
  },
  'src/core/replication/content/copy-server.ts': {
    'copy-given-by-a-cell-that-still-votes': {
      source: `    slots.adopt(slot, view, null);
    const known`,
      replacement: `    const known`,
      why: 'What the cell confirms in the old epoch afterwards is not in the copy.',
    },
    'copy-given-by-a-learner': {
      source: `  const holding = holdingReplicas(slot);
  if`,
      replacement: `  const holding = [...slot.cells.keys()];
  if`,
      why: 'Newcomers learn from each other what nobody has.',
    },
  },
  'src/core/replication/views/steward.ts': {
    'cells-that-nobody-hears-of': {
      source: `if (strays.length > 0) this.#tellHost(strays, out);`,
      replacement: ``,
      why: 'Who should have them now has come to its range from others who knew nothing, and waits for ever.',
    },
  },
  'src/core/replication/views/slot-records.ts': {
    'last-view-forgotten-in-a-crash': {
      source: `groups.add(JSON.stringify(last), slot, last);`,
      replacement: `groups.add('', slot, null);`,
      why: 'The cell that a damaged peer has just got back is lost again, and so may be a majority.',
    },
  },
});

/** Replica groups with views. */
export const viewsArea: Area = {
  name: 'views',
  tests: [
    'test/core/replication/views/slot-table.test.ts',
    'test/core/replication/content/damage.test.ts',
    'test/core/replication/views/view-server.test.ts',
    'test/core/replication/views/view-changer.test.ts',
    'test/core/replication/content/learner.test.ts',
    'test/core/replication/content/copier.test.ts',
    'test/core/replication/views/retainer.test.ts',
    'test/core/replication/content/content-server.test.ts',
    'test/core/replication/views/steward.test.ts',
    'test/core/replication/content/holes.sim.test.ts',
  ],
  mutants: [...acceptors, ...proposers, ...learners],
};
