import type { HistoryClock, Stamp } from './clock.ts';
import { PART_NUMBER_MAX, partIdOf, SHARDS } from './entries.ts';

/** A call of this tab that commits several times. It gives its parts the ids that make them one entry. */
export class Step {
  /** Its entry has been shortened for room, so the values of further parts would be of no use. */
  isShort = false;
  /** One of its parts is committed. */
  hasPart = false;
  readonly #clock: HistoryClock;
  #stamp: Stamp | undefined;
  #number = 0;

  constructor(clock: HistoryClock) {
    this.#clock = clock;
  }

  /** Undefined until its first part has been tried. */
  get id(): string | undefined {
    return this.#stamp?.id;
  }

  /** A step that has used up its numbers goes on as a further entry. */
  nextPart(): Stamp {
    if (!this.#stamp || this.#number === PART_NUMBER_MAX) {
      this.#stamp = this.#clock.nextStepId();
      // Most steps have one part. Their first numbers differ, so that they do not all fill one shard.
      this.#number = Number.parseInt(this.#stamp.id.slice(11, 15), 16) % SHARDS.length;
    }
    this.#number += 1;
    return { ...this.#stamp, id: partIdOf(this.#stamp.id, this.#number) };
  }
}
