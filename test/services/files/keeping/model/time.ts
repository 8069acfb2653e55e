import type { SharedTime } from '../../../../../src/kit/time/index.ts';
import { AGREE_MS, countAgreeing, medianOf } from '../../../../../src/kit/time/median.ts';
import { RunningTime } from '../../../../../src/kit/time/running-time.ts';
import { EPOCH_MS } from '../../../../support/storm.ts';
import type { Clock } from './clock.ts';

/** What the shared time needs of a browser. */
export interface Voter {
  readonly name: string;
  /** How far its clock is ahead. */
  offsetMs: number;
  joinedMs: number;
  /** The stored running time. */
  ran: string | null;
}

/** The shared time of one tab, from the real vote and the real running time. Votes arrive at once. */
export class ModelTime implements SharedTime {
  isConfirmed = false;
  readonly #clock: Clock;
  readonly #running: RunningTime;
  readonly #listeners = new Set<() => void>();
  #offsetMs: number;
  #behind = new Set<Voter>();

  constructor(clock: Clock, own: Voter) {
    this.#clock = clock;
    this.#offsetMs = own.offsetMs;
    const shelf = { read: () => own.ran, write: (text: string) => void (own.ran = text) };
    this.#running = new RunningTime({ now: () => clock.nowMs }, shelf);
  }

  now(): number {
    return EPOCH_MS + this.#clock.nowMs + this.#offsetMs;
  }

  async ready(): Promise<void> {}

  cutoff(ageMs: number): number {
    return this.isConfirmed ? this.now() - ageMs : this.#running.timeBefore(ageMs, this.now());
  }

  on(_: 'step', listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Stores the running time, as a real tab does every half minute. */
  note(): void {
    this.#running.note(this.now());
  }

  /** The present browsers, or their clocks, have changed. */
  vote(voters: readonly Voter[]): void {
    const votes = voters.map(one => ({ ...one, browser: one.name, role: 'member' as const }));
    const former = this.#offsetMs;
    this.#offsetMs = medianOf(votes);
    this.isConfirmed = countAgreeing(votes, this.#offsetMs) >= 2;
    const behind = voters.filter(({ offsetMs }) => offsetMs < this.#offsetMs - AGREE_MS);
    if (behind.some(one => !this.#behind.has(one))) this.#running.restart(this.now());
    this.#behind = new Set(behind);
    this.note();
    if (former !== this.#offsetMs) for (const listener of this.#listeners) listener();
  }
}
