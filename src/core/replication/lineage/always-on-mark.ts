import type { ReplicaOut } from '../replica-contract.ts';
import type { LineageParts } from './lineage-contract.ts';
import { ALWAYS_ON_KEY } from './lineage-tag.ts';

/** Pause after a failed attempt to write the mark. */
const RETRY_MS = 2_000;

/**
 * An always-on peer records in its network that the network has had one. The record is an ordinary replicated item, so
 * any majority can read it while that peer is down, and a continuation inherits it.
 */
export class AlwaysOnMark {
  readonly #parts: Pick<LineageParts, 'roster' | 'keeper'>;
  #isWritten = false;
  /** When the next attempt may start; infinite while one is in progress. */
  #nextMs = 0;

  constructor(parts: Pick<LineageParts, 'roster' | 'keeper'>) {
    this.#parts = parts;
  }

  /** Whether this peer has to write the mark. */
  get isDue(): boolean {
    if (this.#isWritten || this.#parts.roster.own.traits.role !== 'always-on') return false;
    const keeper = this.#parts.keeper();
    return keeper !== null && !keeper.isClosing && !keeper.items.get(ALWAYS_ON_KEY)?.value;
  }

  /** Starts an attempt, unless one is in progress or the network lacks its majority. */
  advance(out: ReplicaOut): void {
    const keeper = this.#parts.keeper();
    if (!keeper || out.now < this.#nextMs || keeper.awaited().share > 0) return;
    this.#nextMs = Infinity;
    const onDone = (isWritten: boolean): void => {
      this.#isWritten = isWritten;
      this.#nextMs = out.now + RETRY_MS;
    };
    keeper.upkeep.run(({ host }) => host.markAlwaysOn(onDone, out));
  }
}
