import type { SimulatedPeer, Simulation } from '../../src/simulation/index.ts';
import type { Departure } from './visits.ts';

/** The resolution of the measured times. */
const CHECK_MS = 50;

/**
 * Measures the time from an owner's departure until each of its slots has all replicas on separate browsers again. If a
 * second owner of such a slot leaves meanwhile, the time includes that repair too.
 */
export class RepairMeter {
  readonly timesMs: Record<Departure, number[]> = { crash: [], close: [] };
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** Call it just before the tab goes. A tab without cells needs no repair, and is not measured. */
  onDeparture(tab: SimulatedPeer, how: Departure): void {
    const sim = this.#sim;
    const sinceMs = sim.nowMs;
    const records = [...(tab.peer?.keeper?.slots() ?? [])];
    let slots = records.filter(({ cells }) => cells.size > 0).map(({ slot }) => slot);
    if (slots.length === 0) return;

    const check = (): void => {
      slots = slots.filter(slot => !isSeparate(sim, slot));
      if (slots.length === 0) this.timesMs[how].push(sim.nowMs - sinceMs);
      else sim.after(CHECK_MS, check);
    };
    sim.after(CHECK_MS, check);
  }
}

/** Whether all cells of the slot's newest view are active, on as many browsers as the crowd allows. */
function isSeparate(sim: Simulation, slot: number): boolean {
  const records = sim.livePeers.flatMap(({ peer }) => peer?.keeper?.slot(slot) ?? []);
  const epoch = Math.max(...records.map(({ view }) => view.epoch));

  let cellCount = 0;
  let browserCount = 0;
  for (const { view, cells } of records) {
    if (view.epoch !== epoch) continue;
    const activeCount = [...cells.values()].filter(state => state === 'active').length;
    cellCount += activeCount;
    if (activeCount > 0) browserCount += 1;
  }

  const { degree } = sim.terms;
  return cellCount === degree && browserCount >= Math.min(degree, sim.memberCount);
}
