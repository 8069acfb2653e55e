import { expect } from 'chai';
import { JOIN, until, withTabs, type Tabs } from '../../../bench/management/framework/tabs.ts';
import type { Value } from '../../../src/index.ts';
import type { Manager } from '../../../src/services/management/index.ts';
import { LoopLedger } from '../../../src/services/management/ring/ledger.ts';
import { HANDLERS } from '../../../src/services/management/ring/messages.ts';
import { objects } from '../../../src/services/objects/index.ts';
import { long } from '../../support/scale.ts';
import { basicsOf, decisionsOf, Knob, statusOf } from './knob.ts';

function onRing(
  count: number,
  work: (tabs: Tabs & { host: Manager; others: Manager[] }) => Promise<void>,
) {
  return withTabs({ count }, async tabs => {
    await tabs.simulation.sleep(3_000);
    const host = tabs.managers.find(({ isHost }) => isHost)!;
    await work({ ...tabs, host, others: tabs.managers.filter(each => each !== host) });
  });
}

describe('a ring loop', () => {
  it('runs in one tab, commits an action before it applies it, and shows it in every tab', () =>
    onRing(3, async ({ simulation, managers, host, others }) => {
      const knob = new Knob(({ setting }) => (setting === 0 ? 20 : 7));
      const found: boolean[] = [];
      for (const manager of managers) {
        const set = async (setting: number, { id }: { id: string }): Promise<void> => {
          found.push(
            (await others[0]!.journal()).some(entry => entry.id === id) && manager === host,
          );
          knob.setting = setting;
        };
        knob.add(manager, { scope: 'ring', actuator: { set } });
      }
      others[1]!.watch(() => {});
      await simulation.sleep(10_000);
      expect(found).to.deep.equal([true]);
      const { journal, samples, state } = statusOf(others[1]!);
      expect(journal.map(({ text }) => text)).to.deep.equal(['knob from 0 to 1: test']);
      expect([state, samples.at(-1)!.value]).to.deep.equal(['resting', 7]);
    }));

  it('has an action finished by the next host, with the same id and a later epoch', () =>
    onRing(5, async ({ simulation, managers, host }) => {
      const calls: { id: string; epoch: number; memory: Value }[] = [];
      let memory: Value = null;
      for (const manager of managers) {
        manager.commandLoop({
          ...basicsOf('once', 'ring'),
          detect: context => ((memory = context.memory) === null ? 1 : 0),
          analyse: () => ({ command: null, why: 'once', memory: 'done' }),
          actuator: {
            name: 'once',
            settleMs: 1_000,
            apply: (_, action) => {
              calls.push({ ...action, memory });
              return manager === host ? new Promise(() => {}) : undefined;
            },
          },
        });
      }
      await until(simulation, () => calls.length === 1);
      simulation.crash(host.ring);
      await until(simulation, () => memory === 'done');
      await simulation.sleep(10_000);
      expect(calls.map(({ id }) => id)).to.deep.equal([calls[0]!.id, calls[0]!.id]);
      expect(calls[1]!.epoch).to.be.above(calls[0]!.epoch);
    }));

  it('dates its actions and the policy by the shared time', () =>
    onRing(3, async ({ simulation, host }) => {
      const trueMs = host.ring.environment.wallMs();
      simulation.setClockOffset(host.ring, 2 * 86_400_000);
      const decisions = decisionsOf(host);
      new Knob().add(host, { scope: 'ring' });
      await until(simulation, () => decisions.length > 0);
      const { atMs } = await host.policy.update({});
      expect(Math.max(decisions[0]!.atMs, atMs) - trueMs).to.be.within(0, 60_000);
    }));

  long(it)('stays suspended when its host closes its manager', () =>
    onRing(3, async ({ simulation, managers, host, others }) => {
      const knob = new Knob(({ setting }) => 20 + setting);
      for (const manager of managers) knob.add(manager, { scope: 'ring' });
      await until(simulation, () => statusOf(host).state === 'suspended');
      await simulation.sleep(1_000);
      await host.close();
      await until(simulation, () => others.some(({ isHost }) => isHost), 20_000);
      await simulation.sleep(20_000);
      expect(knob.settings).to.deep.equal([1, 2, 3, 0]);
      expect(statusOf(others.find(({ isHost }) => isHost)!).state).to.equal('suspended');
    }),
  );

  it('sends a command to one tab, which applies it once and refuses an older epoch', () =>
    onRing(3, async ({ simulation, managers, host, others }) => {
      const [target, applied] = [others[0]!.ring, [] as string[]];
      let sent: { term: { birth: string; epoch: number }; action: { id: string } } | undefined;
      host.ring.intercept({
        request: (call, next) => {
          if (call.handler === HANDLERS.apply) sent = call.payload as typeof sent;
          return next();
        },
      });
      for (const manager of managers) {
        manager.commandLoop<string[], string>({
          ...basicsOf('aim', 'ring'),
          report: () => (manager.ring === target && applied.length === 0 ? 'me' : null),
          detect: async context => {
            const { reports } = await context.collect();
            return { value: reports.length, detail: reports.map(({ tab }) => tab) };
          },
          analyse: ({ detail }) => ({ command: 'go', tab: detail[0] as typeof target.id, why: '' }),
          actuator: { name: 'aim', settleMs: 0, apply: () => applied.push(manager.ring.id) },
        });
      }
      await until(simulation, () => applied.length > 0);
      const send = (id: string, epoch: number) =>
        host.ring.request(
          target.id,
          { ...sent!, term: { ...sent!.term, epoch }, action: { ...sent!.action, id } },
          { handler: HANDLERS.apply },
        );
      const { epoch } = sent!.term;
      await send(sent!.action.id, epoch + 1);
      expect(await send('other', epoch).catch(String)).to.contain('was replaced by epoch');
      expect(applied).to.deep.equal([target.id]);
    }));

  it('applies nothing once a later host has opened the ledger', () =>
    onRing(2, async ({ simulation, host }) => {
      await objects(host.ring).get(LoopLedger, 'manager').open(1_000, 'unused');
      const knob = new Knob();
      knob.add(host, { scope: 'ring' });
      await until(simulation, () =>
        statusOf(host).reason.includes('another tab runs the ring loops'),
      );
      expect(knob.settings).to.deep.equal([]);
    }));

  it('sets the goal of a tab loop in every tab', () =>
    onRing(3, async ({ simulation, managers }) => {
      for (const manager of managers) {
        new Knob(() => 9).add(manager);
        manager.loop({
          ...basicsOf('outer', 'ring', 5_000),
          detect: () => 1,
          analyse: () => ({ change: 2, why: '' }),
          actuator: manager.goalOf('knob', { min: 0, max: 9.5, settleMs: 0 }),
        });
      }
      await simulation.sleep(12_000);
      for (const manager of managers) {
        expect(statusOf(manager).goal).to.deep.equal({ min: 7, max: 12 });
      }
    }));

  it('shares its domain with the tab loops of every tab (rule 4)', () =>
    onRing(3, async ({ simulation, managers, host, others }) => {
      const [local, global] = [new Knob(({ setting }) => (setting < 2 ? 20 : 7)), new Knob()];
      local.add(others[0]!, { name: 'local', domain: 'load', actuator: { settleMs: 6_000 } });
      await simulation.sleep(500);
      for (const manager of managers) {
        global.add(manager, {
          scope: 'ring',
          domain: 'load',
          actuator: { settleMs: 8_000, max: 1 },
        });
      }
      await simulation.sleep(4_000);
      expect(statusOf(host).reason).to.equal('it waits for the loop local');
      await until(simulation, () => local.sets.length === 2);
      expect(global.sets[0]!.atMs - local.sets[0]!.atMs).to.be.at.least(6_000);
      expect(local.sets[1]!.atMs - global.sets[0]!.atMs).to.be.within(8_000, 10_000);
    }));
});

describe('rule 5, poor data', () => {
  /** Makes the tab fail to answer these handlers. */
  const mute = ({ ring }: Manager, handlers: string[]): (() => void) =>
    ring.intercept({
      request: ({ handler = '' }, next) =>
        handlers.includes(handler) ? Promise.reject(new Error('mute')) : next(),
    });

  for (const handler of ['round', 'collect', 'claim'] as const) {
    it(`holds all but repair while under 90 % of the tabs answer ${handler}`, () =>
      onRing(4, async ({ simulation, managers, host, others }) => {
        const unmute = mute(others[0]!, [HANDLERS[handler]]);
        const [knob, repair] = [new Knob(), new Knob()];
        for (const manager of managers) {
          const loop = {
            scope: 'ring',
            query: 'SELECT count(*) FROM tabs',
            detect: async ({ collect }: { collect(): Promise<unknown> }) => (await collect(), 20),
          } as const;
          knob.add(manager, loop);
          repair.add(manager, { ...loop, name: 'mend', rank: 'repair' });
        }
        await simulation.sleep(12_000);
        expect(statusOf(host)).to.include({ state: 'held', reason: 'only 3 of 4 tabs answered' });
        expect(knob.settings).to.deep.equal([]);
        expect(repair.setting).to.be.above(0);
        unmute();
        await until(simulation, () => knob.setting === 1, 10_000);
      }));
  }

  it('does not count tabs that have no manager', () =>
    onRing(2, async ({ simulation, managers }) => {
      await simulation.join(JOIN);
      const knob = new Knob();
      for (const manager of managers) knob.add(manager, { scope: 'ring' });
      await until(simulation, () => knob.setting === 1, 5_000);
    }));

  const states: [string, (ring: Manager['ring']) => void][] = [
    ['some keys have no majority', ring => Object.defineProperty(ring, 'missing', { value: {} })],
    [
      'two rings are merging',
      ring => {
        const snapshot = ring.snapshot();
        ring.snapshot = () => ({ ...snapshot, merging: { with: snapshot.self!, sinceMs: 0 } });
      },
    ],
  ];
  for (const [reason, pretend] of states) {
    it(`holds a loop while one tab reports that ${reason}`, () =>
      onRing(3, async ({ simulation, host, others }) => {
        pretend(others[0]!.ring);
        new Knob().add(host, { scope: 'ring' });
        const decisions = decisionsOf(host);
        await simulation.sleep(5_500);
        expect(statusOf(host)).to.include({ state: 'held', reason });
        expect(decisions).to.deep.equal([]);
      }));
  }

  long(it)('lets a tab loop act in a tab that is cut off, and no ring loop', () =>
    onRing(5, async ({ simulation, host }) => {
      const [local, global] = [new Knob(), new Knob()];
      simulation.partition([[host.ring.id]]);
      local.add(host, { name: 'local' });
      global.add(host, { scope: 'ring', rank: 'repair' });
      await simulation.sleep(20_000);
      expect(local.setting).to.be.above(0);
      expect(global.settings).to.deep.equal([]);
    }),
  );
});
