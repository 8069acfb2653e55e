import type { FileId } from '../types.ts';
import type { Context } from './port.ts';
import type { FileRecord } from './record.ts';
import type { Holder, Roster } from './roster.ts';
import { Routine } from './routine.ts';

const PROBE_MS = 2_000;

/**
 * For each file, another holder that answers. A record is no proof of a second copy: a logout needs no connection, so
 * its disk stays listed. The list of present disks would tell of a departure only after half a minute.
 */
export class Witnesses {
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #onGone: (id: FileId) => void;
  readonly #holders = new Map<FileId, Holder>();
  readonly #probes: Routine;

  /** `onGone` hears of each file whose witness has stopped answering. */
  constructor(context: Context, roster: Roster, onGone: (id: FileId) => void) {
    this.#context = context;
    this.#roster = roster;
    this.#onGone = onGone;
    this.#probes = new Routine(context.port.environment, context.signal, () => this.probe());
  }

  has(id: FileId): boolean {
    return this.#holders.has(id);
  }

  delete(id: FileId): void {
    this.#holders.delete(id);
  }

  /** Resolves to whether the file has a witness. A disk in RAM is none, because it ends with its tab. */
  async find(id: FileId, record: FileRecord): Promise<boolean> {
    const others = (await this.#roster.holders(record)).filter(
      holder =>
        holder.id !== this.#context.disk.id && holder.role !== 'partial' && holder.isDurable,
    );
    const answers = await Promise.all(others.map(holder => this.#roster.probe(holder)));
    const witness = others[answers.indexOf(true)];
    if (!witness) return false;

    this.#holders.set(id, witness);
    this.#probes.runWithin(PROBE_MS);
    return true;
  }

  /** The roster shares its probes, so each disk is asked once for all its files. */
  async probe(): Promise<number> {
    const probes = [...this.#holders].map(async ([id, holder]) => {
      if (await this.#roster.probe(holder)) return;

      this.#holders.delete(id);
      this.#onGone(id);
    });
    await Promise.all(probes);

    return this.#holders.size > 0 ? PROBE_MS : Infinity;
  }
}
