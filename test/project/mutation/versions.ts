import { mutantsOf, type Area } from './mutant.ts';

const COLLECTIONS = 'src/services/collections';

/** What keeps old pages from breaking rules, and reads from seeing half a commit. */
export const versionsArea: Area = {
  name: 'versions',
  tests: [
    'test/services/collections/versions/deploys.test.ts',
    'test/services/collections/versions/older-files.test.ts',
    'test/services/collections/versions/old-pages.test.ts',
    'test/services/collections/versions/whole-commits.sim.test.ts',
  ],
  mutants: mutantsOf({
    [`${COLLECTIONS}/model/schema/versions.ts`]: {
      'old-page-bypasses-constraint': {
        source: `if (filled === undefined) continue;`,
        replacement: `continue;`,
        why: 'An old page writes a row that is exempt from the constraint on its renamed field.',
      },
      'old-query-finds-nothing': {
        source: `if (lost === undefined) return;`,
        replacement: `return;`,
        why: 'An old page’s query of a renamed field silently misses the upgraded rows.',
      },
    },
    [`${COLLECTIONS}/local/offline/outbox/sender.ts`]: {
      'old-page-rejects-its-edits': {
        source: `if (needsNewPage(error)) throw error;`,
        replacement: ``,
        why: 'An old page rejects the pending edits that a new page could commit.',
      },
    },
    [`${COLLECTIONS}/local/offline/outbox/older-edits.ts`]: {
      'patch-without-its-row': {
        source: `return isSmall ? { base: { row, values } } : {};`,
        replacement: `return {};`,
        why: 'A pending patch of a field that `upgrade` converts is rejected.',
      },
    },
    'src/services/access/gateway/writes.ts': {
      'gateway-drops-field': {
        source: `if (action.ignored) throw error;`,
        replacement: `if (action.ignored) return;`,
        why: 'A gateway commits a row without a field that only the client knows.',
      },
    },
    [`${COLLECTIONS}/import-export/import-plan.ts`]: {
      'import-ignores-constraints': {
        source: `if ('refused' in order) {`,
        replacement: `if ('refused' in order && false) {`,
        why: 'An import does not name the line that breaks a constraint.',
      },
    },
    [`${COLLECTIONS}/ring/queries/ring-query.ts`]: {
      'rows-read-run-by-run': {
        source: `await readWhole(ranges, call)`,
        replacement: `await Promise.all(ranges.map(async range => (await range.read()).found))`,
        why: 'SQL and exports see half a transaction, and `all` misses a row that moves.',
      },
    },
    [`${COLLECTIONS}/sql/whole-copies.ts`]: {
      'sql-trusts-changed-copies': {
        source: `if (!whole) return copies;`,
        replacement: `return copies;`,
        why: 'SQL reads copies that have only a part of a commit.',
      },
    },
  }),
};
