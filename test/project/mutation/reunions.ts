import { mutantsOf, type Area } from './mutant.ts';

/** What a merge makes of rows. */
export const reunionsArea: Area = {
  name: 'reunions',
  tests: [
    'test/system/merges/rows.sim.test.ts',
    'test/system/merges/returning-root.sim.test.ts',
    'test/system/merges/without-base.sim.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/collections/ring/merges/apply-changes.ts': {
      'kept-parent-loses-children': {
        source: `if (next.row) markKept(trail, one, verdict === 'kept' ? next.row : undefined);`,
        replacement: ``,
        why: 'An order stays, and its lines are deleted without a word.',
      },
    },
    'src/services/collections/ring/constraints/constraint-upkeep.ts': {
      'chosen-deletion-leaves-children': {
        source: `if (onDelete && (await this.#resumeCascade(breach.id, one.name, collection))) continue;`,
        replacement: ``,
        why: 'A person chooses the deletion of an order, and all its lines become orphans.',
      },
      'resumed-cascade-gets-no-veto': {
        source: `if (key !== null) await noteResumedCascade(context, tx, { collection, key });`,
        replacement: ``,
        why: 'An order stays, and loses the lines that a later continuation has deleted for its sake.',
      },
    },
    'src/core/replication/lineage/changes/due-changes.ts': {
      'second-copy-inserts-again': {
        source: `!isCopyBy(lineage, other)`,
        replacement: `!isCopy(other)`,
        why: 'A deleted row returns with the copy of another network.',
      },
    },
    'src/core/replication/lineage/changes/past.ts': {
      'common-step-is-no-base': {
        source: `return sent.some(result => result[2] > stamp || result[3] === digest);`,
        replacement: `return false;`,
        why: 'An edit of a value that both sides have from one continuation is listed.',
      },
      'upgrade-counts-as-a-change': {
        source: `if (after === form) forms.add(before);`,
        replacement: `if (after === form) void before;`,
        why: 'An edit of a row that the staying side has only upgraded is listed.',
      },
    },
    'src/core/replication/lineage/meeting/ruling.ts': {
      'cut-off-merge-goes-to-a-stranger': {
        source: `['awaitsKin', 'unknown'],`,
        replacement: ``,
        why: "A later founder takes a continuation's data in, and its deletions are lost.",
      },
    },
    'src/core/replication/lineage/key-by-key-merge.ts': {
      'whole-delivery-counts-as-lossy': {
        source: `const hasWholeMoves = !isWhole && way === 'changes' && areSlotsWhole;`,
        replacement: `const hasWholeMoves = false;`,
        why: 'After two continuations for good, a row that was deleted before a split returns.',
      },
    },
  }),
};

/** The checker of merges must not accept a merge that only lists. */
export const mergeCheckerArea: Area = {
  name: 'merge-checker',
  tests: ['test/system/merges/days.sim.test.ts'],
  mutants: mutantsOf({
    'src/services/collections/ring/merges/merge-row.ts': {
      'lists-every-change': {
        source: `if (rewritesDeleted(due, toState(stored)) || isDoubtful(due, toState(stored))) {`,
        replacement: `if (context.name === 'cards' && !isSameState(before, after)) {`,
        why: 'No change is applied, and people have to choose each of them.',
      },
    },
  }),
};
