// People put their phones away during a visit.
import { Random } from '../../../../src/simulation/index.ts';
import type { Group, Tab } from './group.ts';

const LOCKED_SHARE = 0.3;

export class Pockets {
  lockCount = 0;
  readonly #group: Group;
  /** Its own, so that a life without this ingredient makes the same choices. */
  readonly #random: Random;
  readonly #onStopped: (tab: Tab) => void;

  /** `onStopped` is called at both ends of a time in which the page may stand still. */
  constructor(group: Group, seed: number, onStopped: (tab: Tab) => void) {
    this.#group = group;
    this.#random = new Random(seed).fork().fork().fork();
    this.#onStopped = onStopped;
  }

  /** May lock the screen of a page that has just opened. The visit may end before it is unlocked. */
  async during(tab: Tab, stayMs: number): Promise<void> {
    const [group, { sim }, random, { page }] = [this.#group, this.#group, this.#random, tab];
    if (!page || random.next() >= LOCKED_SHARE) return;
    const hasEvent = random.next() < 0.8;
    const runsForMs = hasEvent ? random.pick([50, 300, 1_000, Infinity]) : 0;
    const [afterMs, forMs] = [random.between(0, stayMs), random.between(200, stayMs)];
    await sim.sleep(afterMs);
    if (tab.page !== page) return;
    group.say(tab.name, hasEvent ? `is hidden, and runs for ${runsForMs} ms` : 'is stopped');
    this.lockCount += 1;
    sim.lock(page.ring, { hasEvent, runsForMs });
    tab.stopMs = sim.nowMs + runsForMs;
    // A hidden page that keeps running must keep working.
    if (runsForMs < Infinity) this.#onStopped(tab);
    await sim.sleep(forMs);
    if (tab.page !== page) return;
    group.say(tab.name, 'is unlocked');
    sim.unlock(page.ring);
    tab.stopMs = Infinity;
    if (runsForMs < Infinity) this.#onStopped(tab);
  }
}
