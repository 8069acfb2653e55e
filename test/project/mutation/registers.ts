import { mutantsOf, type Area } from './mutant.ts';

const answers = mutantsOf({
  'src/core/replication/content/content-server.ts': {
    'frozen-cell-answers': {
      source: `const holding = known.accepted || `,
      replacement: `const holding = `,
      why: 'A write is confirmed that the next epoch knows nothing of.',
    },
    'learning-cell-answers': {
      source: `isClosed ? [] : holdingReplicas(known);`,
      replacement: `isClosed ? [] : [...known.cells.keys()];`,
      why: 'A newcomer says "not found" for what it has not learned yet.',
    },
    'answers-in-an-epoch-that-is-over': {
      source: `if (!isSameEpoch(view, known.view)) {`,
      replacement: `if (view.epoch > known.view.epoch) {`,
      why: 'A majority of the old group and one of the new one need not meet.',
    },
    'answers-in-another-network': {
      source: `    if (!isOfLineage(known, view)) {
      this.#refuse(from, 'otherLineage', known.view, 0);
      return null;
    }
    if (!isSameEpoch(view, known.view)) {`,
      replacement: `    if (view.epoch !== known.view.epoch) {`,
      why: 'Epochs of different lineages are compared.',
    },
    'answers-for-anothers-cell': {
      source: `const replicas = asked.filter(replica => holding.includes(replica));`,
      replacement: `const replicas = [...asked];`,
      why: 'One peer is a majority by itself.',
    },
    'forgotten-key-taken-for-new': {
      source: `if (!items.get(item.key) && item.version.counter <= floor) {`,
      replacement: `if (!items.get(item.key) && item.version.counter < 0) {`,
      why: 'A copy that was under way for long brings a deleted key back.',
    },
    'write-not-durable': {
      source: `    this.#parts.apply([item], 'strict', out);`,
      replacement: `    this.#parts.apply([item], 'relaxed', out);`,
      why: 'A loss of power takes what was confirmed.',
    },
  },
  'src/core/replication/content/item-table.ts': {
    'older-item-replaces-newer': {
      source: `if (known && compareVersions(known.item.version, item.version) >= 0) return false;`,
      replacement: `if (known && compareVersions(known.item.version, item.version) === 0) return false;`,
      why: 'A late copy undoes a write.',
    },
  },
  'src/core/replication/replica-message.ts': {
    'confirmed-before-durable': {
      source: `if (isAnswer) return UNPROMISED.has(payload.type) ? 'none' : 'durable';`,
      replacement: `if (isAnswer) return payload.type.startsWith('collect.') ? 'durable' : 'none';`,
      why: 'A crash takes what others count on: votes, and writes that were confirmed.',
    },
  },
});

const quorums = mutantsOf({
  'src/core/replication/content/quorum.ts': {
    'answer-of-a-non-owner-counted': {
      source: `if (view.owners[replica] === owner) this.#answers.set(replica, answer);`,
      replacement: `this.#answers.set(replica, answer);`,
      why: 'Two peers answer for one cell.',
    },
    'answers-counted-across-epochs': {
      source: `    this.#beganMs = out.now;
    this.#answers.clear();`,
      replacement: `    this.#beganMs = out.now;`,
      why: 'Half a majority of the old group and half of one of the new.',
    },
    'answer-of-any-epoch-counted': {
      source: `    if (answer.epoch !== view.epoch) return;\n`,
      replacement: ``,
      why: 'The same, when an answer comes late.',
    },
    'peers-counted-for-cells': {
      source: `if (this.#answers.size >= this.#question.neededCount) return this.#onEnough(view, out);`,
      replacement: `const peers = new Set([...this.#answers.keys()].map(replica => view.owners[replica]));
    if (peers.size > new Set(view.owners).size / 2) return this.#finish();`,
      why: 'Most of the peers may own the fewest of the cells.',
    },
    'answers-counted-for-cells': {
      source: `      if (view.owners[replica] === owner) this.#answers.set(replica, answer);`,
      replacement: `      if (view.owners[replica] !== owner) continue;
      this.#answers.set(this.#answers.has(replica) ? -this.#answers.size : replica, answer);`,
      why: 'One that answers twice is two.',
    },
  },
  'src/core/replication/content/register-client.ts': {
    'reader-leaves-replicas-behind': {
      source: `if (version && isBehind) this.repair`,
      replacement: `if (version && !isBehind) this.repair`,
      why: 'What a replica has missed it misses until all are compared.',
    },
    'floor-ignored-by-readers': {
      source: `return Math.max(counter, ...[...answers.values()].map(({ floor }) => floor));`,
      replacement: `return counter;`,
      why: 'A key that was deleted and forgotten is never written again.',
    },
  },
});

const deletions = mutantsOf({
  'src/core/replication/content/collector.ts': {
    'collected-without-collected': {
      source: `        known.collected = floor;
        slots.touch(slot);
        for`,
      replacement: `        for`,
      why: 'A copy of what was deleted brings it back.',
    },
    'collected-without-all-cells': {
      source: `if (digests.size < placement.degree) continue;`,
      replacement: `if (digests.size < placement.majority) continue;`,
      why: 'The cell that was not asked still has what was deleted.',
    },
    'collected-with-different-contents': {
      source: `if (new Set(digests.values()).size === 1) agreed.push(slot);`,
      replacement: `if (new Set(digests.values()).size >= 1) agreed.push(slot);`,
      why: 'One has missed the deletion.',
    },
    'collected-without-the-raise': {
      source: ` || floor > known.raised) continue;`,
      replacement: `) continue;`,
      why: 'A new key below the floor is taken for one that was deleted.',
    },
    'raise-not-done': {
      source: `        if (floor > known.raised) {
          known.raised = floor;`,
      replacement: `        if (floor > known.raised) {
          known.raised = 0;`,
      why: 'Nothing is ever collected; or what is new is taken for deleted.',
    },
    'newer-deletion-collected': {
      source: `        if (contentDigest(this.#parts, slot) !== digest) continue;\n`,
      replacement: ``,
      why: 'A deletion that others have missed is forgotten where it was, and undone.',
    },
    'anothers-cell-taken-for-asked': {
      source: `if (collection.view.owners[replica] === owner) collection.digests.set(replica, digest);`,
      replacement: `collection.digests.set(replica, digest);`,
      why: 'One peer speaks for all.',
    },
  },
  'src/core/replication/content/copier.ts': {
    'forgets-what-the-source-has': {
      source: `version.counter <= collected && !keys.has(key)`,
      replacement: `version.counter <= collected`,
      why: 'What is alive below the floor goes with what is deleted.',
    },
    'floor-before-the-items': {
      source: `      complete.push({ part, listed });`,
      replacement: `      this.#forget(part, listed, out);
      complete.push({ part, listed });`,
      why: 'What one lost answer did not bring is taken for deleted.',
    },
    'copy-into-what-was-let-go': {
      source: `        copy.left.delete(slot);
        copy.done.delete(slot);`,
      replacement: `        copy.done.delete(slot);`,
      why: 'Keys that went with the slot while it was compared are taken for deleted when it comes back.',
    },
  },
  'src/core/replication/content/stored-items.ts': {
    'collected-key-copied-back': {
      source: `if (isForgotten(this.#parts, item)) continue;`,
      replacement: ``,
      why: 'A value that was asked for before its key was deleted brings it back, for ever.',
    },
  },
  'src/core/replication/views/slot-table.ts': {
    'floor-outlives-its-items': {
      source: `    known.collected = 0;
    known.raised = 0;`,
      replacement: `    known.raised = 0;`,
      why: 'With the slot back, live keys are taken for deleted ones.',
    },
    'floor-outlives-damage': {
      source: `    known.collected = 0; // Missing items were not deleted.
`,
      replacement: ``,
      why: 'A key whose record is damaged is never learned again.',
    },
  },
});

const runs = mutantsOf({
  'src/runtime/driver.ts': {
    'former-run-goes-on-writing': {
      source: `        if (!isCurrent) return this.#onStoreLost(supersededError());`,
      replacement: `        if (isCurrent === null) return this.#onStoreLost(supersededError());`,
      why: 'Two live runs of one peer: a page that slept answers for what another has taken over.',
    },
  },
  'src/simulation/world/simulated-store.ts': {
    'store-takes-writes-of-a-former-run': {
      source: `if (incarnation !== this.#incarnation) return 'superseded';`,
      replacement: `if (incarnation > this.#incarnation) return 'superseded';`,
      why: 'Two live runs of one peer promise different things, and each believes its disk.',
    },
  },
  'src/runtime/store/memory-store.ts': {
    'memory-takes-writes-of-a-former-run': {
      source: `if (this.#disk.incarnation !== incarnation) throw supersededError();`,
      replacement: `if (this.#disk.incarnation < incarnation) throw supersededError();`,
      why: 'The same, of the store that pages have.',
    },
  },
});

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
