import { expect } from 'chai';
import { JOIN, until } from '../../../bench/management/framework/tabs.ts';
import { manage, type Manager, type QueryResult } from '../../../src/services/management/index.ts';
import { FAULT_KINDS } from '../../../src/simulation/index.ts';
import { long, seedsTo } from '../../support/scale.ts';
import { Storm } from '../../support/storm.ts';
import { basicsOf } from './knob.ts';

const TAB_COUNT = 5;
const STORM_MS = 10_000;
const CALM_MS = 180_000;

/** Runs a ring loop that counts in its memory, and has some tab apply each number. */
function count(
  manager: Manager,
  applied: { id: string; number: number }[],
  faults: string[],
): void {
  const { environment } = manager.ring;
  let lastEpoch = 0;
  manager.commandLoop<string[], number>({
    ...basicsOf('counter', 'ring', 200),
    rank: 'repair',
    report: () => true,
    detect: async ({ collect }) => {
      const { reports } = await collect();
      return { value: 1, detail: reports.map(({ tab }) => tab) };
    },
    analyse: ({ memory, detail }) => ({
      command: Number(memory) + 1,
      memory: Number(memory) + 1,
      tab: detail[Math.floor(environment.random() * detail.length)] as Manager['ring']['id'],
      why: 'next',
    }),
    actuator: {
      name: 'counter',
      settleMs: 0,
      apply(number, { id, epoch }) {
        if (epoch < lastEpoch) faults.push(`epoch ${epoch} after ${lastEpoch}`);
        lastEpoch = epoch;
        applied.push({ id, number });
      },
    },
  });
}

/**
 * Goal: hosts that overlap never decide twice on the same state, and management recovers by itself. Method: five tabs
 * run a counting loop and a query under all faults; each number must belong to one action.
 * ring-loops.test.ts has scripted changes of the host.
 */
long(describe)('management in a storm', () => {
  let replacedCount = 0;
  after(() => void expect(replacedCount, 'runs in which the host was replaced').to.be.above(0));

  for (const seed of seedsTo(40)) {
    it(`gives each step one action, and recovers (seed ${seed})`, async () => {
      const join = { ...JOIN, timeoutMs: 600_000 };
      const storm = new Storm(seed, { slotCount: 16, hasCodec: true, hasOneNetwork: true, join });
      const simulation = storm.sim;
      const applied: { id: string; number: number }[] = [];
      const tabs: { manager: Manager; result?: QueryResult }[] = [];
      const load = (ring: Manager['ring']): void => {
        const entry: (typeof tabs)[number] = { manager: manage(ring, { builtIns: false }) };
        count(entry.manager, applied, storm.violations);
        entry.manager.query('SELECT count(*) AS n FROM tabs', result => (entry.result = result));
        tabs.push(entry);
      };
      const open = () =>
        tabs.filter(({ manager }) => simulation.isOpen(manager.ring) && !manager.isClosed);
      await simulation.drive(async () => {
        await storm.addTabs({ count: TAB_COUNT, gapMs: 0 }, load);
        await until(simulation, () => tabs.length === TAB_COUNT && applied.length > 0);
        // Until the founder has handed its replicas on, no successor finds a majority without it.
        const cells = () => open().map(({ manager }) => manager.ring.snapshot().replicas);
        const isSpread = () =>
          cells().every(one => one.activeCells < (16 * one.degree) / 2 && one.learningCells === 0);
        await until(simulation, isSpread, CALM_MS);
        storm.startFaults(STORM_MS, FAULT_KINDS);
        // The host is replaced without knowing it, and then wakes up.
        const host = open().find(({ manager }) => manager.isHost)!.manager;
        simulation.pause(host.ring, STORM_MS);
        await simulation.sleep(STORM_MS);
        storm.mend();
        const stormCount = applied.length;
        const isCalm = (): boolean =>
          applied.length > stormCount + 2 &&
          open().filter(({ manager }) => manager.isHost).length === 1 &&
          open().every(({ result }) => result?.rows[0]?.['n'] === open().length);
        await until(simulation, isCalm, CALM_MS);
        if (!host.isHost) replacedCount++;
      });
      const ids = new Map<number, string>();
      for (const { id, number } of applied) {
        expect(ids.get(number) ?? id, `the action for ${number}`).to.equal(id);
        ids.set(number, id);
      }
      expect(storm.violations).to.deep.equal([]);
    });
  }
});
