import { mutantsOf, type Area } from './mutant.ts';

/** What keeps the rows of a group among its members. (src/services/access) */
export const groupsArea: Area = {
  name: 'groups',
  tests: [
    'test/services/access/groups/writes.test.ts',
    'test/services/access/groups/reads.test.ts',
    'test/services/access/groups/members.test.ts',
    'test/services/access/groups/recovery.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/access/gateway/rules.ts': {
      'level-of-any-group': {
        source: `return levelIn(user, isRecord(subject) ? subject[group] : undefined);`,
        replacement: `return highestGroupLevel(user);`,
        why: 'The admin of one group writes in all groups.',
      },
      'move-without-delete': {
        source: `check(remove, before, undefined);`,
        replacement: ``,
        why: 'A writer takes rows out of a group, although only its admins may delete.',
      },
      'no-group-is-denied': {
        source: `highestGroupLevel(user)) : [];`,
        replacement: `highestGroupLevel(user)) : null;`,
        why: 'A person without groups gets errors in place of empty lists.',
      },
      'cascade-into-foreign-group': {
        source: `!action && changes.some(isForeign)`,
        replacement: `false`,
        why: 'A former member deletes the rows of a group through their parent.',
      },
      'action-in-foreign-group': {
        source: `action?.group !== undefined && changes.some(isForeign)`,
        replacement: `false`,
        why: 'A caller names their own group, and the id of a foreign row.',
      },
    },
    'src/services/access/gateway/group-rules.ts': {
      'reference-across-groups': {
        source: `group === groupOf(child, row)`,
        replacement: `true`,
        why: 'An outsider detects a row of a group, and blocks its deletion.',
      },
    },
    'src/services/access/gateway/rosters.ts': {
      'membership-change-unheard': {
        source: `noteChange(tx, person),`,
        replacement: ``,
        why: 'A removed member keeps getting the rows of the group.',
      },
      'merge-undoes-leaving': {
        source: ` || rows.has(MARK + row.id)`,
        replacement: ``,
        why: 'A merge brings back a removed member.',
      },
      'merge-undoes-demotion': {
        source: `rows.has(MARK + String(row.grant))`,
        replacement: `false`,
        why: 'A merge gives a demoted member a higher level again.',
      },
    },
    'src/services/access/gateway/group-invitations.ts': {
      'group-invitation-outlives-admin': {
        source: `isEntitled && isOpen`,
        replacement: `isOpen`,
        why: 'A removed admin of a group comes back with an invitation from before.',
      },
      'newcomers-always': {
        source: `!application.person && !takesNewcomers`,
        replacement: `false`,
        why: 'Anybody who may create a group adds strangers to the network.',
      },
      'newcomer-is-reader': {
        source: `level: 'visitor', label`,
        replacement: `level: 'reader', label`,
        why: 'An invitation to a group gives a stranger all rows that readers of the network see.',
      },
    },
    'src/services/access/gateway/group-registry.ts': {
      'removed-member-returns': {
        source: `before.invitation && person !== actor?.id`,
        replacement: `before.invitation && false`,
        why: 'A removed member accepts the same invitation again.',
      },
      'last-admin-leaves': {
        source: `isLeaving && !(await hasOther('reader'))`,
        replacement: `isLeaving`,
        why: 'A group has members, but nobody who can remove one.',
      },
    },
    'src/services/collections/local/offline/disk/rights.ts': {
      'unopened-copy-stays': {
        source: `isLower(user.groups[group], former)`,
        replacement: `false`,
        why: "A group's rows stay on the disk of a former member.",
      },
    },
  }),
};
