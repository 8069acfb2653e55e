import { mutantsOf, type Area } from './mutant.ts';

/** A change that reaches a network by a second route: through a former network, or with a later founder. */
export const secondRoutesArea: Area = {
  name: 'second-routes',
  tests: [
    'test/core/replication/lineage/key-change.test.ts',
    'test/core/replication/lineage/inheriting.test.ts',
    'test/system/merges/first-sales.sim.test.ts',
    'test/system/merges/later-founders.sim.test.ts',
    'test/system/merges/second-route.sim.test.ts',
    'test/system/merges/returning-root.sim.test.ts',
    'test/system/merges/without-base.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/collections/ring/merges/taken-rows.ts': {
      'winning-row-is-not-written': {
        source: `if (result) await writeRow(layout, tx, id, () => result);`,
        replacement: ``,
        why: "A row that has won against a founder's is deleted by the next merge.",
      },
    },
    'src/services/collections/ring/merges/row-trails.ts': {
      'inherited-steps-come-last': {
        source: `own < 0 ? trail.steps.length : own`,
        replacement: `trail.steps.length`,
        why: "A founder's row that the continuation has deleted comes back.",
      },
    },
    'src/core/replication/lineage/changes/due-changes.ts': {
      'edit-of-cut-off-write-is-listed': {
        source: `(hasCutOff || hasHad(`,
        replacement: `(hasHad(`,
        why: 'An edit of the last write of a closed tab is listed, and not applied.',
      },
      'hook-gets-a-mark-as-base': {
        source: `isCopy(one.id) && one.before !== given[at]?.before`,
        replacement: `false`,
        why: 'A hook adds the steps again that both sides have taken in since the mark.',
      },
      'hook-gets-a-step-within-a-copy': {
        source: `receipt.stamp < one.from && steps.some(`,
        replacement: `false && steps.some(`,
        why: "A hook adds the part of a step again that the root's copy has brought.",
      },
      'changed-copy-counts-as-old': {
        source: `if (receipts.size === 0) return isSameState(first, after);`,
        replacement: `if (receipts.size === 0) return true;`,
        why: 'Equal additions of both sides to an inherited row count once.',
      },
    },
    'src/core/replication/lineage/changes/former.ts': {
      'rest-of-a-step-is-not-delivered': {
        source: `return hasPart ? [newStep(id, stamp, value, value)] : [];`,
        replacement: `return [];`,
        why: 'A row that a continuation has inserted and deleted returns.',
      },
      'no-notice-for-the-rest-of-a-step': {
        source: `stamp <= (receiver.receipts.get(id)?.stamp ?? -1)`,
        replacement: `receiver.receipts.has(id)`,
        why: 'Later sales count twice: through the former network, and by themselves.',
      },
    },
    'src/core/replication/lineage/changes/inheriting.ts': {
      'only-the-root-is-marked': {
        source: `new Set([root, ...slots.flatMap(({ copies }) => copies.ancestors)])`,
        replacement: `new Set([root])`,
        why: 'The first network merges key by key, so deleted data returns.',
      },
    },
    'src/core/replication/lineage/changes/past.ts': {
      'result-within-a-copy-is-unknown': {
        source: `isCopyBy(holder, one[1]) && one[3] === digest`,
        replacement: `false`,
        why: 'An edit of a value that both sides have is listed.',
      },
    },
    'src/core/replication/lineage/lineage-host.ts': {
      'repeated-merge-writes-a-deleted-key': {
        source: `else if (had.value) conflict();`,
        replacement: ``,
        why: 'A deleted key returns when a later founder repeats its merge.',
      },
    },
    'src/core/replication/lineage/meeting/answerer.ts': {
      'only-a-continuation-awaits-its-kin': {
        source: `Boolean(ask.terms && ring.terms && !haveOneRoot(`,
        replacement: `Boolean(copy && ask.terms && ring.terms && !haveOneRoot(`,
        why: 'A replaced network merges into a later founder, which undoes its deletions.',
      },
      'later-founder-stays-after-a-recovery': {
        source: `if (isRecovery(root) && !terms?.ancestry) return false;`,
        replacement: `if (isRecovery(root)) return false;`,
        why: 'A later founder takes a continuation in, and cannot pass its deletions on to the root.',
      },
    },
    'src/services/collections/ring/schema/take-over.ts': {
      'taken-row-leaves-no-notice': {
        source: `await taken.note(await this.#stored(tx, id));`,
        replacement: ``,
        why: 'A deleted row returns when a later founder repeats its merge.',
      },
      'taken-row-ends-no-step': {
        source: `await taken.note(await this.#stored(tx, id));`,
        replacement: `await taken.note(undefined);`,
        why: "A continuation's deletion of a later founder's row is lost if that row reaches the root first.",
      },
    },
    'src/services/collections/ring/merges/row-steps.ts': {
      'all-senders-share-their-marks': {
        source: `groups.filter(other => mayShareMarks(group, other))`,
        replacement: `groups`,
        why: "Another network's copy hides the deletion of a row.",
      },
    },
  }),
};
