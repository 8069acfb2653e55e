import { Session } from 'node:inspector/promises';
import { encodeMessage } from '../../../src/core/peer/protocol.ts';
import type { Simulation } from '../../../src/simulation/index.ts';

/** What one operation costs the whole network. Unlike a time, a count does not depend on the machine. */
export type Counts = Record<'messages' | 'bytes' | 'writes' | 'calls', number>;

/** The upkeep of the ring runs at random times, and no operation causes it. */
const UPKEEP = /^(detector|ring|roster|directory|view|finger|lineage)\./;

/** The time in which an operation ends the work that it has left for later. */
const AFTERMATH_MS = 1_000;

/** Counts messages between peers, their bytes, writes of the peers' stores, and calls of functions in `src/services`. */
export class Meter {
  readonly #sim: Simulation;
  readonly #session = new Session();
  #counts: Counts = noCounts();

  /** The simulation must have all its peers. */
  constructor(sim: Simulation) {
    this.#sim = sim;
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
    const session = this.#session;
    session.connect();
    await session.post('Profiler.enable');
    await session.post('Profiler.startPreciseCoverage', { callCount: true });
    const runs: Counts[] = [];
    for (let run = 0; run < runCount; run++) {
      await this.#takeCalls();
      this.#counts = noCounts();
      await operation(run);
      await this.#sim.sleep(AFTERMATH_MS);
      runs.push({ ...this.#counts, calls: await this.#takeCalls() });
    }
    session.disconnect();
    const least = (name: keyof Counts): number => Math.min(...runs.map(counts => counts[name]));
    return {
      messages: least('messages'),
      bytes: least('bytes'),
      writes: least('writes'),
      calls: least('calls'),
    };
  }

  async #takeCalls(): Promise<number> {
    const { result } = await this.#session.post('Profiler.takePreciseCoverage');
    return result
      .filter(({ url }) => url.includes('/src/services/'))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
  }
}

function noCounts(): Counts {
  return { messages: 0, bytes: 0, writes: 0, calls: 0 };
}
