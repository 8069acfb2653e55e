import type { Tabring } from 'tabring';
import type { Manager } from 'tabring/management';
import { Simulation } from 'tabring/simulation';
import { inWords } from '../frame/words.ts';
import { startTab } from './managed-tab.ts';
import { Room } from './room.ts';

const ZONES = ['europe/office', 'europe/home', 'america/office', 'asia/home'];
const JOIN = { network: 'simulated', role: 'member', placement: 'spread' } as const;
const JOIN_BATCH = 100;
const HEAD_START_MS = 1_000;
const SLICE_MS = 20;
const FOREVER_MS = 1e12;

/** Many tabs with the real library in virtual time, which passes at most as fast as real time. */
export class SimulatedTabs {
  /** The view of the first tab; undefined while the tabs join. */
  room: Room | undefined;
  joinedCount = 0;
  /** Why the simulation has ended; empty while it runs. */
  failure = '';
  /** Virtual time stands still while this is false. */
  isShown = true;
  /** The real time that a simulated millisecond has recently taken. */
  slowness = 1;
  readonly #simulation = new Simulation({ seed: 1, hasCodec: false, slotCount: 64 });
  readonly #onChange: () => void;

  constructor(tabCount: number, onChange: () => void) {
    this.#onChange = onChange;
    const run = (): Promise<unknown> => Promise.all([this.#open(tabCount), this.#keepPace()]);
    this.#simulation.drive(run, { withinMs: FOREVER_MS }).catch((error: unknown) => {
      this.failure = inWords(error);
      onChange();
    });
  }

  async #open(tabCount: number): Promise<void> {
    const simulation = this.#simulation;
    const rings: Tabring[] = [];
    while (rings.length < tabCount) {
      const length = Math.min(JOIN_BATCH, rings.length || 1, tabCount - rings.length);
      rings.push(...(await Promise.all(Array.from({ length }, () => this.#join()))));
    }

    const [first, ...others] = rings;
    if (!first) return;
    const manager = this.#start(first, 0);
    // Tabs that all start in the same millisecond compete for every claim that nobody holds yet.
    await simulation.sleep(HEAD_START_MS);
    others.forEach((ring, at) => this.#start(ring, at + 1));
    this.room = new Room(manager, this.#onChange);
    this.#onChange();
  }

  #start(ring: Tabring, at: number): Manager {
    const simulation = this.#simulation;
    return startTab(ring, ZONES[at % ZONES.length] ?? '', {
      block: durationMs => simulation.pause(ring, durationMs),
      close: () => void ring.leave({ timeoutMs: 60_000 }).catch(() => simulation.close(ring)),
    });
  }

  async #join(): Promise<Tabring> {
    const ring = await this.#simulation.join(JOIN);
    // Heartbeats would take most of the processor's time.
    ring.configure({ heartbeatMs: 2_000, stabilizeMs: 3_000 });
    this.joinedCount += 1;
    this.#onChange();
    return ring;
  }

  async #keepPace(): Promise<never> {
    for (;;) {
      const startMs = performance.now();
      await this.#simulation.sleep(SLICE_MS);
      const aheadMs = this.room ? startMs + SLICE_MS - performance.now() : 0;
      this.slowness += (Math.max(1, 1 - aheadMs / SLICE_MS) - this.slowness) / 100;
      if (aheadMs > 0) await this.#wait(aheadMs);
      while (!this.isShown || document.hidden) await this.#wait(200);
    }
  }

  #wait(realMs: number): Promise<void> {
    return this.#simulation.external(new Promise(resolve => setTimeout(resolve, realMs)));
  }
}
