import { encodeMessage } from '../../../src/core/peer/protocol.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import type { CallCounter } from './call-counter.ts';

/** What one operation costs the whole network. Unlike a time, a count does not depend on the machine. */
export type Counts = Record<'messages' | 'bytes' | 'writes' | 'calls', number>;

/** The upkeep of the ring runs at random times, and no operation causes it. */
const UPKEEP = /^(detector|ring|roster|directory|view|finger|lineage)\./;

/** The time in which an operation ends the work that it has left for later. */
const AFTERMATH_MS = 1_000;

/** Counts messages between peers, their bytes, writes of the peers' stores, and calls of functions in `src/services`. */
export class Meter {
  readonly #sim: Simulation;
  readonly #calls: CallCounter;
  #counts: Counts = noCounts();

  /** The simulation must have all its peers. */
  constructor(sim: Simulation, calls: CallCounter) {
    this.#sim = sim;
    this.#calls = calls;
    sim.onSend.push((_, message) => {
      const { type } = 'payload' in message ? (message.payload as { type: string }) : message;
      if (UPKEEP.test(type)) return;
      this.#counts.messages += 1;
      this.#counts.bytes += encodeMessage(message).length;
    });
    for (const { store } of sim.livePeers) {
      const commit = store.commit.bind(store);
      store.commit = (...call) => {
        this.#counts.writes += 1;
        return commit(...call);
      };
    }
  }

  /** The least counts in several runs of an operation. That leaves out the periodic work that falls into some of them. */
  async measure(operation: (run: number) => Promise<unknown>, runCount = 11): Promise<Counts> {
    const runs: Counts[] = [];
    for (let run = 0; run < runCount; run++) {
      await this.#calls.take();
      this.#counts = noCounts();
      await operation(run);
      await this.#sim.sleep(AFTERMATH_MS);
      runs.push({ ...this.#counts, calls: await this.#calls.take() });
    }
    const least = (name: keyof Counts): number => Math.min(...runs.map(counts => counts[name]));
    return {
      messages: least('messages'),
      bytes: least('bytes'),
      writes: least('writes'),
      calls: least('calls'),
    };
  }
}

function noCounts(): Counts {
  return { messages: 0, bytes: 0, writes: 0, calls: 0 };
}
