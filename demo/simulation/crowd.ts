import type { PeerOp, Random, SimulatedPeer, Simulation } from 'tabring/simulation';

/** The keys of the calls begin with this. */
export const CALL_PREFIX = 'call/';
/** Enough for every slot to have some. */
const KEY_COUNT = 200;
const CALL_MS = 200;
/** The share of the visits that end without a goodbye. */
const CRASH_SHARE = 1 / 3;
/** The calls of this much time are kept. */
export const KEPT_MS = 120_000;

export interface Call {
  readonly caller: SimulatedPeer;
  readonly key: string;
  readonly startMs: number;
  /** Missing while the call waits. */
  end?: { readonly atMs: number; readonly hasSucceeded: boolean };
}

/** The people of a simulation: they read and write all the time, and newcomers replace them at a given rate. */
export class Crowd {
  /** How many people leave in a minute, and how many arrive. */
  perMinute = 0;
  departureCount = 0;
  readonly #simulation: Simulation;
  readonly #random: Random;
  readonly #tell: (text: string) => void;
  readonly #calls: Call[] = [];
  #callCount = 0;

  constructor(simulation: Simulation, random: Random, tell: (text: string) => void) {
    this.#simulation = simulation;
    this.#random = random;
    this.#tell = tell;
  }

  /** The recent calls, oldest first. A call is left out if its own tab has ended first, because nobody sees its result. */
  get calls(): Call[] {
    return this.#calls.filter(({ caller, end }) => end ?? caller.peer);
  }

  start(): void {
    this.#simulation.after(CALL_MS, () => this.#onTick());
  }

  #onTick(): void {
    this.start();
    this.#call();
    if (this.#random.next() < (this.perMinute * CALL_MS) / 60_000) this.#replaceSomebody();
  }

  #call(): void {
    const key = CALL_PREFIX + this.#random.below(KEY_COUNT);
    const isWrite = ++this.#callCount % 2 === 0;
    const op: PeerOp = isWrite
      ? { type: 'put', key, value: new Uint8Array([this.#random.below(256)]) }
      : { type: 'get', key, isLocal: false };

    const caller = this.#simulation.anyMember(this.#random);
    if (!caller) return;

    const call: Call = { caller, key, startMs: this.#simulation.nowMs };
    this.#calls.push(call);
    if (this.#calls.length > KEPT_MS / CALL_MS) this.#calls.shift();

    this.#simulation.call(caller, op, ({ type }) => {
      const hasSucceeded = type === (isWrite ? 'written' : 'value');
      call.end = { atMs: this.#simulation.nowMs, hasSucceeded };
    });
  }

  /** Nothing waits for a repair, so a crowd can lose the majority of a key. */
  #replaceSomebody(): void {
    const leaver = this.#simulation.anyMember(this.#random);
    if (!leaver) return;

    const isCrash = this.#random.next() < CRASH_SHARE;
    if (isCrash) this.#simulation.crash(leaver);
    else this.#simulation.close(leaver);
    this.departureCount += 1;

    const newcomer = this.#simulation.addPeer();
    const departure = `peer ${leaver.number} ${isCrash ? 'crashes' : 'leaves'}`;
    this.#tell(`${departure}, and peer ${newcomer.number} comes`);
  }
}
