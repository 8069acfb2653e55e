import { inspect } from 'node:util';
import { codeOf, isBusy } from '../../../src/services/collections/errors.ts';
import type { Simulation } from '../../../src/simulation/index.ts';

const COUNTERS = [
  'visits',
  'jointArrivals',
  'crashes',
  'lostStores',
  'departuresForGood',
  'tabsOpenOverNight',
  'peerStops',
  'peerCrashes',
  'serverRestarts',
  'waitsForPeer',
  'joinsWithoutServer',
  'checkIns',
  'bookings',
  'duplicates',
  'fileReads',
  'failedCalls',
] as const;

type Counter = (typeof COUNTERS)[number];

/** The violations and counters of one month. */
export class History {
  readonly violations: string[] = [];
  readonly counts = Object.fromEntries(COUNTERS.map(name => [name, 0])) as Record<Counter, number>;
  day = 0;
  readonly #sim: Simulation;
  readonly #print: ((line: string) => void) | undefined;

  constructor(sim: Simulation, print?: (line: string) => void) {
    this.#sim = sim;
    this.#print = print;
  }

  /** Tells what happens, for the option `--log`. */
  log(text: string): void {
    this.#print?.(`day ${this.day}, ${Math.round(this.#sim.nowMs)} ms: ${text}`);
  }

  report(text: string): void {
    this.log(`VIOLATION ${text}`);
    this.violations.push(`day ${this.day}: ${text}`);
  }

  /** A call has failed. Only the errors of an unavailable ring, and those in `others`, are allowed. */
  onFailure(what: string, error: unknown, others: readonly unknown[] = []): void {
    const code = codeOf(error);
    if (!isBusy(error) && !others.includes(code)) return this.report(`${what}: ${inspect(error)}`);
    this.log(`${what} fails with ${String(code)}`);
    this.counts.failedCalls += 1;
  }
}
