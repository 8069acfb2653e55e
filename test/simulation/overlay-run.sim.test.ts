import { expect } from 'chai';
import { FAULT_KINDS, type PeerMessage } from '../../src/simulation/index.ts';
import { runOverlay, type OverlayRunOptions } from './workloads/overlay-run.ts';
import { shrinkRun } from './workloads/shrink.ts';
import { long } from '../support/scale.ts';

const CALM: OverlayRunOptions = {
  nodes: 16,
  seed: 1,
  durationMs: 10_000,
  faults: [],
  workload: 'lookup',
  hasCodec: false,
};

/**
 * A defect: a peer that takes a joiner in says that the range begins behind the predecessor's
 * predecessor, so that the joiner claims the predecessor's range, too.
 */
function claimTooMuch(message: PeerMessage): PeerMessage {
  if (message.type !== 'ring.joinOk') return message;
  return { ...message, pred: { ...message.pred, position: message.succ.position } };
}

/** A defect: whoever comes back after a crash is not taken in again. */
function neverReturn(message: PeerMessage): PeerMessage | null {
  const isJoin = message.type === 'route.forward' && message.payload.type === 'ring.join';
  return isJoin && message.payload.incarnation > 1 ? null : message;
}

describe('a run of the overlay', function () {
  this.timeout(120_000);

  it('finds nothing wrong with a ring in calm, and measures it', () => {
    const report = runOverlay({ ...CALM, nodes: 40, hasCodec: true });
    expect(report.found).to.deep.equal([]);
    expect(report.overlaps).to.equal(0);
    expect(report.peers).to.equal(40);
    expect(report.work['lookupsAnswered']).to.equal(report.work['lookups']);
    expect(report.work['lookupHopsMean']).to.be.within(1, 5);
    expect(report.messagesPerPeerMinuteRest).to.be.above(100);
    expect(report.bytes).to.be.above(0);
    expect(report.ringChanges).to.be.above(80); // Each join changes two peers at least.
  });

  it('repeats itself from a seed, and from the plan it made', () => {
    const options = { ...CALM, faults: FAULT_KINDS };
    const report = runOverlay(options);
    expect(runOverlay(options)).to.deep.equal(report);
    expect(runOverlay({ ...options, faults: [], plan: report.plan })).to.deep.equal(report);
    expect(runOverlay({ ...options, seed: 2 }).traceHash).to.not.equal(report.traceHash);
  });

  let calmHash: string | undefined;
  for (const kind of FAULT_KINDS) {
    it(`lets ${kind} happen, and what happens bites`, () => {
      const report = runOverlay({ ...CALM, faults: [kind], durationMs: 20_000 });
      const happened = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
      expect(happened).to.be.above(0);
      calmHash ??= runOverlay({ ...CALM, durationMs: 20_000 }).traceHash;
      expect(report.traceHash).to.not.equal(calmHash);
      expect(report.found).to.deep.equal([]);
    });
  }

  it('finds two claimants while peers only join, and shrinks the run to a few', () => {
    const options: OverlayRunOptions = {
      ...CALM,
      faults: ['crash', 'pause'],
      tamper: (_, __, message) => claimTooMuch(message),
    };
    const report = runOverlay(options);
    expect(report.found[0]?.check).to.equal('claims');
    let tries = 0;
    const small = shrinkRun(options, report, () => ++tries < 40);
    expect(small.report.found.some(({ check }) => check === 'claims')).to.equal(true);
    expect(small.options.plan).to.deep.equal([]);
    expect(small.options.nodes).to.be.at.most(3);
    expect(small.options.durationMs).to.be.below(100);
    expect(runOverlay(small.options)).to.deep.equal(small.report);
  });

  // The test above shrinks a plan, and `checks.sim.test.ts` finds rings that are not whole.
  long(it)(
    'finds a peer that cannot come back, and shrinks the plan to the one fault it takes',
    () => {
      const options: OverlayRunOptions = {
        ...CALM,
        faults: ['crash', 'suspect', 'drift', 'pause'],
        durationMs: 30_000,
        workload: 'none',
        healMsMax: 20_000,
        tamper: (_, __, message) => neverReturn(message),
      };
      const report = runOverlay(options);
      expect(report.found[0]?.check).to.equal('healing');
      expect(report.plan.length).to.be.above(5);
      let tries = 0;
      const small = shrinkRun(options, report, () => ++tries < 60);
      const [fault, ...others] = small.options.plan;
      expect(others).to.deep.equal([]);
      expect(fault).to.include({ kind: 'crash', isWiped: false });
      expect(small.options.nodes).to.be.at.most(5);
    },
  );

  it('finds peers that have no fingers', () => {
    const tamper: OverlayRunOptions['tamper'] = (_, __, message) =>
      message.type === 'route.fingerOk' ? null : message;
    const report = runOverlay({ ...CALM, nodes: 40, workload: 'none', fingerMsMax: 5_000, tamper });
    expect(report.found.map(({ check }) => check)).to.deep.equal(['fingers']);
  });

  it('finds a peer that broadcasts do not reach', () => {
    const tamper: OverlayRunOptions['tamper'] = (_, to, message) => {
      const inner = message.type === 'route.forward' ? message.payload : message;
      return inner.type === 'broadcast.delegate' && to === 'peer-0003' ? null : message;
    };
    const report = runOverlay({ ...CALM, workload: 'broadcast', tamper });
    expect(new Set(report.found.map(({ check }) => check))).to.deep.equal(new Set(['broadcast']));
    expect(report.found[0]?.text).to.match(/^\d+ of 16 did not get broadcast/);
  });

  it('finds an answer of a peer that is not responsible', () => {
    let lies = 0;
    const tamper: OverlayRunOptions['tamper'] = (_, __, message) => {
      if (message.type !== 'route.answer' || message.payload.type !== 'routing.lookupOk') {
        return message;
      }
      if (message.trail.length > 1 || ++lies % 10 !== 0) return message;
      const owner = { ...message.payload.owner, peer: 'peer-0001' as never };
      return { ...message, payload: { ...message.payload, owner } };
    };
    const report = runOverlay({ ...CALM, tamper });
    expect(report.found.some(({ check }) => check === 'lookup')).to.equal(true);
  });

  it('counts a failed assertion of a peer as a violation', () => {
    const tamper = (): never => {
      throw new Error('invariant broken: for this test');
    };
    const report = runOverlay({ ...CALM, nodes: 2, tamper });
    expect(report.found[0]?.check).to.equal('exception');
    expect(report.found[0]?.text).to.match(/for this test/);
  });
});
