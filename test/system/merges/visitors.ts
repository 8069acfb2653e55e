import type { JoinOptions, Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { FORKING } from '../../support/world.ts';

/** People with one browser each, who come in turns and continue when they are blocked. */
export class Visitors {
  readonly sim: Simulation;
  readonly #options: JoinOptions;
  readonly #rings = new Map<string, Tabring>();

  constructor(seed: number, options: Partial<JoinOptions> = {}) {
    this.sim = new Simulation({ seed, slotCount: 4, hasCodec: false });
    this.#options = { ...FORKING, onMajorityLoss: 'continue', ...options };
  }

  readonly ringOf = (who: string): Tabring => this.#rings.get(who)!;

  /** Closes all tabs at once. Then these people arrive, and stay for longer than `continueAfterMs`. */
  readonly day = async (...people: string[]): Promise<void> => {
    const { sim } = this;
    for (const ring of [...this.#rings.values()].reverse()) if (sim.isOpen(ring)) sim.close(ring);
    await sim.sleep(10_000);
    for (const who of people) {
      const known = this.#rings.get(who);
      this.#rings.set(who, await (known ? sim.reload(known) : sim.join(this.#options)));
    }
    await sim.sleep(50_000);
  };
}
