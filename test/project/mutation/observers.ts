import { mutantsOf, type Area } from './mutant.ts';

/** What observers of keys are told. (src/core/replication/observe-*.ts) */
export const observersArea: Area = {
  name: 'observers',
  tests: [
    'test/core/replication/observation/observe-key.test.ts',
    'test/core/replication/observation/observe-server.test.ts',
    'test/core/replication/content/overtaken.test.ts',
    'test/core/replication/observation/observe-cost.sim.test.ts',
    'test/core/replication/observation/observe-tellers.sim.test.ts',
    'test/core/replication/observation/crowd.sim.test.ts',
    'test/services/collections/watchers/run-checkpoint.test.ts',
    'test/services/collections/watchers/watchers.test.ts',
  ],
  mutants: mutantsOf({
    'src/core/replication/observation/observe-key.ts': {
      'leap-is-no-gap': {
        source: `const isNext = counter <= this.#knownUntil(next) + 1;`,
        replacement: `const isNext = counter > 0;`,
        why: 'What the owner has missed the observer misses, and does not know.',
      },
      'forgotten-deletion-proves-all': {
        source: `return this.#hasValue ? this.counter : Math.max(`,
        replacement: `return Math.max(`,
        why: 'A key that had a value has been deleted at least, and that was not told.',
      },
      'resumed-as-if-nothing-was': {
        source: `this.#isGapDue = isOther || next > this.counter + 1;`,
        replacement: `this.#isGapDue = isOther;`,
        why: 'What was written while the peer was away is not told, and not missed.',
      },
    },
    'src/core/replication/observation/observe-server.ts': {
      'older-commit-not-told': {
        source: `  onConfirmed(item: Item, out: ReplicaOut): void {
    this.#reportItem(item, out);`,
        replacement: `  onConfirmed(item: Item, out: ReplicaOut): void {
    if (this.#byKey.size < 0) this.#reportItem(item, out);`,
        why: 'Of two versions that come in the wrong order the first is lost.',
      },
      'lock-is-no-news': {
        source: `if (isFull || locks.pendingCounter(key) < before) open.push(key);`,
        replacement: `if (isFull) open.push(key);`,
        why: 'A version that is about to be applied counts as one that nobody has.',
      },
      'replaced-owner-keeps-silent': {
        source: `if (!known || holdingReplicas(known).length > 0) continue;`,
        replacement: `if (!known || known.view.epoch > 0) continue;`,
        why: 'Observers wait for news from a peer that hears of none.',
      },
    },
    'src/core/replication/observation/observe-stream.ts': {
      'deputy-says-nothing': {
        source: `if (latest > counter) this.note(id, latest, nowMs, delayMs);`,
        replacement: ``,
        why: 'The last change before whoever tells is gone is heard of with the next one.',
      },
      'one-message-a-change': {
        source: `if (length === KEYS_MAX) break;`,
        replacement: `if (length > 0) break;`,
        why: 'A transaction of 250 keys costs as many messages, one after the other.',
      },
    },
    'src/core/replication/observation/observe-client.ts': {
      'late-teller-stays': {
        source: `if (isLate && teller) this.#avoidOwner(observation, teller.owner, out);`,
        replacement: `if (isLate && !teller) this.#markUnsettled(observation, out);`,
        why: 'An observer without a link to it does not notice that it is gone.',
      },
      'observer-asks-others-for-what-it-holds': {
        source: `if (this.#hasActiveCell(observation.slot)) {`,
        replacement: `if (observation.slot < 0 && this.#hasActiveCell(observation.slot)) {`,
        why: 'Where three tabs hold everything, each change travels once more to each of them.',
      },
    },
    'src/core/replication/observation/crowd-catch-ups.ts': {
      'catch-up-trusts-teller': {
        source: `if (this.#includes(subject, found))`,
        replacement: `if (found)`,
        why: 'A crowd counts as caught up with a teller that has missed a commit.',
      },
    },
    'src/core/replication/observation/crowd-tree.ts': {
      'round-reorders-commits': {
        source: `changes: members[0]?.changes ?? [],`,
        replacement: `changes: members[0]?.changes.toReversed() ?? [],`,
        why: 'A crowd gets the later of two commits first, and never sees the earlier one.',
      },
      'hidden-phone-passes-on': {
        source: `const branches = arc.filter(([, , , isBranch]) => isBranch);`,
        replacement: `const branches = arc;`,
        why: 'A phone that may stop at any moment takes the reports of others with it.',
      },
    },
    'src/core/replication/observation/observe-range.ts': {
      'passed-rows-unconfirmed': {
        source: `if (!digests) return readLater();`,
        replacement: ``,
        why: 'A crowd shows the rows of a teller that has missed a commit.',
      },
    },
    'src/services/collections/ring/runs/run-checkpoint.ts': {
      'crowd-ignores-checkpoint': {
        source: `const count = reports.findLastIndex(({ digest }) => digest === digests[at]) + 1;`,
        replacement: `const count = reports.length;`,
        why: 'An observer shows each run as it was last reported, so one run can be ahead of another.',
      },
    },
  }),
};
