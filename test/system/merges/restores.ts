import { mock } from 'node:test';
import { lineageOf, nameOf } from '../../../src/core/replication/lineage/lineage-tag.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Random, SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../snapshots/world.ts';
import { EPOCH_MS } from '../../support/storm.ts';

/** The backups of a storm, its restores, and which lineages descend from which restore. */
export class Restores {
  /** The ids of the restored lineages, oldest first. */
  readonly lineages: string[] = [];
  readonly #sim: Simulation;
  readonly #backups: Uint8Array[] = [];
  /** By lineage, the first or restored lineage from which people have continued it. A later founder has none. */
  readonly #sources = new Map<string, string>();

  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.onEvent.push(({ peer }) => {
      const terms = peer?.ring.state.terms;
      const parent = terms?.continues?.[0] ?? terms?.replaces?.[0];
      const source = parent && this.#sources.get(nameOf(lineageOf(parent)));
      if (terms && source) this.#sources.set(nameOf(lineageOf(terms)), source);
    });
  }

  async backUp(ring: Tabring): Promise<void> {
    if (this.#sources.size === 0) this.#sources.set(ring.lineage.id, ring.lineage.id);
    const stream = backUp(ring);
    const bytes = await bytesOf(stream);
    const { lackingShare, lineage } = await stream.summary;
    if (!lackingShare && this.#sources.has(lineage)) this.#backups.push(bytes);
  }

  /** Replaces the network by any backup, in a new browser that knows of no other lineage. */
  async restore(network: string, random: Random): Promise<SimulatedPeer> {
    const clock = mock.method(Date, 'now', () => EPOCH_MS + this.#sim.nowMs);
    const { tab, lineage } = await restoredTab(this.#sim, random.pick(this.#backups), {
      network,
      replace: true,
    }).finally(() => clock.mock.restore());
    this.lineages.push(lineage);
    this.#sources.set(lineage, lineage);
    return tab;
  }

  /** Whether the lineage descends from the latest restore; undefined for that of a later founder. */
  isCurrent(lineage: string): boolean | undefined {
    const source = this.#sources.get(lineage);
    return source === undefined ? undefined : source === this.lineages.at(-1);
  }
}
