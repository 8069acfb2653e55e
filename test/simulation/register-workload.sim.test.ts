import { expect } from 'chai';
import { FAULT_KINDS, type PeerMessage, type PeerResult } from '../../src/simulation/index.ts';
import { RegisterHistory } from './checkers/register-history.ts';
import { runOverlay, type OverlayRunOptions } from './workloads/overlay-run.ts';
import { shrinkRun } from './workloads/shrink.ts';
import { STORE_FAULT_KINDS } from '../../src/simulation/faults/fault-plan.ts';
import { isLong, long, seedsTo } from '../support/scale.ts';
import { anyone, AUTO, bytes, get, grow, put, settle } from '../core/scenario/helpers.ts';

const RUN: OverlayRunOptions = {
  nodes: 8,
  seed: 1,
  durationMs: 10_000,
  faults: [],
  workload: 'register',
  slotCount: 16,
  degree: 3,
  hasCodec: false,
};

/**
 * For tests of the workload itself, which need no long storm. The work goes on while the ring heals, for longer than
 * a link takes to fail.
 */
const BRIEF = isLong ? RUN : { ...RUN, durationMs: 4_000, network: { linkFailureMs: 3_000 } };

const ALL = [...FAULT_KINDS, ...STORE_FAULT_KINDS];

/** A defect: a replica says that it has never had anything. */
function forget(message: PeerMessage): PeerMessage {
  if (message.type !== 'route.answer' || message.payload.type !== 'replica.readOk') return message;
  const payload = { ...message.payload, version: null, floor: 0, value: null, hasValue: false };
  return { ...message, payload };
}

describe('the register workload', function () {
  this.timeout(120_000);

  // `register.sim.test.ts` has every operation acknowledged among stable peers.
  long(it)('finds nothing wrong in calm, and every operation is acknowledged', () => {
    const report = runOverlay({ ...RUN, hasCodec: true });
    expect(report.found).to.deep.equal([]);
    const { work } = report;
    expect(work['operationsTried']).to.be.above(300);
    expect(work['operationsAcknowledged']).to.equal(work['operationsTried']);
    expect(work['keyUnavailableMsMax']).to.equal(0);
    expect(work['views']).to.be.above(16); // The founder's, and what the joins have changed.
    expect(work['lostForGood']).to.equal(0);
  });

  // `overlay-run.sim.test.ts` repeats a run with lookups.
  long(it)('repeats itself from a seed, and from the plan it made', () => {
    const options = { ...BRIEF, faults: ALL };
    const report = runOverlay(options);
    expect(runOverlay(options)).to.deep.equal(report);
    expect(runOverlay({ ...options, faults: [], plan: report.plan })).to.deep.equal(report);
  });

  for (const degree of [3, 4, 5]) {
    const declare = degree === 4 ? it : long(it);
    for (const seed of seedsTo(2)) {
      declare(`is a register in a storm of all faults (degree ${degree}, seed ${seed})`, () => {
        const report = runOverlay({
          ...RUN,
          ...AUTO,
          degree,
          seed,
          faults: ALL,
          durationMs: 20_000,
        });
        expect(report.found).to.deep.equal([]);
        expect(Object.keys(report.faults)).to.include.members(['crash', 'disk', 'partition']);
        expect(report.work['operationsAcknowledged']).to.be.above(300);
      });
    }
  }

  const larger = { ...BRIEF, nodes: 12, durationMs: 20_000 };
  let calmHash: string | undefined;
  for (const kind of STORE_FAULT_KINDS) {
    long(it)(`lets ${kind} happen, and what happens bites`, () => {
      const faults = [kind] as const;
      const report = runOverlay({ ...larger, faults });
      expect(report.faults[kind]).to.be.above(0);
      expect(report.found).to.deep.equal([]);
      calmHash ??= runOverlay(larger).traceHash;
      expect(report.traceHash).to.not.equal(calmHash);
    });
  }

  it('loses peers for good, and never so many that data is lost', () => {
    const plan = Array.from({ length: 12 }, (_, i) => ({
      kind: 'loss' as const,
      atMs: 100 + 10 * i,
      place: 1 + (i % 8),
      pauseMs: 50,
    }));
    const report = runOverlay({ ...RUN, durationMs: 40_000, plan });
    expect(report.found).to.deep.equal([]);
    expect(report.faults['loss']).to.be.above(3);
    expect(report.work['lostForGood']).to.equal(report.faults['loss']);
  });

  it('keeps no peer away for good that the data cannot do without', () => {
    const plan = Array.from({ length: 7 }, (_, i) => ({
      kind: 'crash' as const,
      atMs: 1_000,
      place: 1 + i,
      downMs: i % 2 === 0 ? null : 14_000,
      isWiped: true,
    }));
    const report = runOverlay({ ...RUN, durationMs: 16_000, plan });
    expect(report.found).to.deep.equal([]);
    expect(report.work['operationsRefused'], 'what was asked meanwhile').to.be.above(0);
    expect(report.work['keyUnavailableMsMax']).to.be.within(10_000, 60_000);
  });

  // The tests of the history below find wrong versions, and `overlay-run.sim.test.ts` shrinks a run.
  long(it)('finds replicas that forget, and shrinks the run', () => {
    let count = 0;
    const options: OverlayRunOptions = {
      ...BRIEF,
      faults: ['drift'],
      tamper: (_, __, message) => (++count % 2 === 0 ? forget(message) : message),
    };
    const report = runOverlay(options);
    expect(report.found.some(({ check }) => check === 'register')).to.equal(true);
    let tries = 0;
    const small = shrinkRun(options, report, () => ++tries < 12);
    expect(small.report.violations).to.be.above(0);
    expect(small.options.plan).to.deep.equal([]);
    expect(small.options.workload).to.equal('register');
  });

  it('refuses in time while a majority of owners is away, and goes on when they are back', () => {
    const sim = grow(6, { seed: 5, degree: 3, slotCount: 8 });
    put(sim, anyone(sim), 'key', 'before');
    const keeper = anyone(sim).peer!.keeper!;
    const slot = keeper.placement.slotOf('key');
    const owners = new Set(
      sim.members
        .flatMap(host => [...(host.peer?.keeper?.slots() ?? [])])
        .filter(one => one.slot === slot)
        .flatMap(({ view }) => view.owners),
    );
    const away = sim.members.filter(({ id }) => owners.has(id)).slice(0, 2);
    for (const host of away) sim.crash(host);
    sim.run(8_000); // Until everybody has noticed, those with a link to a finger last.
    const caller = sim.members.find(({ id }) => !owners.has(id)) ?? anyone(sim);
    const results: PeerResult['type'][] = [];
    const beganMs = sim.nowMs;
    const note = ({ type }: PeerResult): void => void results.push(type);
    sim.call(caller, { type: 'get', key: 'key', isLocal: false }, note, 3_000);
    sim.call(caller, { type: 'put', key: 'key', value: bytes('never') }, note, 3_000);
    expect(sim.runUntil(() => results.length === 2, 4_000)).to.equal(true);
    expect(results).to.deep.equal(['noMajority', 'noMajority']);
    expect(sim.nowMs - beganMs).to.be.at.most(3_500);
    for (const host of away) sim.restart(host);
    settle(sim, 60_000);
    expect(get(sim, anyone(sim), 'key')).to.equal('before');
    put(sim, anyone(sim), 'key', 'after');
    expect(get(sim, anyone(sim), 'key')).to.equal('after');
  });
});

describe('the history of a register', () => {
  const version = (counter: number) => ({ counter, writer: 'p' as never, incarnation: 1 });

  function record(
    history: RegisterHistory,
    kind: 'read' | 'write',
    times: readonly [number, number],
    result: { value?: string; version?: number; outcome?: 'refused' | 'unknown' },
  ): void {
    const { value = null, outcome = 'acknowledged' } = result;
    const operation = history.begin({ process: 'p', key: 'k', kind, value, invokedMs: times[0] });
    operation.endedMs = times[1];
    operation.outcome = outcome;
    operation.version = result.version === undefined ? null : version(result.version);
  }

  it('finds versions that go back, and such as stand for two values', () => {
    const back = new RegisterHistory();
    record(back, 'write', [0, 1], { value: 'a', version: 2 });
    record(back, 'write', [2, 3], { value: 'b', version: 1 });
    expect(back.faults()).to.have.length(1);
    expect(back.faults()[0]).to.match(/write of "b" .* older than that of .*write of "a"/);
    const two = new RegisterHistory();
    record(two, 'write', [0, 9], { value: 'a', version: 1 });
    record(two, 'write', [1, 8], { value: 'b', version: 1 });
    expect(two.faults()).to.match(/have the same version/);
  });

  it('finds a refused write that took effect all the same', () => {
    const history = new RegisterHistory();
    record(history, 'write', [0, 1], { value: 'a', outcome: 'refused' });
    record(history, 'read', [2, 3], { value: 'a', version: 1 });
    expect(history.faults()[0]).to.match(/nobody wrote that/);
  });

  it('measures how long a key was unavailable: between successes, if anybody tried', () => {
    const history = new RegisterHistory();
    record(history, 'write', [0, 100], { value: 'a', version: 1 });
    record(history, 'read', [5_000, 5_010], { value: 'a', version: 1 }); // Nobody had asked.
    record(history, 'read', [5_500, 6_000], { outcome: 'refused' });
    record(history, 'write', [6_100, 6_500], { value: 'b', outcome: 'unknown' });
    record(history, 'read', [7_000, 7_010], { value: 'b', version: 2 });
    record(history, 'read', [9_000, 9_500], { outcome: 'refused' });
    expect(history.unavailableMsMax(0, 9_600)).to.equal(2_590);
    expect(history.unavailableMsMax(0, 7_020)).to.equal(2_000);
    expect([history.size, history.count('refused'), history.count('unknown')]).to.deep.equal([
      6, 2, 1,
    ]);
  });
});
