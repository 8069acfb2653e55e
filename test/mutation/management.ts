import type { Area } from './mutant.ts';

/** The convergence rules, the fencing of actions, and the merging of answers. (src/management) */
export const managementArea: Area = {
  name: 'management',
  tests: ['test/management/rules.test.ts', 'test/management/ring-loops.test.ts', 'test/management/sql.test.ts'],
  mutants: [
{
name: "acts-on-two-samples", file: "src/management/loop/rules.ts", source: "const MISSES_NEEDED = 3;", replacement: "const MISSES_NEEDED = 2;", why: "Rule 1: a short disturbance moves the actuator." },
{
name: "no-smoothing", file: "src/management/loop/rules.ts", source: "this.#samples.length < WINDOW ? sample : median(this.#samples)", replacement: "sample", why: "Rule 1: one good sample hides a lasting fault." },
{
name: "unbounded-step", file: "src/management/loop/rules.ts", source: "clamp(change, -stepMax, stepMax)", replacement: "change", why: "Rule 2: one step crosses the whole range." },
{
name: "no-settling", file: "src/management/loop/runner.ts", source: "if (isPaused) return this.#show(pause.state, pause.reason);", replacement: "", why: "Rule 2: the loop acts again before its step has had an effect." },
{
name: "old-samples-count", file: "src/management/loop/runner.ts", source: "    this.#hysteresis.reset();\n    this.#isUrgent = pause.state", replacement: "    this.#isUrgent = pause.state", why: "Rule 2: samples from before a step justify the next one." },
{
name: "two-owners", file: "src/management/loop/loop-set.ts", source: "owner && this.#isOwnershipChecked", replacement: "owner && !this.#isOwnershipChecked", why: "Rule 3: two loops fight over one actuator." },
{
name: "fast-outer-loop", file: "src/management/loop/rules.ts", source: "OUTER_SLOWNESS_MIN = 5;", replacement: "OUTER_SLOWNESS_MIN = 1;", why: "Rule 3: a goal moves before the inner loop has reached it." },
{
name: "domain-ignores-holder", file: "src/management/loop/domain-gate.ts", source: "line.find(turn => turn.holdsUntilMs > nowMs) ?? line[0]", replacement: "line[0]", why: "Rule 4: a loop of a higher rank acts while another action settles." },
{
name: "domain-ignores-rank", file: "src/management/loop/domain-gate.ts", source: "RANKS.indexOf(a.claimant.rank) - RANKS.indexOf(b.claimant.rank)", replacement: "0", why: "Rule 4: repair waits behind balance." },
{
name: "domain-of-host-only", file: "src/management/ring/merges.ts", source: "blocker: a.blocker ?? b.blocker", replacement: "blocker: null", why: "Rule 4: a ring loop acts while a tab loop settles in another tab." },
{
name: "half-of-the-tabs-suffice", file: "src/management/loop/rules.ts", source: "COVERAGE_MIN = 0.9;", replacement: "COVERAGE_MIN = 0.5;", why: "Rule 5: a loop acts on the answers of a part of the ring." },
{
name: "poor-sample-counts", file: "src/management/loop/runner.ts", source: "return senses.flaw ?? sample;", replacement: "return sample;", why: "Rule 5: an incomplete sample leads to an action." },
{
name: "acts-in-a-merge", file: "src/management/ring/merges.ts", source: "a.isMerging || b.isMerging", replacement: "a.isMerging && b.isMerging", why: "Rule 5: a loop acts while rings merge." },
{
name: "acts-without-majority", file: "src/management/ring/member.ts", source: "ring.missing !== null", replacement: "false", why: "Rule 5: a loop acts while keys have no majority." },
{
name: "repair-waits-for-all", file: "src/management/ring/ring-site.ts", source: "this.#loop.claimant.rank === 'repair'", replacement: "false", why: "Rule 5: repair stops when it is needed most." },
{
name: "harm-is-not-counted", file: "src/management/loop/watchdog.ts", source: "distance > last.distance ? dog.worseCount + 1 : 0", replacement: "0", why: "Rule 6: a harmful loop runs to its limit." },
{
name: "restores-a-bad-setting", file: "src/management/loop/watchdog.ts", source: "steps.at(-STRIKES)", replacement: "steps.at(-1)", why: "Rule 6: two harmful steps stay in force." },
{
name: "swings-for-ever", file: "src/management/loop/watchdog.ts", source: "if (reversals.length < STRIKES) return null;", replacement: "if (reversals.length < 99) return null;", why: "Rule 6: an oscillation never ends." },
{
name: "reversals-never-expire", file: "src/management/loop/watchdog.ts", source: "period - step.period < REVERSAL_PERIODS", replacement: "period >= step.period", why: "Rule 6: a loop that follows a changing load is suspended." },
{
name: "pause-does-not-double", file: "src/management/loop/watchdog.ts", source: "2 ** Math.min(earlier, DOUBLINGS_MAX)", replacement: "1", why: "Rule 6: a harmful loop returns every minute." },
{
name: "moves-are-free", file: "src/management/loop/rules.ts", source: "before - after > move", replacement: "before - after > 0", why: "Rule 7: things move for ever smaller gains." },
{
name: "applies-before-commit", file: "src/management/loop/runner.ts", source: "    await this.#site.commit(record, entry);", replacement: "    void this.#site.commit(record, entry).catch(() => {});", why: "A replaced host applies an action that was never committed." },
{
name: "ledger-accepts-old-host", file: "src/management/ring/ledger.ts", source: "if (epoch < state.epoch) return false;", replacement: "", why: "Two hosts decide on the same state." },
{
name: "tab-accepts-old-host", file: "src/management/ring/member.ts", source: "if (epoch < known) {", replacement: "if (epoch < 0) {", why: "A late action of a replaced host undoes a newer one." },
{
name: "applies-twice", file: "src/management/ring/member.ts", source: "this.#applied.get(id) ?? actuate", replacement: "actuate", why: "A tab repeats an action that a new host resends." },
{
name: "pending-action-is-lost", file: "src/management/loop/runner.ts", source: "if (this.#record.pending) await this.#resume();", replacement: "", why: "An action is committed, and never applied." },
{
name: "cut-groups-return", file: "src/management/aggregation/groups.ts", source: "if (cut !== null && name >= cut) continue;", replacement: "", why: "A group that one merge has dropped is reported with too few tabs." },
]};
