import { expect } from 'chai';
import { until, withTabs } from '../../../bench/management/framework/tabs.ts';
import { manage, type Cost, type Manager } from '../../../src/services/management/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { basicsOf, decisionsOf, Knob, refusal, statusOf } from './knob.ts';

function inTab(work: (manager: Manager, simulation: Simulation) => Promise<void>) {
  return withTabs({ count: 1 }, ({ managers, simulation }) => work(managers[0], simulation));
}

/** Plays these values, one for each sample, and then stays inside the band. */
const play = (...values: (number | null)[]): Knob =>
  new Knob(({ sampleCount }) => (sampleCount > values.length ? 7 : values[sampleCount - 1]!));

describe('rule 1, hysteresis', () => {
  const cases: [string, (number | null)[], number[]][] = [
    ['acts on the third sample outside the band', [20, 20, 20], [1]],
    ['acts below the band too', [0, 0, 0], [-1]],
    ['does not act on two', [20, 20], []],
    ['does not act on the bounds', [10, 10, 10, 10, 5, 5, 5, 5], []],
    ['ignores spikes', [7, 7, 999, 7, 7, 999, 999, 7], []],
    ['is not put off by one good sample', [20, 20, 7, 20], [1]],
    ['does not add up both sides', [20, 0, 20, 0, 20, 0], []],
    ['counts again after a gap in the data', [20, 20, null, 20, 20], []],
  ];
  for (const [name, values, settings] of cases) {
    it(name, () =>
      inTab(async (manager, simulation) => {
        const knob = play(...values);
        knob.add(manager);
        await simulation.sleep(15_000);
        expect(knob.settings).to.deep.equal(settings);
      }),
    );
  }
});

describe('rule 2, damping', () => {
  it('bounds each step, and stops at the limit', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob();
      const analyse = () => ({ change: 1e6, why: 'much' });
      knob.add(manager, { analyse, actuator: { min: 0, max: 10, stepMax: 4 } });
      await simulation.sleep(20_000);
      expect(knob.settings).to.deep.equal([4, 8, 10]);
      expect(statusOf(manager)).to.include({ state: 'held', reason: 'knob is at its limit' });
    }));

  it('needs three new samples after a step has settled', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob();
      knob.add(manager, { actuator: { settleMs: 4_500 } });
      await simulation.sleep(4_000);
      expect(statusOf(manager).state).to.equal('settling');
      await until(simulation, () => knob.sets.length === 2);
      expect(knob.sets[1]!.atMs - knob.sets[0]!.atMs).to.be.closeTo(7_000, 100);
    }));

  it('keeps the limits of the policy, which cannot widen those of the actuator', () =>
    inTab(async (manager, simulation) => {
      await manager.policy.update({ knob: { limits: { max: 3, stepMax: 99 } } });
      const knob = new Knob();
      knob.add(manager, { analyse: () => ({ change: 50, why: '' }), actuator: { stepMax: 2 } });
      await simulation.sleep(20_000);
      expect(knob.settings).to.deep.equal([2, 3]);
    }));
});

describe('rule 3, one owner', () => {
  it('refuses a second loop for an actuator until the first is removed', () =>
    inTab(async manager => {
      const remove = new Knob().add(manager);
      const second = () => new Knob().add(manager, { name: 'b', actuator: { name: 'knob' } });
      const error = await refusal(second);
      expect(error.code).to.equal('owned');
      expect(error.message).to.contain(`goalOf('knob'`);
      remove();
      second();
    }));

  it('lets a loop that is five times slower move the goal, while its mode is on', () =>
    inTab(async (manager, simulation) => {
      new Knob(() => 7).add(manager);
      const outer = (everyMs: number) => () =>
        manager.loop({
          ...basicsOf('outer', 'tab', everyMs),
          detect: () => 1,
          analyse: () => ({ change: 1, why: '' }),
          actuator: manager.goalOf('knob', { min: 0, max: 8.5, settleMs: 0 }),
        });
      expect((await refusal(outer(4_999))).message).to.contain('at least 5000');
      outer(5_000)();
      await simulation.sleep(40_000);
      expect(statusOf(manager).goal).to.deep.equal({ min: 6, max: 11 });
      await manager.policy.update({ outer: { mode: 'off' } });
      expect(statusOf(manager).goal).to.deep.equal({ min: 5, max: 10 });
    }));
});

describe('rule 4, one action at a time in a domain', () => {
  it('serves waiting loops by rank, each after the last has settled, and leaves other domains alone', () =>
    inTab(async (manager, simulation) => {
      const ranks = ['other', 'balance', 'overload', 'protection', 'repair'] as const;
      const knobs = ranks.map(rank => {
        const knob = new Knob(({ setting }) => (setting > 0 ? 7 : 20));
        knob.add(manager, { name: rank, rank, domain: 'shared', actuator: { settleMs: 5_000 } });
        return knob;
      });
      const apart = new Knob();
      apart.add(manager);
      const decisions = decisionsOf(manager);
      await simulation.sleep(4_000);
      expect(statusOf(manager, 'repair').reason).to.equal('it waits for the loop other');
      expect(apart.settings).to.deep.equal([1]);
      await simulation.sleep(30_000);
      const order = decisions.map(({ loop }) => loop).filter(name => name !== 'knob');
      expect(order).to.deep.equal(['other', 'repair', 'protection', 'overload', 'balance']);
      const times = knobs.map(({ sets }) => sets[0]!.atMs).sort((a, b) => a - b);
      for (const [at, atMs] of times.slice(1).entries()) {
        expect(atMs - times[at]!).to.be.at.least(5_000);
      }
    }));
});

describe('rule 6, the watchdog', () => {
  it('suspends after three harmful steps, restores the setting, and doubles the pause', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(({ setting }) => 20 + setting);
      knob.add(manager);
      const decisions = decisionsOf(manager);
      await simulation.sleep(30_000);
      expect(knob.settings).to.deep.equal([1, 2, 3, 0]);
      expect(statusOf(manager)).to.include({
        state: 'suspended',
        reason: 'three steps made things worse',
      });
      await until(simulation, () => knob.sets.length === 9, 300_000);
      const pauses = [3, 7].map(at => knob.sets[at + 1]!.atMs - knob.sets[at]!.atMs);
      expect(pauses[0]).to.be.within(60_000, 64_000);
      expect(pauses[1]).to.be.within(120_000, 124_000);
      expect(decisions[3]).to.include({
        kind: 'suspension',
        text: 'suspended for 60 s, because three steps made things worse; knob back to 0',
      });
    }));

  it('does not count harmful steps that are not in a row', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(({ setting }) => 20 + (setting % 3));
      knob.add(manager);
      await simulation.sleep(29_500);
      expect(knob.settings).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    }));

  it('suspends a loop that swings, at the better of its settings', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(({ setting }) => (setting === 0 ? 12 : -20));
      knob.add(manager);
      await simulation.sleep(30_000);
      expect(knob.settings).to.deep.equal([1, 0, 1, 0]);
      expect(statusOf(manager).reason).to.equal('it reversed three times within twenty periods');
    }));

  it('lets a loop follow a load that changes slowly', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(({ setting, sampleCount }) => {
        const wanted = Math.floor(sampleCount / 11) % 2;
        return 7 + 20 * (wanted - setting);
      });
      knob.add(manager);
      const decisions = decisionsOf(manager);
      await simulation.sleep(100_000);
      expect(knob.sets.length).to.be.above(6);
      expect(decisions.filter(({ kind }) => kind !== 'action')).to.deep.equal([]);
    }));

  it('ends a suspension when the loop is turned off and on', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(({ setting }) => 20 + setting);
      knob.add(manager);
      await until(simulation, () => statusOf(manager).state === 'suspended');
      await manager.policy.update({ knob: { mode: 'off' } });
      await simulation.sleep(2_000);
      await manager.policy.update({ knob: { mode: null } });
      await until(simulation, () => knob.setting === 1, 5_000);
    }));
});

describe('rule 7, placement', () => {
  const place = (manager: Manager, costOf: (moveCount: number) => Cost | undefined): number[] => {
    const moves: number[] = [];
    manager.commandLoop({
      ...basicsOf('knob', 'tab'),
      detect: () => 1,
      analyse: () => {
        const cost = costOf(moves.length);
        return { command: moves.length, why: 'move', ...(cost && { cost }) };
      },
      actuator: { name: 'place', isPlacement: true, settleMs: 0, apply: at => moves.push(at) },
    });
    return moves;
  };

  it('moves only while the gain exceeds the price', () =>
    inTab(async (manager, simulation) => {
      const moves = place(manager, count => ({
        before: 64 / 2 ** count,
        after: 32 / 2 ** count,
        move: 8,
      }));
      await simulation.sleep(30_000);
      expect(moves).to.deep.equal([0, 1]);
      expect(statusOf(manager).reason).to.equal('the best move gains no more than it costs');
    }));

  it('refuses a move without a cost', () =>
    inTab(async (manager, simulation) => {
      const moves = place(manager, () => undefined);
      await simulation.sleep(2_500);
      expect(moves).to.deep.equal([]);
      expect(statusOf(manager).reason).to.contain('needs a cost');
    }));
});

describe('a loop', () => {
  it('only records its step in the mode advise, and takes no samples when it is off', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob();
      knob.add(manager, { mode: 'advise' });
      await simulation.sleep(100_000);
      expect(knob.settings).to.deep.equal([]);
      const said = statusOf(manager).journal.map(({ kind, text }) => `${kind}: ${text}`);
      expect(said).to.deep.equal(['advice: knob from 0 to 1: test']);
      await manager.policy.update({ knob: { mode: 'off' } });
      const { sampleCount } = knob;
      await simulation.sleep(5_000);
      expect(knob.sampleCount).to.equal(sampleCount);
    }));

  it('says that its detector or actuator has failed, and goes on', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob(() => Number.NaN);
      const problems: string[] = [];
      manager.ring.on('problem', ({ error }) => problems.push(error.message));
      knob.add(manager, { actuator: { set: () => Promise.reject(new Error('stuck')) } });
      await simulation.sleep(1_500);
      expect(statusOf(manager).reason).to.contain('the result of detect.value');
      expect(problems).to.have.length(1);
      const errors: unknown[] = [];
      const onError = (error: unknown) => errors.push(String(error));
      expect(manage(manager.ring, { builtIns: false, onError })).to.equal(manager);
      knob.value = () => 20;
      await simulation.sleep(7_000);
      expect(errors).to.deep.equal(['Error: stuck', 'Error: stuck']);
      const kinds = statusOf(manager).journal.map(({ kind }) => kind);
      expect(kinds).to.deep.equal(['action', 'failure', 'action', 'failure']);
    }));

  it('survives a detector that hangs', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob();
      let count = 0;
      knob.add(manager, { detect: () => (count++ === 0 ? new Promise(() => {}) : 20) });
      await until(simulation, () => knob.setting === 1, 65_000);
    }));

  it('is refused with the path of a wrong field', () =>
    inTab(async manager => {
      const messageOf = async (changes: object) =>
        (await refusal(() => new Knob().add(manager, changes))).message;
      expect(await messageOf({ everyMs: '1s' })).to.equal(
        'loop.everyMs: expected number, got "1s"',
      );
      expect(await messageOf({ goal: { min: 2, max: 1 } })).to.equal(
        'loop.goal: min must not exceed max',
      );
      expect(await messageOf({ actuator: { get: undefined } })).to.contain('loop.actuator.get');
      expect(await messageOf({ query: 'SELECT 1 FROM tabs' })).to.contain(`the scope 'ring'`);
      expect(manager.loops()).to.deep.equal([]);
    }));

  it('stops with its manager, which a new one can replace', () =>
    inTab(async (manager, simulation) => {
      const knob = new Knob();
      knob.add(manager);
      expect((await refusal(() => manage(manager.ring))).message).to.contain(
        'has a manager already',
      );
      await simulation.sleep(1_500);
      await manager.close();
      expect((await refusal(() => knob.add(manager))).code).to.equal('closed');
      await simulation.sleep(5_000);
      expect(knob.settings).to.deep.equal([]);
      const next = manage(manager.ring);
      knob.add(next, { scope: 'ring' });
      await until(simulation, () => knob.setting === 1);
      await next.ring.leave();
      expect(next.isClosed).to.equal(true);
    }));
});
