import type { Area, Mutant } from './mutant.ts';

const answers: readonly Mutant[] = [
  {
    name: 'frozen-cell-answers',
    file: 'src/core/replication/content/content-server.ts',
    source: `const holding = known.accepted || `,
    replacement: `const holding = `,
    why: 'A write is confirmed that the next epoch knows nothing of.',
  },
  {
    name: 'learning-cell-answers',
    file: 'src/core/replication/content/content-server.ts',
    source: `isClosed ? [] : holdingReplicas(known);`,
    replacement: `isClosed ? [] : [...known.cells.keys()];`,
    why: 'A newcomer says "not found" for what it has not learned yet.',
  },
  {
    name: 'answers-in-an-epoch-that-is-over',
    file: 'src/core/replication/content/content-server.ts',
    source: `if (!isSameEpoch(view, known.view)) {`,
    replacement: `if (view.epoch > known.view.epoch) {`,
    why: 'A majority of the old group and one of the new one need not meet.',
  },
  {
    name: 'answers-in-another-network',
    file: 'src/core/replication/content/content-server.ts',
    source: `    if (!isOfLineage(known, view)) {
      this.#refuse(from, 'otherLineage', known.view, 0);
      return null;
    }
    if (!isSameEpoch(view, known.view)) {`,
    replacement: `    if (view.epoch !== known.view.epoch) {`,
    why: 'Epochs of different lineages are compared.',
  },
  {
    name: 'answers-for-anothers-cell',
    file: 'src/core/replication/content/content-server.ts',
    source: `const replicas = asked.filter(replica => holding.includes(replica));`,
    replacement: `const replicas = [...asked];`,
    why: 'One peer is a majority by itself.',
  },
  {
    name: 'forgotten-key-taken-for-new',
    file: 'src/core/replication/content/content-server.ts',
    source: `if (!items.get(item.key) && item.version.counter <= floor) {`,
    replacement: `if (!items.get(item.key) && item.version.counter < 0) {`,
    why: 'A copy that was under way for long brings a deleted key back.',
  },
  {
    name: 'write-not-durable',
    file: 'src/core/replication/content/content-server.ts',
    source: `    this.#parts.apply([item], 'strict', out);`,
    replacement: `    this.#parts.apply([item], 'relaxed', out);`,
    why: 'A loss of power takes what was confirmed.',
  },
  {
    name: 'older-item-replaces-newer',
    file: 'src/core/replication/content/item-table.ts',
    source: `if (known && compareVersions(known.item.version, item.version) >= 0) return false;`,
    replacement: `if (known && compareVersions(known.item.version, item.version) === 0) return false;`,
    why: 'A late copy undoes a write.',
  },
  {
    name: 'confirmed-before-durable',
    file: 'src/core/replication/replica-message.ts',
    source: `if (isAnswer) return UNPROMISED.has(payload.type) ? 'none' : 'durable';`,
    replacement: `if (isAnswer) return payload.type.startsWith('collect.') ? 'durable' : 'none';`,
    why: 'A crash takes what others count on: votes, and writes that were confirmed.',
  },
];

const quorums: readonly Mutant[] = [
  {
    name: 'answer-of-a-non-owner-counted',
    file: 'src/core/replication/content/quorum.ts',
    source: `if (view.owners[replica] === owner) this.#answers.set(replica, answer);`,
    replacement: `this.#answers.set(replica, answer);`,
    why: 'Two peers answer for one cell.',
  },
  {
    name: 'answers-counted-across-epochs',
    file: 'src/core/replication/content/quorum.ts',
    source: `    this.#view = view;
    this.#answers.clear();`,
    replacement: `    this.#view = view;`,
    why: 'Half a majority of the old group and half of one of the new.',
  },
  {
    name: 'answer-of-any-epoch-counted',
    file: 'src/core/replication/content/quorum.ts',
    source: `    if (answer.epoch !== view.epoch) return;\n`,
    replacement: ``,
    why: 'The same, when an answer comes late.',
  },
  {
    name: 'peers-counted-for-cells',
    file: 'src/core/replication/content/quorum.ts',
    source: `if (this.#answers.size >= this.#question.neededCount) return this.#finish();`,
    replacement: `const peers = new Set([...this.#answers.keys()].map(replica => view.owners[replica]));
    if (peers.size > new Set(view.owners).size / 2) return this.#finish();`,
    why: 'Most of the peers may own the fewest of the cells.',
  },
  {
    name: 'answers-counted-for-cells',
    file: 'src/core/replication/content/quorum.ts',
    source: `      if (view.owners[replica] === owner) this.#answers.set(replica, answer);`,
    replacement: `      if (view.owners[replica] !== owner) continue;
      this.#answers.set(this.#answers.has(replica) ? -this.#answers.size : replica, answer);`,
    why: 'One that answers twice is two.',
  },
  {
    name: 'reader-leaves-replicas-behind',
    file: 'src/core/replication/content/register-client.ts',
    source: `if (version && isBehind) this.repair`,
    replacement: `if (version && !isBehind) this.repair`,
    why: 'What a replica has missed it misses until all are compared.',
  },
  {
    name: 'floor-ignored-by-readers',
    file: 'src/core/replication/content/register-client.ts',
    source: `return Math.max(counter, ...[...answers.values()].map(({ floor }) => floor));`,
    replacement: `return counter;`,
    why: 'A key that was deleted and forgotten is never written again.',
  },
];

const deletions: readonly Mutant[] = [
  {
    name: 'collected-without-collected',
    file: 'src/core/replication/content/collector.ts',
    source: `        known.collected = floor;
        slots.touch(slot);
        for`,
    replacement: `        for`,
    why: 'A copy of what was deleted brings it back.',
  },
  {
    name: 'collected-without-all-cells',
    file: 'src/core/replication/content/collector.ts',
    source: `if (digests.size < placement.degree) continue;`,
    replacement: `if (digests.size < placement.majority) continue;`,
    why: 'The cell that was not asked still has what was deleted.',
  },
  {
    name: 'collected-with-different-contents',
    file: 'src/core/replication/content/collector.ts',
    source: `if (new Set(digests.values()).size === 1) agreed.push(slot);`,
    replacement: `if (new Set(digests.values()).size >= 1) agreed.push(slot);`,
    why: 'One has missed the deletion.',
  },
  {
    name: 'collected-without-the-raise',
    file: 'src/core/replication/content/collector.ts',
    source: ` || floor > known.raised) continue;`,
    replacement: `) continue;`,
    why: 'A new key below the floor is taken for one that was deleted.',
  },
  {
    name: 'raise-not-done',
    file: 'src/core/replication/content/collector.ts',
    source: `        if (floor > known.raised) {
          known.raised = floor;`,
    replacement: `        if (floor > known.raised) {
          known.raised = 0;`,
    why: 'Nothing is ever collected; or what is new is taken for deleted.',
  },
  {
    name: 'newer-deletion-collected',
    file: 'src/core/replication/content/collector.ts',
    source: `        if (contentDigest(this.#parts, slot) !== digest) continue;\n`,
    replacement: ``,
    why: 'A deletion that others have missed is forgotten where it was, and undone.',
  },
  {
    name: 'anothers-cell-taken-for-asked',
    file: 'src/core/replication/content/collector.ts',
    source: `if (collection.view.owners[replica] === owner) collection.digests.set(replica, digest);`,
    replacement: `collection.digests.set(replica, digest);`,
    why: 'One peer speaks for all.',
  },
  {
    name: 'forgets-what-the-source-has',
    file: 'src/core/replication/content/copier.ts',
    source: `version.counter <= collected && !keys.has(key)`,
    replacement: `version.counter <= collected`,
    why: 'What is alive below the floor goes with what is deleted.',
  },
  {
    name: 'collected-key-copied-back',
    file: 'src/core/replication/content/stored-items.ts',
    source: `if (isForgotten(this.#parts, item)) continue;`,
    replacement: ``,
    why: 'A value that was asked for before its key was deleted brings it back, for ever.',
  },
  {
    name: 'floor-outlives-its-items',
    file: 'src/core/replication/views/slot-table.ts',
    source: `    known.collected = 0;
    known.raised = 0;`,
    replacement: `    known.raised = 0;`,
    why: 'With the slot back, live keys are taken for deleted ones.',
  },
  {
    name: 'floor-outlives-damage',
    file: 'src/core/replication/views/slot-table.ts',
    source: `    known.collected = 0; // Missing items were not deleted.
`,
    replacement: ``,
    why: 'A key whose record is damaged is never learned again.',
  },
  {
    name: 'floor-before-the-items',
    file: 'src/core/replication/content/copier.ts',
    source: `      complete.push({ part, listed });`,
    replacement: `      this.#forget(part, listed, out);
      complete.push({ part, listed });`,
    why: 'What one lost answer did not bring is taken for deleted.',
  },
  {
    name: 'copy-into-what-was-let-go',
    file: 'src/core/replication/content/copier.ts',
    source: `        copy.left.delete(slot);
        copy.done.delete(slot);`,
    replacement: `        copy.done.delete(slot);`,
    why: 'Keys that went with the slot while it was compared are taken for deleted when it comes back.',
  },
];

const runs: readonly Mutant[] = [
  {
    name: 'former-run-goes-on-writing',
    file: 'src/runtime/driver.ts',
    source: `        if (!isCurrent) return this.#onStoreLost(supersededError());`,
    replacement: `        if (isCurrent === null) return this.#onStoreLost(supersededError());`,
    why: 'Two live runs of one peer: a page that slept answers for what another has taken over.',
  },
  {
    name: 'store-takes-writes-of-a-former-run',
    file: 'src/simulation/world/simulated-store.ts',
    source: `if (incarnation !== this.#incarnation) return 'superseded';`,
    replacement: `if (incarnation > this.#incarnation) return 'superseded';`,
    why: 'Two live runs of one peer promise different things, and each believes its disk.',
  },
  {
    name: 'memory-takes-writes-of-a-former-run',
    file: 'src/runtime/store/memory-store.ts',
    source: `if (this.#disk.incarnation !== incarnation) throw supersededError();`,
    replacement: `if (this.#disk.incarnation < incarnation) throw supersededError();`,
    why: 'The same, of the store that pages have.',
  },
];

/** Registers over majorities of cells, deletions, and what must be durable. */
export const registersArea: Area = {
  name: 'registers',
  tests: [
    'test/core/replication/content/content-server.test.ts',
    'test/core/replication/content/quorum.test.ts',
    'test/core/replication/content/collector.test.ts',
    'test/core/replication/content/copier.test.ts',
    'test/core/replication/content/deletions.sim.test.ts',
    'test/core/replication/content/item-table.test.ts',
    'test/core/replication/content/holes.sim.test.ts',
    'test/core/peer/write-gate.test.ts',
    'test/runtime/driver.test.ts',
    'test/runtime/store/memory-store.page.test.ts',
  ],
  mutants: [...answers, ...quorums, ...deletions, ...runs],
};
