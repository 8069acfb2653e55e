import { remember, type PeerId } from '../kernel/machine.ts';

export type RepeatsConfig = {
  /** Maximum number of runs of origins remembered; the one not heard for longest is forgotten first. */
  readonly originCountMax: number;
  /** Numbers remembered of each run; older ones can no longer be told from new ones, and are refused. */
  readonly numberCountMax: number;
};

export const REPEATS_CONFIG: RepeatsConfig = { originCountMax: 1_024, numberCountMax: 512 };

type Origin = { floor: number; readonly seen: Set<number> };

/**
 * Tells the first arrival of a message from later ones, by origin, incarnation and number, in bounded space.
 * Numbers of one run of an origin grow, so a number that was forgotten is known to be old: it is `stale` and
 * must not be taken for new. Runs are remembered separately: no peer can silence an origin by forging messages
 * of a later run of it.
 */
export class Repeats {
  readonly #config: RepeatsConfig;
  readonly #origins = new Map<string, Origin>();

  constructor(config: RepeatsConfig = REPEATS_CONFIG) {
    this.#config = config;
  }

  get originCount(): number {
    return this.#origins.size;
  }

  /** Whether the message is remembered as seen. */
  has(origin: PeerId, incarnation: number, number: number): boolean {
    return this.#origins.get(`${incarnation} ${origin}`)?.seen.has(number) ?? false;
  }

  /** Marks the message as seen. `stale`: too old to tell. */
  note(origin: PeerId, incarnation: number, number: number): 'new' | 'repeat' | 'stale' {
    const run = `${incarnation} ${origin}`;
    const entry = this.#origins.get(run) ?? { floor: -1, seen: new Set() };
    remember(this.#origins, run, entry, this.#config.originCountMax);
    if (entry.seen.has(number)) return 'repeat';
    if (number <= entry.floor) return 'stale';
    entry.seen.add(number);
    if (entry.seen.size > 2 * this.#config.numberCountMax) this.#raiseFloor(entry);
    return 'new';
  }

  /** Halves the memory at once, so that sorting it costs little per message. */
  #raiseFloor(entry: Origin): void {
    const numbers = [...entry.seen].sort((a, b) => a - b);
    const dropped = numbers.slice(0, numbers.length - this.#config.numberCountMax);
    for (const number of dropped) entry.seen.delete(number);
    entry.floor = dropped.at(-1) ?? entry.floor;
  }
}
