import { expect } from 'chai';
import * as fc from 'fast-check';
import { SPACE } from '../../../../src/index.ts';
import { Chooser } from '../../../../src/services/management/built-in/caching/chooser.ts';
import { clockThroughSleep } from '../../../../src/services/management/built-in/caching/clock.ts';
import { Replay, STRATEGIES } from '../../../../src/services/management/built-in/caching/replay.ts';
import {
  isShedding,
  NO_RELIEF,
  relax,
  tighten,
  type Relief,
} from '../../../../src/services/management/built-in/overload/relief.ts';
import {
  whatIf,
  type Period,
  type Site,
} from '../../../../src/services/management/built-in/placement/what-if.ts';
import {
  verdicts,
  type Conduct,
} from '../../../../src/services/management/built-in/protection/verdicts.ts';
import {
  reputation,
  roleChanges,
  type Testimony,
} from '../../../../src/services/management/built-in/reliability/reputation.ts';
import {
  nextRepair,
  type Climbs,
  type Fault,
} from '../../../../src/services/management/built-in/repair/ladder.ts';

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

describe('the replay of a key’s trace', () => {
  const PRICES = { fetch: 50, push: 30, observingSecond: 1, stale: 100 };
  const SETTINGS = { strategies: STRATEGIES, traceLengths: [16, 64, 256, 1_024], gainMin: 0.2 };

  /** Returns a function that adds evenly spaced reads, and gives the choice after them. */
  function feeder(chooser: Chooser) {
    let [atMs, counter] = [0, 0];
    return (count: number, gapMs: number, writesPerRead: number) => {
      for (let i = 0; i < count; i++) {
        chooser.add(
          { atMs: (atMs += gapMs), counter: (counter += writesPerRead), staleMsMax: 60_000 },
          PRICES,
        );
      }
      return chooser.choice;
    };
  }

  it('charges fetches, stale reads and reports', () => {
    const reads = [0, 500, 900, 1_100].map((atMs, i) => ({
      atMs,
      counter: i < 2 ? 0 : 1,
      staleMsMax: 10_000,
    }));
    const costOf = (replay: Replay): number =>
      reads.reduce((sum, read) => sum + replay.next(read, PRICES), 0);
    const costs = STRATEGIES.map(strategy => Math.round(costOf(new Replay(strategy))));
    expect(costs).to.eql([200, 200, 250, 250, 81]);
  });

  it('follows a key from one pattern to the next', () => {
    const feed = feeder(new Chooser(SETTINGS));
    expect(feed(3, 100, 0)).to.equal('read');
    expect(feed(64, 10_000, 0)).to.equal('keep-60s');
    expect(feed(64, 100, 0.2)).to.equal('observe');
    expect(feed(64, 2_000, 10)).to.equal('read');
  });

  it('leaves a strategy after a few reads if they are very costly', () => {
    const feed = feeder(new Chooser(SETTINGS));
    expect(feed(200, 100, 0.2)).to.equal('observe');
    expect(feed(3, 1_000, 20)).to.equal('read');
  });

  it('observes a much read key between rare writes, and does not keep it blindly', () => {
    const feed = feeder(new Chooser(SETTINGS));
    feed(16, 250, 0);
    const choices = range(10).flatMap(() => [feed(1, 250, 1), feed(100, 250, 0)]);
    expect(new Set(choices)).to.eql(new Set(['observe']));
  });

  it('does not switch for a small gain', () => {
    expect(
      feeder(new Chooser({ ...SETTINGS, strategies: ['read', 'observe'] }))(500, 100, 1.5),
    ).to.equal('read');
  });

  it('prefers a long trace where short ones are misled', () => {
    const chooser = new Chooser({ ...SETTINGS, strategies: ['read', 'observe'] });
    const feed = feeder(chooser);
    for (const i of range(40)) feed(16, 100, i % 2 === 0 ? 0 : 2.2);
    expect(chooser.traceLength).to.be.above(16);
  });
});

describe('the clock of the cache', () => {
  it('counts a sleep of the machine, and ignores a wall clock that is set back', () => {
    let wallMs = 1_000;
    const now = clockThroughSleep({ now: () => 7, wallMs: () => wallMs });
    wallMs += 60_000;
    expect(now()).to.equal(60_007);
    wallMs = 0;
    expect(now()).to.equal(60_007);
  });
});

describe('the what-if for an object’s host', () => {
  const site = (
    peer: string,
    roundTripsMs: Site['roundTripsMs'],
    more: Partial<Site> = {},
  ): Site => ({ peer, mayHost: true, lagMs: 0, roundTripsMs, ...more });
  const host = site('host', { ann: 80, bob: 80 });
  const [ann, bob] = [site('ann', { host: 80, bob: 4 }), site('bob', { host: 80, ann: 4 })];
  const steady = (period: Period): Period[] => range(10).map(() => period);

  it('moves to the most frequent caller of the far region', () => {
    expect(whatIf(steady({ ann: 2, bob: 3 }), host, [ann, bob])).to.eql({
      choice: { type: 'move', peer: 'bob' },
      stayMs: 4_000,
      thenMs: 80,
    });
  });

  it('stays with a host that makes most calls, and avoids tabs that lag or do not host', () => {
    expect(whatIf(steady({ host: 4, ann: 3 }), host, [ann])).to.equal(null);
    expect(
      whatIf(steady({ ann: 3, bob: 3 }), host, [
        { ...ann, lagMs: 200 },
        { ...bob, mayHost: false },
      ]),
    ).to.equal(null);
  });

  it('leaves a host that lags', () => {
    expect(whatIf(steady({ host: 4, ann: 3 }), { ...host, lagMs: 100 }, [ann])?.choice).to.eql({
      type: 'move',
      peer: 'ann',
    });
  });

  it('makes an object mobile only if its callers take turns', () => {
    const turns = range(12).map((i): Period => (i % 6 < 3 ? { host: 10 } : { ann: 10 }));
    expect(whatIf(turns, host, [ann])?.choice).to.eql({ type: 'mobile' });
    expect(whatIf(steady({ host: 5, ann: 5 }), host, [ann])).to.equal(null);
  });
});

describe('reputation', () => {
  const LIMITS = { degree: 4, incidentsMax: 3 };
  const tabs = (
    count: number,
    changes: (i: number) => Partial<Testimony> = () => ({}),
  ): Testimony[] =>
    range(count).map(i => ({
      peer: `tab ${i}`,
      browser: `browser ${i}`,
      role: 'member',
      position: (i * SPACE) / 16,
      isNewcomer: false,
      pauses: 0,
      incidents: Object.fromEntries(range(count).map(other => [`tab ${other}`, 0])),
      standby: 'no',
      ...changes(i),
    }));
  const changesOf = (...given: Parameters<typeof tabs>) => roleChanges(tabs(...given), LIMITS);
  const ACCUSES = { incidents: { 'tab 0': 9 } };

  it('demotes a tab that most other browsers see stumble', () => {
    expect(changesOf(6, i => (i >= 3 ? ACCUSES : {}))).to.eql([
      { type: 'demote', peer: 'tab 0', incidents: 9, isOwn: false },
    ]);
  });

  it('gives one browser no power, however many tabs it has and whatever they say', async () => {
    const check = (honest: number, liars: number, count: number): void => {
      const all = tabs(honest + liars, i =>
        i < honest ? {} : { browser: 'liar', incidents: { 'tab 0': count } },
      );
      expect(reputation(all[0]!, all)).to.equal(0);
    };
    await fc.assert(fc.property(fc.integer({ min: 1, max: 8 }), fc.nat(20), fc.nat(), check), {
      seed: 1,
    });
  });

  it('does not hear newcomers', () => {
    expect(changesOf(16, i => (i >= 5 ? { ...ACCUSES, isNewcomer: true } : {}))).to.eql([]);
  });

  it('keeps as many members and browsers as replicas, and all members if all pause', () => {
    const pauses = (i: number) => ({ pauses: i === 0 ? 9 : 0 });
    expect(changesOf(5, pauses)).to.have.length(1);
    expect(changesOf(4, pauses)).to.eql([]);
    expect(changesOf(6, i => ({ ...pauses(i), browser: `browser ${Math.min(i, 3)}` }))).to.eql([]);
    expect(changesOf(8, () => ({ pauses: 9 }))).to.eql([]);
  });

  it('calls a demoted tab back when members are short, and puts a new member into the widest range', () => {
    const waiting = (standby: Testimony['standby'], count: number) =>
      changesOf(count, i => (i === 0 ? { role: 'guest', standby } : {}));
    expect(waiting('demoted', 5)).to.eql([]);
    expect(waiting('demoted', 4)).to.eql([
      { type: 'promote', peer: 'tab 0', position: null, isNeeded: true },
    ]);
    expect(waiting('new', 6)).to.eql([
      { type: 'promote', peer: 'tab 0', position: (11 * SPACE) / 16, isNeeded: false },
    ]);
  });
});

describe('the verdicts of protection', () => {
  const CALM: Conduct = {
    peer: 'a',
    isNewcomer: false,
    load: 0,
    excess: 0,
    malformedFrames: 0,
    share: null,
    cutOffs: 0,
  };
  const judge = (...all: Partial<Conduct>[]) =>
    verdicts(
      all.map(one => ({ ...CALM, ...one })),
      { malformedFramesMax: 20, cutOffMs: 10_000 },
    ).map(({ share, forMs }) => [share, forMs]);

  it('allow a burst, then slow, then cut off for a doubling time', () => {
    expect(judge({ load: 5, excess: 2 })).to.eql([]);
    expect(judge({ load: 5, excess: 4 })).to.eql([[1, 10_000]]);
    expect(judge({ load: 1.5, excess: 6, share: 1 })).to.eql([]);
    expect(judge({ load: 5, excess: 6, share: 1 })).to.eql([[0, 10_000]]);
    expect(judge({ load: 5, excess: 6, share: 1, cutOffs: 1.9 })).to.eql([[0, 40_000]]);
  });

  it('cut off a peer for malformed frames', () => {
    expect(judge({ malformedFrames: 20 }, { malformedFrames: 21 })).to.eql([[0, 10_000]]);
  });

  it('divide one budget among newcomers, and spare the modest ones', () => {
    const [busy, modest] = [
      { isNewcomer: true, load: 0.9 },
      { isNewcomer: true, load: 0.25 },
    ];
    expect(judge(busy, busy, modest, { load: 0.9 })).to.eql([
      [0.375, 10_000],
      [0.375, 10_000],
    ]);
    expect(judge(busy, { load: 0.9 })).to.eql([]);
  });
});

describe('the steps of overload', () => {
  const ALL = { hasBackground: true, hasOptional: true, hasObjects: true };

  function walk(from: Relief, next: typeof tighten): Relief[] {
    const step = next(from, ALL);
    return step ? [step.relief, ...walk(step.relief, next)] : [];
  }

  it('halve background calls, refuse optional requests, withdraw the offer, and return in small steps', () => {
    const down = walk(NO_RELIEF, tighten);
    expect(down.map(relief => Object.values(relief))).to.eql([
      [0.5, 1, false],
      [0.25, 1, false],
      [0.125, 1, false],
      [0.125, 0, false],
      [0.125, 0, true],
    ]);
    const up = walk(down.at(-1)!, relax);
    expect(up).to.have.length(1 + 8 + 7);
    expect(isShedding(up.at(-1)!)).to.equal(false);
  });

  it('skip work that the tab is not doing', () => {
    expect(tighten(NO_RELIEF, { ...ALL, hasBackground: false })?.relief).to.eql({
      ...NO_RELIEF,
      optional: 0,
    });
    expect(
      tighten(NO_RELIEF, { hasBackground: false, hasOptional: false, hasObjects: false }),
    ).to.equal(null);
  });
});

describe('the repair ladder', () => {
  const SICK: Fault = {
    deployment: 'shop',
    seat: 'payment/0',
    object: 'p',
    kind: 'sick',
    text: '',
    ladder: ['restart', 'move', 'replace', 'fallback'],
    freeHost: 'tab',
  };
  const TIMES = { nowMs: 0, forgetMs: 1_000 };

  function climb(fault: Fault, climbs: Climbs = []): string[] {
    const repair = nextRepair([fault], climbs, TIMES);
    return repair ? [repair.step, ...climb(fault, repair.climbs)] : [];
  }

  it('tries each remedy once, and gives up once', () => {
    expect(climb(SICK)).to.eql(['restart', 'move', 'replace', 'fallback', 'give-up']);
  });

  it('skips remedies that cannot help', () => {
    expect(climb({ ...SICK, freeHost: null, ladder: ['move', 'restart'] })).to.eql([
      'restart',
      'give-up',
    ]);
    expect(climb({ ...SICK, kind: 'deleted' })).to.eql(['replace', 'fallback', 'give-up']);
    expect(climb({ ...SICK, kind: 'misplaced', freeHost: null })).to.eql([]);
  });

  it('mends the structure first, goes on with other parts, and starts again after a time', () => {
    const givenUp = [{ key: 'shop/payment/0', rungs: 5, atMs: 0 }];
    expect(nextRepair([SICK, { ...SICK, kind: 'structure' }], [], TIMES)?.step).to.equal(
      'assemble',
    );
    expect(nextRepair([SICK, { ...SICK, seat: 'payment/1' }], givenUp, TIMES)?.fault.seat).to.equal(
      'payment/1',
    );
    expect(nextRepair([SICK], givenUp, { ...TIMES, nowMs: 1_000 })?.step).to.equal('restart');
  });
});
