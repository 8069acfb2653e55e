import { mutantsOf, type Area } from './mutant.ts';

const SOURCE = 'src/services/collections';

/** What makes an application's checks hold on every path. (src/services/collections/support/run-checks.ts) */
export const checksArea: Area = {
  name: 'checks',
  tests: [
    'test/services/collections/rules/rota-storm.sim.test.ts',
    'test/services/collections/rules/checks.test.ts',
  ],
  mutants: mutantsOf({
    [`${SOURCE}/support/unchecked-changes.ts`]: {
      'transactions-pass-checks': {
        source: `beforeCommit(tx, () => checkNow(tx));`,
        replacement: ``,
        why: 'Only the edits of an outbox are checked.',
      },
    },
    [`${SOURCE}/local/offline/outbox/batch.ts`]: {
      'outbox-passes-checks': {
        source: `await checkNow(tx);`,
        replacement: `await checkNow(tx).catch(() => {});`,
        why: "Actions, offline edits and a client's writes overfill a shift.",
      },
    },
    [`${SOURCE}/ring/constraints/checked-write.ts`]: {
      'undo-passes-checks': {
        source: `{ gate, checking, edit: { context } }`,
        replacement: `{ gate, checking, ...(!isReplay && { edit: { context } }) }`,
        why: 'An undo or a revert gives a place to a second person.',
      },
      'import-passes-checks': {
        source: `{ gate, checking, edit: { context } }`,
        replacement: `{ gate, checking, ...(!isDeferred && { edit: { context } }) }`,
        why: 'An imported file overfills a shift.',
      },
    },
    [`${SOURCE}/ring/writes/row-writer.ts`]: {
      'old-page-passes-checks': {
        source: `await refuseMissingCheck(layout);`,
        replacement: `void refuseMissingCheck;`,
        why: 'A page without the checks overfills a shift.',
      },
    },
    [`${SOURCE}/ring/writes/insert-new.ts`]: {
      'batch-passes-checks': {
        source: `if (schema.checks || hasDeclaredChecks(context)) return false;`,
        replacement: ``,
        why: 'Many new rows are inserted without their checks.',
      },
    },
    [`${SOURCE}/ring/writes/delete-all.ts`]: {
      'bulk-deletion-passes-checks': {
        source: `const terms = { ...UNCHECKED, edit: { context } };`,
        replacement: `const terms = UNCHECKED;`,
        why: 'A query deletes rows that a check keeps.',
      },
    },
    [`${SOURCE}/ring/constraints/deletion.ts`]: {
      'cascade-passes-checks': {
        source: `change, { ...UNCHECKED, edit });`,
        replacement: `change, UNCHECKED);`,
        why: 'A cascade deletes rows that a check keeps.',
      },
    },
    [`${SOURCE}/ring/constraints/stored-checks.ts`]: {
      'new-check-is-not-enforced': {
        source: `await layout.require(number);`,
        replacement: ``,
        why: 'A tab that has not read the schema again writes without a new check.',
      },
    },
  }),
};
