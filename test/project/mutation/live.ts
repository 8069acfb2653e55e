import { mutantsOf, type Area } from './mutant.ts';

/** What a live function and the condition `in` return. (src/services/collections, src/services/access) */
export const liveArea: Area = {
  name: 'live',
  tests: [
    'test/services/collections/live/live.test.ts',
    'test/services/collections/live/closed-copies.test.ts',
    'test/services/collections/lists.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/collections/live/wide-reads.ts': {
      'live-starves': {
        source: `this.#tornCount < TORN_COUNT_MAX`,
        replacement: `true`,
        why: 'Nothing shows while each commit makes the function read another row.',
      },
    },
    'src/services/collections/live/live.ts': {
      'live-shows-torn-run': {
        source: `if (run.isTorn) continue;`,
        replacement: ``,
        why: 'A result mixes two snapshots.',
      },
      'live-without-identity': {
        source: `shareParts(former.value, result.value, keys)`,
        replacement: `result.value`,
        why: 'Views redraw every row after each change.',
      },
      'live-keeps-denied-value': {
        source: `isLost ? undefined : former.value`,
        replacement: `former.value`,
        why: "A removed person's page goes on showing the rows.",
      },
      'live-runs-once': {
        source: `else if (this.#run?.isOutdated)`,
        replacement: `else if (false)`,
        why: 'The function does not run again when a row changes.',
      },
    },
    'src/services/collections/local/offline/disk/joins.ts': {
      'live-joins-other-moments': {
        source: `revisions.get(name) === revision`,
        replacement: `revisions.has(name)`,
        why: 'An offline join shows half a commit after one copy has advanced alone.',
      },
      'closed-copies-fall-behind': {
        source: `COMPANION_COUNT_MAX = 16`,
        replacement: `COMPANION_COUNT_MAX = 0`,
        why: 'A join fails offline after a page has opened only one of its collections.',
      },
    },
    'src/services/collections/live/draw-pending.ts': {
      'live-without-pending': {
        source: `if (own === page || isObserved || tellsPending) return own;`,
        replacement: `return page;`,
        why: 'An edit shows only when it is committed.',
      },
    },
    'src/services/collections/live/table-watch.ts': {
      'observer-misses-version': {
        source: `latestVersion(table.context.store, table.name)?.version,`,
        replacement: ``,
        why: 'An old page shows no rows for a renamed field, and no error.',
      },
    },
    'src/services/collections/live/live-run.ts': {
      'live-shares-rows': {
        source: `rows: rows.map(copyOf), end`,
        replacement: `rows, end`,
        why: 'A function that changes a row changes what its next run reads.',
      },
    },
    'src/services/collections/ring/queries/ring-watch.ts': {
      'live-misses-schema': {
        source: `new Map([[context.layout.name, false]])`,
        replacement: `new Map<string, boolean>()`,
        why: 'A live function goes on reading an index that is no longer maintained.',
      },
    },
    'src/services/access/gateway/reads.ts': {
      'live-shows-hidden-row': {
        source: `this.visible(unlessOutdated(this.#context, this.#options, outcome.page.rows))`,
        replacement: `outcome.page.rows`,
        why: 'A client gets any row whose key it knows.',
      },
    },
    'src/services/collections/model/queries/merged-spans.ts': {
      'merged-cursor-ignores-order': {
        source: `isBehind = compareKeys(encodeKey([own]), encodeKey([value])) < 0;`,
        replacement: `isBehind = !reverse;`,
        why: 'Pages that are ordered by a listed field skip rows.',
      },
    },
    'src/services/collections/ring/queries/read-steps.ts': {
      'merged-page-too-short': {
        source: `after === undefined ? limit : limit + 1`,
        replacement: `limit`,
        why: 'The last row of a page uses up the place that shows whether there is another.',
      },
    },
  }),
};

/** What keeps the values of a live function those of committed states. (src/services/collections) */
export const wholeLiveArea: Area = {
  name: 'whole-live',
  tests: ['test/services/collections/live/whole-commits.sim.test.ts'],
  mutants: mutantsOf({
    'src/services/collections/ring/queries/ring-watch.ts': {
      'live-without-check': {
        source: `(await this.#catchUp(only))`,
        replacement: `true`,
        why: 'A live function shows the share of a commit that one run has reported.',
      },
    },
  }),
};

/** The results and ids of actions. (src/services/collections, src/services/access) */
export const resultsArea: Area = {
  name: 'results',
  tests: ['test/services/collections/offline/results.test.ts'],
  mutants: mutantsOf({
    'src/services/access/gateway/writes.ts': {
      'result-without-rule': {
        source: `!returns || returned === undefined`,
        replacement: `returned === undefined`,
        why: 'An existing action sends hidden rows to its caller.',
      },
    },
    'src/services/collections/local/offline/disk/disk.ts': {
      'result-stays-in-sender': {
        source: `for (const result of results) tx.put(resultKey(result.position), result);`,
        replacement: ``,
        why: 'A tab gets no result if another tab has sent its action.',
      },
    },
    'src/services/collections/local/offline/outbox/action-ids.ts': {
      'ids-change-in-retry': {
        source: `action.creation ?? idOf(action)`,
        replacement: `idOf(action)`,
        why: 'A retried action creates other rows than its dependents name.',
      },
      'ids-of-another-device': {
        source: `(device ?? writer)`,
        replacement: `writer`,
        why: 'A client makes the gateway draw the ids of another client.',
      },
    },
  }),
};
