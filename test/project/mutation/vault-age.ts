import { mutantsOf, type Area } from './mutant.ts';

/** The stamps of a vault's items, and what short visits leave behind. */
export const vaultAgeArea: Area = {
  name: 'vault-age',
  tests: ['test/runtime/vault/stamps.sim.test.ts', 'test/runtime/vault/age.sim.test.ts'],
  mutants: mutantsOf({
    'src/core/replication/lineage/changes/inferred-base.ts': {
      'edit-passes-for-an-insertion': {
        source: `all.some(({ born }) => born !== 'after')`,
        replacement: `all.some(({ written }) => written !== 'after')`,
        why: 'An edit brings a deleted row back, and nothing is listed.',
      },
    },
    'src/runtime/vault/log/stamper.ts': {
      'commit-is-stamped-after-its-vote': {
        source: `isOfPart && number !== undefined ? { at: number } : {}`,
        replacement: `{}`,
        why: 'Both sides of a fork seem to have made a commit from before it.',
      },
      'moved-row-loses-its-stamp': {
        source: `isSameBytes(former.value, value) ? { at, born } : { born }`,
        replacement: `{ born }`,
        why: 'A split counts as an edit of each row that it moves.',
      },
    },
    'src/runtime/vault/repairs/mend-log.ts': {
      'generation-forgets-its-stamps': {
        source: `return { at: named(at), ...(born !== at && { born: named(born) }) };`,
        replacement: `return {};`,
        why: 'After a repair, all rows seem to be new.',
      },
    },
    'src/runtime/vault/log/log-history.ts': {
      'unlisted-runs-count-as-missing': {
        source: `last < (unlistedOf(log).get(other.head.peer) ?? 0)`,
        replacement: `false`,
        why: 'A very old copy is taken for a side of a fork.',
      },
    },
    'src/core/replication/content/collector.ts': {
      'deletions-wait-for-a-long-run': {
        source: `Math.max(out.now - config.deletedMs, Number.MIN_VALUE)`,
        replacement: `out.now - config.deletedMs`,
        why: 'Short visits never forget a deletion.',
      },
    },
    'src/services/collections/local/offline/outbox/sender.ts': {
      'pending-edit-trusts-its-upload': {
        source: `first?.files?.[0] ? await room.confirm(first, signal) : null`,
        replacement: `null`,
        why: 'An edit is rejected because others have collected its file.',
      },
    },
  }),
};
