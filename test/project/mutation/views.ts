import type { Area, Mutant } from './mutant.ts';

/** Who is a replica: promises, votes, and what a new owner must have first. */
const acceptors: readonly Mutant[] = [
  {
    name: 'promise-not-kept',
    file: 'src/core/replication/views/view-server.ts',
    source: `        known.promised = ballot;
        slots.touch(slot);
        const { accepted } = known;`,
    replacement: `        known.promised = ballot;
        const { accepted } = known;`,
    why: 'After a crash the cell promises less: two proposals are chosen for one epoch.',
  },
  {
    name: 'acceptance-not-kept',
    file: 'src/core/replication/views/view-server.ts',
    source: `        known.accepted = { ballot, proposal };
        slots.touch(slot);`,
    replacement: `        known.accepted = { ballot, proposal };`,
    why: 'After a crash nobody knows what may have been chosen, and the cell answers as before.',
  },
  {
    name: 'promises-lower-ballots',
    file: 'src/core/replication/views/view-server.ts',
    source: `        if (!view.owners.includes(ballot.peer)) this.#parts.need(slot, out);
        if (compareBallots(ballot, known.promised) < 0 && known.promised) {`,
    replacement: `        if (!view.owners.includes(ballot.peer)) this.#parts.need(slot, out);
        if (compareBallots(ballot, ballot) < 0 && known.promised) {`,
    why: 'A promise that the next proposer takes back.',
  },
  {
    name: 'accepts-lower-ballots',
    file: 'src/core/replication/views/view-server.ts',
    source: `        if (!known || replicas.length === 0) continue;
        if (compareBallots(ballot, known.promised) < 0 && known.promised) {`,
    replacement: `        if (!known || replicas.length === 0) continue;
        if (compareBallots(ballot, ballot) < 0 && known.promised) {`,
    why: 'What was promised to a later proposer does not hold.',
  },
  {
    name: 'vote-across-epochs',
    file: 'src/core/replication/views/view-server.ts',
    source: `if (isSameEpoch(view, known.view)) {`,
    replacement: `if (known.view.epoch >= view.epoch) {`,
    why: 'A cell votes in an epoch that is over, for a group that it may not belong to any more.',
  },
  {
    name: 'newcomer-votes-before-its-data',
    file: 'src/core/replication/views/view-server.ts',
    source: `        const replicas = known ? holdingReplicas(known) : [];
        if (!known || replicas.length === 0) continue; // Learning cells have no vote.`,
    replacement: `        const replicas = known ? [...known.cells.keys()] : [];
        if (!known || replicas.length === 0) continue; // Learning cells have no vote.`,
    why: 'A majority of newcomers gives the group away, and nobody has the data.',
  },
  {
    name: 'learning-cell-accepts-a-view',
    file: 'src/core/replication/views/view-server.ts',
    source: `        const replicas = known ? holdingReplicas(known) : [];
        if (!known || replicas.length === 0) continue;
        if`,
    replacement: `        const replicas = known ? [...known.cells.keys()] : [];
        if (!known || replicas.length === 0) continue;
        if`,
    why: 'The second phase of the same.',
  },
  {
    name: 'sleeper-continues',
    file: 'src/core/replication/views/slot-table.ts',
    source: `if (held.includes(replica) && heldEpoch >= since) cells`,
    replacement: `if (held.includes(replica)) cells`,
    why: 'An owner that slept through its replacement and is named again lacks what came meanwhile.',
  },
  {
    name: 'newcomer-holds-at-once',
    file: 'src/core/replication/views/slot-table.ts',
    source: `else cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'learning');`,
    replacement: `else cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'holding');`,
    why: 'A cell that has nothing says "not found".',
  },
  {
    name: 'epoch-goes-back',
    file: 'src/core/replication/views/slot-table.ts',
    source: `if (known && !isNewer(view, known.view)) {`,
    replacement: `if (known && isSameEpoch(view, known.view)) {`,
    why: 'Whoever has slept tells the others what was.',
  },
  {
    name: 'damaged-promise-believed',
    file: 'src/core/replication/views/slot-table.ts',
    source: `cells.set(replica, wasLost && !isAllKnown ? 'lost' : 'learning');`,
    replacement: `cells.set(replica, 'learning');`,
    why: 'A cell whose promises cannot be read any more votes once more in the same epoch.',
  },
  {
    name: 'damage-forgotten-with-the-next-view',
    file: 'src/core/replication/views/slot-table.ts',
    source: `const wasLost = this.#forgotten.has(slot) || known?.cells.get(replica) === 'lost';`,
    replacement: `const wasLost =
        (!known && this.#forgotten.has(slot)) || known?.cells.get(replica) === 'lost';`,
    why: 'The first view to be heard of may be older than the promise that is lost.',
  },
  {
    name: 'damage-forgotten-with-anybodys-view',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (!begun && slots.noteLast(slot, change.base)) {`,
    replacement: `if (slots.noteLast(slot, change.base)) {`,
    why: 'What was accepted may have been chosen before the damage, and promised in since.',
  },
  {
    name: 'damage-forgotten-with-the-next-start',
    file: 'src/core/replication/views/slot-table.ts',
    source: `    this.#isForgottenDirty = this.#forgotten.size > 0;`,
    replacement: `    this.#isForgottenDirty = false;`,
    why: 'A record written in place of the damaged one hides that there was one.',
  },
  {
    name: 'odd-record-is-no-damage',
    file: 'src/core/peer/records.ts',
    source: `    else lost.push({ table, key });`,
    replacement: `    else void lost;`,
    why: 'A record that cannot be read counts as one that was never there.',
  },
  {
    name: 'damaged-item-believed-missing',
    file: 'src/core/replication/views/slot-table.ts',
    source: `if (state === 'holding') known.cells.set(replica, 'relearning');`,
    replacement: `if (state === 'holding') known.cells.set(replica, 'holding');`,
    why: 'A cell that has lost an item says that there is none.',
  },
  {
    name: 'damaged-item-not-relearned',
    file: 'src/core/replication/replica-keeper.ts',
    source: `    for (const key of records.damagedKeys) this.#slots.relearn(placement.slotOf(key));\n`,
    replacement: ``,
    why: 'The same, where it is to be noticed.',
  },
  {
    name: 'relearning-not-kept',
    file: 'src/core/transaction/transactions.ts',
    source: `replicas.slots.flush(out);`,
    replacement: ``,
    why: 'Once the damaged record is replaced the next start knows nothing of it.',
  },
  {
    name: 'lesson-of-an-earlier-epoch-counts',
    file: 'src/core/replication/content/learner.ts',
    source: `    for (const [slot, lesson] of lessons) {`,
    replacement: `    for (const slot of lessons.keys()) {
      const lesson = this.#lessons.get(slot);
      if (lesson?.source !== source) continue;
      lessons = new Map([[slot, lesson]]);`,
    why: 'The source went on voting after it was copied.',
  },
  {
    name: 'last-answer-speaks-for-all',
    file: 'src/core/replication/content/copier.ts',
    source: `before ? inBoth(before, now) : now`,
    replacement: `now`,
    why: 'What a source learned while it was copied is counted, and was not all copied.',
  },
  {
    name: 'relearns-from-the-epoch-before',
    file: 'src/core/replication/content/learner.ts',
    source: `const least = isRelearning ? lesson.epoch : lesson.epoch - 1;`,
    replacement: `const least = lesson.epoch - 1;`,
    why: 'What the cell itself confirmed in this epoch is at no cell of the one before.',
  },
  {
    name: 'two-runs-share-a-ballot',
    file: 'src/core/replication/views/view.ts',
    source: `  if (a.peer !== b.peer) return a.peer < b.peer ? -1 : 1;
  return a.incarnation - b.incarnation;`,
    replacement: `  if (a.peer !== b.peer) return a.peer < b.peer ? -1 : 1;
  return 0;`,
    why: 'A proposer that has crashed proposes something else under the same ballot.',
  },
];

const proposers: readonly Mutant[] = [
  {
    name: 'ballot-reused',
    file: 'src/core/replication/views/view-changer.ts',
    source: `    this.#counter += 1;`,
    replacement: `    this.#counter = Math.max(1, this.#counter);`,
    why: 'Two attempts share their votes.',
  },
  {
    name: 'leaver-leaves-proposals-behind',
    file: 'src/core/replication/drain.ts',
    source: `const isSure = this.#changer.isIdle && this.#changer.doubts().length === 0;`,
    replacement: `const isSure = this.#changer.isIdle;`,
    why: 'A view names an owner that has long gone, and one of a slot’s owners less can be missed.',
  },
  {
    name: 'accepted-proposals-ignored',
    file: 'src/core/replication/views/view-changer.ts',
    source: `change.proposal = begun ?? change.wanted;`,
    replacement: `change.proposal = change.wanted;`,
    why: 'What was chosen already is chosen otherwise.',
  },
  {
    name: 'lowest-accepted-proposal-taken',
    file: 'src/core/replication/views/view-changer.ts',
    source: `compareBallots(accepted.ballot, best.ballot) > 0)`,
    replacement: `compareBallots(accepted.ballot, best.ballot) < 0)`,
    why: 'Only the highest may have been chosen.',
  },
  {
    name: 'promises-of-a-minority',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (!this.#isEnough(change, change.promises)) continue;`,
    replacement: `if (change.promises.size < this.#parts.placement.majority - 1) continue;`,
    why: 'A proposer that has not met who accepted something else.',
  },
  {
    name: 'acceptances-of-a-minority',
    file: 'src/core/replication/views/view-changer.ts',
    source: `change.accepts.size >= this.#parts.placement.majority`,
    replacement: `change.accepts.size >= this.#parts.placement.majority - 1`,
    why: 'Either side of a partition takes the group over.',
  },
  {
    name: 'votes-counted-across-ballots',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (!change || compareBallots(change.ballot, ballot) !== 0) return null;`,
    replacement: `if (!change || change.slot !== slot) return null;`,
    why: 'A promise to an attempt that was given up counts for the next.',
  },
  {
    name: 'promise-for-anothers-cell',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (change.base.owners[replica] === owner) change.promises.set(replica, accepted);`,
    replacement: `change.promises.set(replica, accepted);`,
    why: 'Whoever thinks that it owns all cells votes for all.',
  },
  {
    name: 'acceptance-for-anothers-cell',
    file: 'src/core/replication/views/view-changer.ts',
    source: `if (change.base.owners[replica] === owner) change.accepts.add(replica);`,
    replacement: `change.accepts.add(replica);`,
    why: 'The second phase of the same.',
  },
  {
    name: 'change-left-to-a-dead-proposer',
    file: 'src/core/replication/views/steward.ts',
    source: `    if (late.size > 0) this.#changer.start(late, out);`,
    replacement: `    if (late.size > 65_536) this.#changer.start(late, out);`,
    why: 'Cells that froze for a proposer that is gone stay frozen.',
  },
];

const learners: readonly Mutant[] = [
  {
    name: 'one-source-too-few',
    file: 'src/core/replication/content/learner.ts',
    source: `lesson.have.size >= this.#parts.placement.recoveryQuorum`,
    replacement: `lesson.have.size >= this.#parts.placement.recoveryQuorum - 1`,
    why: 'The replicas copied may all have missed a write.',
  },
  {
    name: 'copies-of-any-epoch',
    file: 'src/core/replication/content/learner.ts',
    source: `epoch >= least && epoch <= lesson.epoch`,
    replacement: `epoch > 0`,
    why: 'A copy of long ago lacks what was written since.',
  },
  {
    name: 'copier-is-content-without-the-items',
    file: 'src/core/replication/content/copier.ts',
    source: `if (!isWhole) return copy.onEnd(copy.done, copy.pending);`,
    replacement: ``,
    why: 'A source that falls silent half-way counts as copied.',
  },
  {
    name: 'only-the-first-portion',
    file: 'src/core/replication/content/copier.ts',
    source: `if (part.next !== null) {`,
    replacement: `if (part.next === '') {`,
    why: 'A slot larger than a message is copied in part and counts as a whole.',
  },
  {
    name: 'replaced-owner-lets-go-at-once',
    file: 'src/core/replication/views/slot-table.ts',
    source: `retained: isNext && given.length > 0 ? { epoch: heldEpoch, replicas: given } : null,`,
    replacement: `retained: null,`,
    why: 'The new owner has nothing yet, and the old one nothing any more.',
  },
  {
    name: 'kept-for-a-majority-only',
    file: 'src/core/replication/views/retainer.ts',
    source: `if (all.size < placement.degree) continue;`,
    replacement: `if (all.size < placement.majority) continue;`,
    why: 'Items go while an owner that needs them is still learning.',
  },
  {
    name: 'held-in-another-network',
    file: 'src/core/replication/views/retainer.ts',
    source: `if (!isSameEpoch(view, known.view)) return;`,
    replacement: `if (known.view.epoch !== view.epoch) return;`,
    why: 'An epoch of another lineage says nothing of this one’s data.',
  },
  {
    name: 'copy-given-by-a-cell-that-still-votes',
    file: 'src/core/replication/content/content-server.ts',
    source: `    slots.adopt(slot, view, null);
    const known`,
    replacement: `    const known`,
    why: 'What the cell confirms in the old epoch afterwards is not in the copy.',
  },
  {
    name: 'cells-that-nobody-hears-of',
    file: 'src/core/replication/views/steward.ts',
    source: `if (strays.length > 0) this.#seekHeirs(strays, out);`,
    replacement: ``,
    why: 'Who should have them now has come to its range from others who knew nothing, and waits for ever.',
  },
  {
    name: 'last-view-forgotten-in-a-crash',
    file: 'src/core/replication/views/slot-records.ts',
    source: `groups.add(JSON.stringify(last), slot, last);`,
    replacement: `groups.add('', slot, null);`,
    why: 'The cell that a damaged peer has just got back is lost again, and so may be a majority.',
  },
  {
    name: 'copy-given-by-a-learner',
    file: 'src/core/replication/content/content-server.ts',
    source: `  const holding = holdingReplicas(slot);
  if`,
    replacement: `  const holding = [...slot.cells.keys()];
  if`,
    why: 'Newcomers learn from each other what nobody has.',
  },
];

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
