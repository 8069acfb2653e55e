import { mutantsOf, type Area } from './mutant.ts';

/** Which of two networks stays, and where their peers go meanwhile. */
export const meetingsArea: Area = {
  name: 'meetings',
  tests: ['test/core/scenario/lineages.sim.test.ts', 'test/core/scenario/continuation.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/replication/lineage/meeting/answerer.ts': {
      'gives-way-while-it-grows': {
        source: `if (isOutnumbered && !this.#meeting.heir && !this.#steadiness.holds(count, out.now)) return;`,
        replacement: ``,
        why: 'An older network whose tabs are still linking gives way for good.',
      },
    },
    'src/core/replication/lineage/meeting/ending.ts': {
      'sends-new-peers-away-alone': {
        source: `out.send(peer, { type: 'lineage.away', of, ...AWAY_FIELDS });`,
        replacement: ``,
        why: 'A neighbour admits a new peer to the blocked network, where it can neither read nor write.',
      },
    },
  }),
};

/** Peers that change their network while others still count on the former one. */
export const movedPeersArea: Area = {
  name: 'moved-peers',
  tests: [
    'test/core/replication/lineage/meeting-state.test.ts',
    'test/system/merges/moving-contact.sim.test.ts',
    'test/snapshots/restore.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/replication/lineage/meeting/state.ts': {
      'keeps-its-first-contact': {
        source: `(!known?.contact || isFirstHand)`,
        replacement: `!known?.contact`,
        why: "A merge never ends after the vault's peer has moved to another tab.",
      },
    },
    'src/core/replication/lineage/meeting/serve-batch.ts': {
      'serves-a-batch-for-another-network': {
        source: `if (!isSameLineage(settle.to, own)) return out.count('lineage.otherLineage');`,
        replacement: ``,
        why: 'Receipts name the wrong network, so a counter gets its amount twice.',
      },
    },
    'src/core/replication/lineage/meeting/giver.ts': {
      'delivers-to-a-moved-contact': {
        source: `this.#foreign.isUsable(contact) && isThere()`,
        replacement: `this.#foreign.isUsable(contact)`,
        why: 'A contact of an earlier release writes a batch to the wrong network.',
      },
    },
    'src/core/replication/lineage/lineages.ts': {
      'repeats-no-end-notice': {
        source: `if (isNew) this.#ending.sendEndNotices(peer, out);`,
        replacement: ``,
        why: 'A restarted peer is admitted to its ended network by a tab that has missed the end.',
      },
    },
  }),
};
