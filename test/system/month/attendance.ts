import type { Tabring } from '../../../src/index.ts';
import type { History } from './history.ts';

const KEY = 'attendance';

const SECOND_NETWORK = 'a second network is writable';

/**
 * A counter that every page raises when it opens, as an application does that creates its data on first use. It shows
 * at once whether a page writes to another network, or to an outdated copy of this one.
 */
export class Attendance {
  readonly #history: History;
  readonly #confirmed = new Set<number>();
  #highest = 0;
  #attemptCount = 0;

  constructor(history: History) {
    this.#history = history;
  }

  async checkIn(ring: Tabring, timeoutMs = 10_000): Promise<void> {
    const history = this.#history;
    const before = this.#highest;
    this.#attemptCount += 1;
    const number = await ring.transaction(
      async tx => {
        const next = ((await tx.get<number>(KEY)) ?? 0) + 1;
        tx.put(KEY, next);
        return next;
      },
      { timeoutMs },
    );
    if (number === 1 && before > 0) {
      history.report(`${SECOND_NETWORK}: ${ring.id} has found it empty, and has checked in`);
    } else if (number <= before || this.#confirmed.has(number) || number > this.#attemptCount) {
      history.report(`${ring.id} got check-in ${number}, but ${before} was confirmed before`);
    }
    this.#confirmed.add(number);
    this.#highest = Math.max(this.#highest, number);
    history.counts.checkIns += 1;
  }
}
