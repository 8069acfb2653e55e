import { mutantsOf, type Area } from './mutant.ts';

/** What makes an offline action commit exactly once, and show exactly once. (src/services/collections/local/offline) */
export const offlineArea: Area = {
  name: 'offline',
  tests: [
    'test/services/collections/row-cache.test.ts',
    'test/services/collections/offline/own-writes.test.ts',
    'test/services/collections/offline/storm.test.ts',
    'test/services/collections/offline/dependencies.test.ts',
    'test/services/collections/offline/unseen-changes.test.ts',
    'test/services/collections/offline/reports.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/collections/ring/row-cache.ts': {
      'cache-follows-late-report': {
        source: `(!ahead || isSameValue(row, ahead.row))`,
        replacement: `true`,
        why: 'An observation that lags behind a read takes a row back in time.',
      },
      'cache-ignores-gap': {
        source: `if (!changes.every(isPlain)) part.isStale = true;`,
        replacement: ``,
        why: 'A change that an observation has missed never reaches the copy.',
      },
    },
    'src/services/collections/local/offline/outbox/unseen-changes.ts': {
      'write-replaces-unseen-value': {
        source: `if (await hasUnseenValue(`,
        replacement: `if (false && await hasUnseenValue(`,
        why: "An edit from the train replaces another person's newer one.",
      },
      'cascade-takes-unseen-row': {
        source: `for (const child of log.cascaded) {`,
        replacement: `for (const child of log.cascaded.slice(0, 0)) {`,
        why: "An offline deletion takes another person's new comment with it.",
      },
      'own-value-is-conflict': {
        source: `if (before === null || before === shown) return true;`,
        replacement: ``,
        why: "An edit is rejected for what its own browser's earlier edit has stored.",
      },
    },
    'src/services/collections/local/offline/outbox/dependencies.ts': {
      'retry-builds-on-newer-edits': {
        source: `...action.expected, settled: last }`,
        replacement: `...action.expected }`,
        why: 'The older values of a retried edit replace those of a later edit, or of its rejection.',
      },
    },
    'src/services/collections/local/offline/outbox/seen-values.ts': {
      'retry-sees-what-arrives-later': {
        source: `const committed = replaced?.has(key) ? replaced.get(key) : table.committed(key);`,
        replacement: `const committed = table.committed(key);`,
        why: 'A retry that waits for the line replaces a change that its user has not been shown.',
      },
      'retry-sees-pending-edits': {
        source: `return { shown: committed, committed, stored };`,
        replacement: `return { shown: table.row(key, true), committed, stored };`,
        why: "A retry replaces the user's newer text, which its rejection has not shown.",
      },
    },
    'src/services/collections/local/offline/outbox/joined-edits.ts': {
      'retry-waits-for-any-edit': {
        source: `if (!rejectionJoinedBy(action, [grown])) continue;`,
        replacement: ``,
        why: 'A retry does not resolve while the browser is offline.',
      },
      'later-edit-passes-rejection': {
        source: `if (!expected || name === 'delete') return undefined;`,
        replacement: `if (!expected || name !== '') return undefined;`,
        why: "A slider that passes another person's value replaces it.",
      },
    },
    'src/services/collections/local/offline/outbox/rejection-reports.ts': {
      'earlier-rejection-is-untold': {
        source: `if (others.length === 0) return;`,
        replacement: `if (others.length >= 0) return;`,
        why: 'Nobody hears that an edit of an earlier visit was rejected.',
      },
    },
    'src/services/collections/local/offline/disk/disk.ts': {
      'cancelled-action-commits': {
        source: `if (!isRejection && actions.some(`,
        replacement: `if (false && actions.some(`,
        why: 'An action that was cancelled during its transaction commits.',
      },
    },
    'src/services/collections/local/offline/outbox/overlay.ts': {
      'child-of-stranger': {
        source: `!this.#creators.has(name) || written.has(name)`,
        replacement: `true`,
        why: 'A row refers to the row that has taken the key of its rejected parent.',
      },
    },
    'src/services/collections/local/offline/offline-collection.ts': {
      'own-write-unseen': {
        source: `if (!keys.some(key => table.isPending(key))) return true;`,
        replacement: `return true;`,
        why: 'A read misses a write that this tab has awaited.',
      },
    },
    'src/services/collections/local/offline/copy/table.ts': {
      'edit-follows-outbox-read': {
        source: `if (!isUnseen) this.doubt(key);`,
        replacement: `this.doubt(key);`,
        why: "An edit goes to another person's row, which only the outbox has met.",
      },
    },
    'src/services/collections/local/offline/outbox/batch.ts': {
      'outbox-no-counter': {
        source: `receipts.verdictOf(action, doubted) !== 'open'`,
        replacement: `false`,
        why: 'A tab that crashes after its commit leaves an action that is committed again.',
      },
    },
    'src/services/collections/local/offline/synchronizer.ts': {
      'overlay-dropped-early': {
        source: `await RingCopy.read(copies.map(({ ring }) => ring));`,
        replacement: `await RingCopy.read(copies.flatMap(({ ring }) => (sent[0] && ring.isRead ? [] : ring)));`,
        why: 'An action leaves the overlay before the rows include its commit, so it vanishes for a moment.',
      },
      'outbox-two-senders': {
        source: `await this.#ports.device.exclusively(`,
        replacement: `await ((work: () => Promise<void>) => work())(`,
        why: 'Two tabs of one browser send the same actions at the same time.',
      },
    },
  }),
};

/** Each rule of dependent edits. The model must catch its removal by itself. */
export const dependenciesArea: Area = {
  name: 'dependencies',
  tests: ['test/services/collections/model/model.test.ts'],
  mutants: mutantsOf({
    'src/services/collections/local/offline/outbox/dependencies.ts': {
      'new-row-without-id': {
        source: `step.row ? withCreations(after, [own]) : after`,
        replacement: `after`,
        why: 'An edit of a pending row is rejected, because the commit has given the row another id.',
      },
      'edit-after-rejection': {
        source: `by !== undefined && isRejected(by)`,
        replacement: `false`,
        why: 'An edit applies although the one that has created or moved its row was rejected.',
      },
      'edit-of-another-row': {
        source: `if (before && known && isAnotherRow(before, known, own))`,
        replacement: `if (false)`,
        why: 'An edit applies to a row that has taken the key of the row that its author saw.',
      },
      'put-disowns-row': {
        source: `known?.creation === null ?`,
        replacement: `false ?`,
        why: 'An edit is rejected, because an earlier put has replaced a row instead of creating it.',
      },
      'found-row-never-adopted': {
        source: `isSameRun || use === 'replaced'`,
        replacement: `use === 'replaced'`,
        why: 'An edit of a counter is rejected, because another person has created the counter first.',
      },
      'replaced-row-not-adopted': {
        source: `isSameRun || use`,
        replacement: `isSameRun || false && use`,
        why: 'An edit is rejected, because an action has replaced a row instead of creating it.',
      },
      'lost-claim-adopts-row': {
        source: `record.outline(seen) === outline`,
        replacement: `true`,
        why: "After an action has lost a claim, later edits change the winner's row.",
      },
      'silent-claim-adopts-row': {
        source: `record.hasWritten ||`,
        replacement: `true ||`,
        why: "After an action has found its row taken and done nothing, later edits change another person's row.",
      },
      'shifted-id-keeps-row': {
        source: `record.hasUnnamedKey(row) && mayBeShifted(row)`,
        replacement: `false`,
        why: 'An edit reaches the row that has got its id after the ids have shifted.',
      },
      'promised-row-created-later': {
        source: `known?.isPromised && !met.has(known)`,
        replacement: `false`,
        why: 'A put creates the row that the commit of an action has left out.',
      },
      'child-of-promised-row': {
        source: `await checkParents(context, before, after);`,
        replacement: ``,
        why: 'A row refers to the row of the person who has won a claim.',
      },
      'read-of-promised-row': {
        source: `record.hasWritten ? seen : []`,
        replacement: `[]`,
        why: 'An action bases its writes on the row of the person who has won a claim.',
      },
      'retry-without-dependents': {
        source: `|| action.seen?.some(({ by }) => ids.has(by))`,
        replacement: ``,
        why: 'A retry leaves the dependents of its action rejected.',
      },
      'retry-changes-ids': {
        source: `rejected.creation ?? idOf(rejected)`,
        replacement: `undefined`,
        why: 'A retried action creates other rows than its dependents name.',
      },
    },
  }),
};
