import { inspect } from 'node:util';
import { codeOf, isContended } from '../../../src/kit/errors.ts';
import type { Storm } from '../../support/storm.ts';

const COUNTERS = [
  'visits',
  'jointArrivals',
  'meetings',
  'crashes',
  'lostStores',
  'departuresForGood',
  'tabsOpenOverNight',
  'peerStops',
  'peerCrashes',
  'serverRestarts',
  'waitsForPeer',
  'longOutagesWithGuest',
  'joinsWithoutServer',
  'checkIns',
  'bookings',
  'duplicates',
  'fileReads',
  'failedCalls',
  'placementChanges',
  'olderRuns',
  'foundersAlone',
  'blockedEvenings',
] as const;

type Counter = (typeof COUNTERS)[number];

/** The violations and counters of one month. */
export class History {
  readonly counts = Object.fromEntries(COUNTERS.map(name => [name, 0])) as Record<Counter, number>;
  day = 0;
  readonly #storm: Storm;
  readonly #print: ((line: string) => void) | undefined;

  constructor(storm: Storm, print?: (line: string) => void) {
    this.#storm = storm;
    this.#print = print;
  }

  /** Tells what happens, for the option `--log`. */
  log(text: string): void {
    this.#print?.(`day ${this.day}, ${Math.round(this.#storm.sim.nowMs)} ms: ${text}`);
  }

  report(text: string): void {
    this.log(`VIOLATION ${text}`);
    this.#storm.report(text);
  }

  /** A call has failed. Only the errors of an unavailable ring, and those in `others`, are allowed. */
  onFailure(what: string, error: unknown, others: readonly unknown[] = []): void {
    const code = codeOf(error);
    if (!isContended(error) && !others.includes(code)) {
      return this.report(`${what}: ${inspect(error)}`);
    }
    this.log(`${what} fails with ${String(code)}`);
    this.counts.failedCalls += 1;
  }
}
