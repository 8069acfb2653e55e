import type { ManageOptions, Manager } from '../../../src/services/management/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { followSteps, rules, type OuterSteps, type Variants } from './hotel.ts';
import { withTabs } from './tabs.ts';

const DURATION_MS = 200_000;
const JOBS_PER_SECOND = 7;
const WORKERS_MAX = 8;
/** After each slice, the page is busy for the processor time that its workers need. */
const SLICE_MS = 37;
const WORKER_MS = 47;

export interface WorkersRun extends OuterSteps {
  readonly workersMax: number;
  /** The lowest `backgroundShare` that the overload loop has set; its limit is 0.125. */
  readonly shareMin: number;
  /** The jobs that wait at the end. */
  readonly backlog: number;
}

/** A tab whose workers each cost processor time, and finish a job with a background write. */
class Workshop {
  workers: number;
  backlog = 0;

  constructor(simulation: Simulation, { ring }: Manager, workers: number) {
    this.workers = workers;
    const sleep = (ms: number): Promise<void> => new Promise(resolve => ring.after(ms, resolve));
    const work = async (index: number): Promise<void> => {
      for (;;) {
        if (index >= this.workers || this.backlog < 1) await sleep(250);
        else {
          this.backlog -= 1;
          await ring.put(`job/${index}`, index, { priority: 'background', timeoutMs: 60_000 });
        }
      }
    };
    const load = async (): Promise<void> => {
      for (let lastMs = simulation.nowMs; ;) {
        simulation.pause(ring, this.workers * WORKER_MS);
        await simulation.sleep(this.workers * WORKER_MS + SLICE_MS);
        this.backlog += ((simulation.nowMs - lastMs) * JOBS_PER_SECOND) / 1_000;
        lastMs = simulation.nowMs;
      }
    };
    for (let index = 0; index < WORKERS_MAX; index++) void work(index);
    void load();
  }
}

function run(remedy: 'workers' | 'goal', hasRules: boolean): Promise<WorkersRun> {
  const manage = (): ManageOptions => ({
    ...rules(hasRules),
    builtIns: true,
    defaults: { overload: { holdMs: 0 } },
  });
  return withTabs(
    { count: 1, manage, simulation: { writeMsMax: 300 } },
    async ({ simulation, managers }) => {
      const [manager] = managers;
      const shop = new Workshop(simulation, manager, 3);
      const workers = { get: () => shop.workers, set: (count: number) => (shop.workers = count) };
      manager.loop({
        name: 'workers',
        scope: 'ring',
        domain: 'load',
        everyMs: 5_000,
        goal: { max: 10 },
        detect: () => shop.backlog,
        analyse: () => ({ change: remedy === 'goal' ? 300 : 1, why: 'backlog' }),
        actuator:
          remedy === 'goal'
            ? manager.goalOf('overload', { min: 20, max: 340, stepMax: 300, settleMs: 30_000 })
            : { name: 'workers', min: 1, max: WORKERS_MAX, settleMs: 5_000, ...workers },
      });
      const steps = followSteps(managers, 'workers');
      let [workersMax, shareMin] = [0, 1];
      for (let atMs = 0; atMs < DURATION_MS; atMs += 1_000) {
        await simulation.sleep(1_000);
        workersMax = Math.max(workersMax, shop.workers);
        shareMin = Math.min(shareMin, manager.ring.configuration.backgroundShare);
      }
      return { ...steps(), workersMax, shareMin, backlog: Math.round(shop.backlog) };
    },
  );
}

/** The hotel again: the loop `workers` adds workers against a backlog, and the overload loop slows their writes. */
export async function measureWorkers(): Promise<Variants<WorkersRun>> {
  return {
    withoutRules: await run('workers', false),
    withRules: await run('workers', true),
    byGoal: await run('goal', true),
  };
}
