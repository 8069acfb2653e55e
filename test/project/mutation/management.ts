import { mutantsOf, type Area } from './mutant.ts';

/** The convergence rules, the fencing of actions, and the merging of answers. (src/services/management) */
export const managementArea: Area = {
  name: 'management',
  tests: [
    'test/services/management/rules.test.ts',
    'test/services/management/ring-loops.test.ts',
    'test/services/management/sql.test.ts',
  ],
  mutants: mutantsOf({
    'src/services/management/loop/rules.ts': {
      'acts-on-two-samples': {
        source: 'const MISSES_NEEDED = 3;',
        replacement: 'const MISSES_NEEDED = 2;',
        why: 'Rule 1: a short disturbance moves the actuator.',
      },
      'no-smoothing': {
        source: 'this.#samples.length < WINDOW ? sample : median(this.#samples)',
        replacement: 'sample',
        why: 'Rule 1: one good sample hides a lasting fault.',
      },
      'unbounded-step': {
        source: 'clamp(change, -stepMax, stepMax)',
        replacement: 'change',
        why: 'Rule 2: one step crosses the whole range.',
      },
      'fast-outer-loop': {
        source: 'OUTER_SLOWNESS_MIN = 5;',
        replacement: 'OUTER_SLOWNESS_MIN = 1;',
        why: 'Rule 3: a goal moves before the inner loop has reached it.',
      },
      'half-of-the-tabs-suffice': {
        source: 'COVERAGE_MIN = 0.9;',
        replacement: 'COVERAGE_MIN = 0.5;',
        why: 'Rule 5: a loop acts on the answers of a part of the ring.',
      },
      'moves-are-free': {
        source: 'before - after > move',
        replacement: 'before - after > 0',
        why: 'Rule 7: things move for ever smaller gains.',
      },
    },
    'src/services/management/loop/runner.ts': {
      'no-settling': {
        source: 'if (isPaused) return this.#show(pause.state, pause.reason);',
        replacement: '',
        why: 'Rule 2: the loop acts again before its step has had an effect.',
      },
      'old-samples-count': {
        source: '    this.#hysteresis.reset();\n    this.#isUrgent = pause.state',
        replacement: '    this.#isUrgent = pause.state',
        why: 'Rule 2: samples from before a step justify the next one.',
      },
      'poor-sample-counts': {
        source: 'return senses.flaw ?? sample;',
        replacement: 'return sample;',
        why: 'Rule 5: an incomplete sample leads to an action.',
      },
      'applies-before-commit': {
        source: '    await this.#site.commit(record, entry);',
        replacement: '    void this.#site.commit(record, entry).catch(() => {});',
        why: 'A replaced host applies an action that was never committed.',
      },
      'pending-action-is-lost': {
        source: 'if (this.#record.pending) await this.#resume();',
        replacement: '',
        why: 'An action is committed, and never applied.',
      },
    },
    'src/services/management/loop/loop-set.ts': {
      'two-owners': {
        source: 'owner && this.#isOwnershipChecked',
        replacement: 'owner && !this.#isOwnershipChecked',
        why: 'Rule 3: two loops fight over one actuator.',
      },
    },
    'src/services/management/loop/domain-gate.ts': {
      'domain-ignores-holder': {
        source: 'line.find(turn => turn.holdsUntilMs > nowMs) ?? line[0]',
        replacement: 'line[0]',
        why: 'Rule 4: a loop of a higher rank acts while another action settles.',
      },
      'domain-ignores-rank': {
        source: 'RANKS.indexOf(a.claimant.rank) - RANKS.indexOf(b.claimant.rank)',
        replacement: '0',
        why: 'Rule 4: repair waits behind balance.',
      },
    },
    'src/services/management/ring/merges.ts': {
      'domain-of-host-only': {
        source: 'blocker: a.blocker ?? b.blocker',
        replacement: 'blocker: null',
        why: 'Rule 4: a ring loop acts while a tab loop settles in another tab.',
      },
      'acts-in-a-merge': {
        source: 'a.isMerging || b.isMerging',
        replacement: 'a.isMerging && b.isMerging',
        why: 'Rule 5: a loop acts while rings merge.',
      },
    },
    'src/services/management/ring/member.ts': {
      'acts-without-majority': {
        source: 'ring.missing !== null',
        replacement: 'false',
        why: 'Rule 5: a loop acts while keys have no majority.',
      },
      'tab-accepts-old-host': {
        source: 'if (epoch < known) {',
        replacement: 'if (epoch < 0) {',
        why: 'A late action of a replaced host undoes a newer one.',
      },
      'applies-twice': {
        source: 'this.#applied.get(id) ?? actuate',
        replacement: 'actuate',
        why: 'A tab repeats an action that a new host resends.',
      },
    },
    'src/services/management/ring/ring-site.ts': {
      'repair-waits-for-all': {
        source: "this.#loop.claimant.rank === 'repair'",
        replacement: 'false',
        why: 'Rule 5: repair stops when it is needed most.',
      },
    },
    'src/services/management/loop/watchdog.ts': {
      'harm-is-not-counted': {
        source: 'distance > last.distance ? dog.worseCount + 1 : 0',
        replacement: '0',
        why: 'Rule 6: a harmful loop runs to its limit.',
      },
      'restores-a-bad-setting': {
        source: 'steps.at(-STRIKES)',
        replacement: 'steps.at(-1)',
        why: 'Rule 6: two harmful steps stay in force.',
      },
      'swings-for-ever': {
        source: 'if (reversals.length < STRIKES) return null;',
        replacement: 'if (reversals.length < 99) return null;',
        why: 'Rule 6: an oscillation never ends.',
      },
      'reversals-never-expire': {
        source: 'period - step.period < REVERSAL_PERIODS',
        replacement: 'period >= step.period',
        why: 'Rule 6: a loop that follows a changing load is suspended.',
      },
      'pause-does-not-double': {
        source: '2 ** Math.min(earlier, DOUBLINGS_MAX)',
        replacement: '1',
        why: 'Rule 6: a harmful loop returns every minute.',
      },
    },
    'src/services/management/ring/ledger.ts': {
      'ledger-accepts-old-host': {
        source: 'if (epoch < state.epoch) return false;',
        replacement: '',
        why: 'Two hosts decide on the same state.',
      },
    },
    'src/services/management/aggregation/groups.ts': {
      'cut-groups-return': {
        source: 'if (cut !== null && name >= cut) continue;',
        replacement: '',
        why: 'A group that one merge has dropped is reported with too few tabs.',
      },
    },
  }),
};
