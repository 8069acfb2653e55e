import type { PeerOp, Random, Simulation } from 'tabring/simulation';

/** The keys of the calls begin with this. */
export const CALL_PREFIX = 'call/';
/** Enough for every slot to have some. */
const KEY_COUNT = 200;
const CALL_MS = 200;
/** The share of the visits that end without a goodbye. */
const CRASH_SHARE = 1 / 3;

/** The calls are counted for each period of this length, by the time at which they end. */
export const PERIOD_MS = 2_000;
export const PERIOD_COUNT = 60;

export interface Period {
  succeeded: number;
  failed: number;
}

/** The people of a simulation: they read and write all the time, and newcomers replace them at a given rate. */
export class Crowd {
  /** The last periods, oldest first. */
  readonly periods: Period[] = [{ succeeded: 0, failed: 0 }];
  /** How many people leave in a minute, and how many arrive. */
  perMinute = 0;
  departureCount = 0;
  readonly #simulation: Simulation;
  readonly #random: Random;
  #callCount = 0;

  constructor(simulation: Simulation, random: Random) {
    this.#simulation = simulation;
    this.#random = random;
  }

  start(): void {
    this.#simulation.after(CALL_MS, () => this.#onTick());
  }

  #onTick(): void {
    this.start();
    this.#call();
    if (this.#random.next() < (this.perMinute * CALL_MS) / 60_000) this.#replaceSomebody();

    if (this.#callCount % (PERIOD_MS / CALL_MS) !== 0) return;
    this.periods.push({ succeeded: 0, failed: 0 });
    if (this.periods.length > PERIOD_COUNT) this.periods.shift();
  }

  /** A call is not counted if its own tab ends first, because nobody sees its result. */
  #call(): void {
    const key = CALL_PREFIX + this.#random.below(KEY_COUNT);
    const isWrite = ++this.#callCount % 2 === 0;
    const op: PeerOp = isWrite
      ? { type: 'put', key, value: new Uint8Array([this.#random.below(256)]) }
      : { type: 'get', key, isLocal: false };

    const caller = this.#simulation.anyMember(this.#random);
    if (!caller) return;
    this.#simulation.call(caller, op, ({ type }) => {
      const period = this.periods.at(-1);
      if (period) period[type === (isWrite ? 'written' : 'value') ? 'succeeded' : 'failed'] += 1;
    });
  }

  /** Nothing waits for a repair, so a crowd can lose the majority of a key. */
  #replaceSomebody(): void {
    const leaver = this.#simulation.anyMember(this.#random);
    if (!leaver) return;

    if (this.#random.next() < CRASH_SHARE) this.#simulation.crash(leaver);
    else this.#simulation.close(leaver);
    this.departureCount += 1;
    this.#simulation.addPeer();
  }
}
