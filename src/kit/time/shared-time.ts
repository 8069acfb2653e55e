import { clockSources, type ClockSource } from '../../api/platform/clock-source.ts';
import { inMicrotask } from '../../runtime/microtask.ts';
import type { Peer } from '../../core/peer/peer.ts';
import { TabringError, type Environment, type Tabring } from '../../index.ts';
import { Checks } from '../checks.ts';
import { Listeners } from '../listeners.ts';
import { Deferred } from '../waiting.ts';
import { AGREE_MS, countAgreeing, medianOf, type Vote } from './median.ts';
import { ASK_MS, Poll } from './poll.ts';
import { RunningTime, shelfOf } from './running-time.ts';

/** A larger difference between the wall clock and the monotonic one means that the clock was set, or the device slept. */
const JUMP_MS = 1_000;
/** Reading the time looks for old votes at most this often. */
const REVIEW_MS = 1_000;
/** The interval at which the running time is stored; a crashing tab loses less than this. */
const TICK_MS = 30_000;

const checks = new Checks(TabringError);

/** The time that the tabs of a ring share: the median of their browsers' clocks. */
export interface SharedTime {
  /**
   * Milliseconds since the epoch, like `Date.now()`. It can step in both directions. Until `ready` resolves, it
   * continues from its last value, or from this tab's clock at the start.
   */
  now(): number;
  /**
   * Resolves when `now` rests on the votes that can be had. That is at once, except for a round trip after the start,
   * after sleep and after the clock was set. It waits at most 15 s for a browser that does not answer. Never rejects.
   */
  ready(): Promise<void>;
  /** Whether `ready` would resolve at once. */
  readonly isReady: boolean;
  /** Whether the clocks of at least two browsers are within a minute of `now`. */
  readonly isConfirmed: boolean;
  /**
   * For deleting by age: whatever was stamped at or before the result is at least `ageMs` old. That is
   * `now() - ageMs` while `isConfirmed`. Otherwise this browser must also have run for `ageMs` since the stamp, added
   * up across reloads; the result is then earlier, or -Infinity. Throws TabringError `invalid-argument`.
   */
  cutoff(ageMs: number): number;
  /** Calls back after `now` has stepped, so that timers can be set again. Returns an unsubscribe function. */
  on(type: 'step', listener: () => void): () => void;
}

const times = new WeakMap<ClockSource, SharedTime>();

/**
 * The shared time of a ring. The first call starts to measure the clocks of other browsers, until the ring is left.
 * Throws TabringError `invalid-argument`.
 */
export function sharedTime(ring: Tabring): SharedTime {
  const source = clockSources.get(ring?.environment);
  if (!source) throw checks.refusal('ring', 'the awaited result of Tabring.join', ring);
  const time = times.get(source) ?? new RingTime(ring, source);
  times.set(source, time);
  return time;
}

/**
 * Keeps the shared time as an offset to the wall clock, and changes the offset only when the poll is conclusive.
 *
 * A tab cannot tell sleep from a clock that was set forward: both move the wall clock against the monotonic one. So it
 * ignores a jump until other browsers have answered, or there are none to ask.
 */
class RingTime implements SharedTime {
  readonly #ring: Tabring;
  readonly #source: ClockSource;
  readonly #environment: Environment;
  readonly #poll: Poll;
  readonly #running: RunningTime;
  readonly #listeners: Listeners;
  #offsetMs = 0;
  /** The wall clock less the monotonic one, at the last reading. */
  #anchorMs: number;
  /** Pending while the poll is not conclusive. */
  #doubt: Deferred<void> | null = null;
  #isConfirmed = false;
  /** Until then, a tab that does not know the other browsers yet expects to learn of them. */
  #patientUntilMs = 0;
  #reviewed: { peer: Peer | null; revision: number; atMs: number } | null = null;
  #cancelTick = (): void => undefined;

  constructor(ring: Tabring, source: ClockSource) {
    const { environment } = ring;
    this.#ring = ring;
    this.#source = source;
    this.#environment = environment;
    this.#listeners = new Listeners(environment);
    this.#anchorMs = environment.wallMs() - environment.now();
    this.#running = new RunningTime(environment, shelfOf(ring));
    this.#poll = new Poll({
      source,
      environment,
      checkClock: () => void this.now(),
      onAnswer: (vote, former) => this.#onAnswer(vote, former),
    });
    if (ring.status !== 'left') this.#follow(ring);
    this.#bePatient();
    this.#tick();
  }

  now(): number {
    const wallMs = this.#environment.wallMs();
    const nowMs = this.#environment.now();
    const jumpMs = wallMs - nowMs - this.#anchorMs;
    this.#anchorMs += jumpMs;
    if (Math.abs(jumpMs) > JUMP_MS) {
      this.#offsetMs -= Math.round(jumpMs);
      this.#poll.onJump(Math.round(jumpMs));
      this.#bePatient();
    }
    const peer = this.#peer;
    const last = this.#reviewed;
    const isKnown = last?.peer === peer && last.revision === (peer?.roster.revision ?? 0);
    if (!isKnown || nowMs - last.atMs >= REVIEW_MS) this.#review();
    return wallMs + this.#offsetMs;
  }

  ready(): Promise<void> {
    this.now();
    return this.#doubt?.reached ?? Promise.resolve();
  }

  get isReady(): boolean {
    this.now();
    return this.#doubt === null;
  }

  get isConfirmed(): boolean {
    this.now();
    return this.#isConfirmed;
  }

  cutoff(ageMs: number): number {
    if (!(typeof ageMs === 'number' && ageMs >= 0)) {
      throw checks.refusal('ageMs', 'a number from 0 up', ageMs);
    }
    const timeMs = this.now();
    if (this.#isConfirmed) return timeMs - ageMs;
    return this.#doubt ? -Infinity : this.#running.timeBefore(ageMs, timeMs);
  }

  on(type: 'step', listener: () => void): () => void {
    if (type !== 'step') throw checks.refusal('type', "'step'", type);
    return this.#listeners.add(checks.type('listener', listener, 'function'));
  }

  #follow(ring: Tabring): void {
    const stopChanges = ring.on('ringchange', () => void this.now());
    const stopStatus = ring.on('statuschange', ({ status }) => {
      if (status === 'joined') this.#bePatient();
      this.#reviewed = null;
      this.#note();
      if (status === 'left') for (const stop of [stopChanges, stopStatus, this.#cancelTick]) stop();
    });
  }

  /** The tab's peer while it is on a ring. */
  get #peer(): Peer | null {
    const { status, session } = this.#source.supervisor;
    return status === 'joined' || status === 'alone' ? (session?.driver?.peer ?? null) : null;
  }

  /** Not the timers of `ring.environment`: these belong to the ring, and outlive any service. */
  #after(delayMs: number, callback: () => void): () => void {
    return this.#source.calls.environment.after(delayMs, callback);
  }

  #tick(): void {
    this.#note();
    if (this.#ring.status !== 'left') this.#cancelTick = this.#after(TICK_MS, () => this.#tick());
  }

  #note(): void {
    const timeMs = this.now();
    if (!this.#doubt) this.#running.note(timeMs);
  }

  #bePatient(): void {
    const untilMs = this.#environment.now() + ASK_MS;
    this.#patientUntilMs = untilMs;
    this.#reviewed = null;
    this.#after(ASK_MS, () => {
      if (this.#patientUntilMs !== untilMs) return;
      this.#patientUntilMs = 0;
      this.#reviewed = null;
      this.now();
    });
  }

  #onAnswer(vote: Vote | undefined, former: Vote | undefined): void {
    this.#review();
    const isBehind = (one?: Vote): boolean => !!one && one.offsetMs < this.#offsetMs - AGREE_MS;
    // That browser may have stamped things by its own clock while it was alone.
    if (isBehind(vote) && !isBehind(former)) this.#running.restart(this.now());
  }

  /** Asks for the votes that are missing, and takes their median if the rest cannot change it or cannot be had. */
  #review(): void {
    const peer = this.#peer;
    const poll = this.#poll;
    this.#reviewed = { peer, revision: peer?.roster.revision ?? 0, atMs: this.#environment.now() };
    poll.refresh(peer);
    const { votes } = poll;
    const offsetMs = medianOf(votes);
    const agreeing = countAgreeing(votes, offsetMs);
    const hasMajority = agreeing >= 2 && 2 * agreeing > poll.voterCount;
    const isPatient = this.#patientUntilMs !== 0 && this.#ring.status !== 'left';
    const knowsVoters = peer?.roster.hasCandidates || !isPatient;
    // A roster that has just begun may lack the browsers that would settle a dispute.
    const mayBeSettled = votes.length > 1 && agreeing < 2 && isPatient;
    const isConclusive = hasMajority || (knowsVoters && !poll.isWaiting && !mayBeSettled);
    this.#isConfirmed = isConclusive && agreeing >= 2;
    if (!isConclusive) return void (this.#doubt ??= new Deferred());
    const doubt = this.#doubt;
    const stepMs = offsetMs - this.#offsetMs;
    this.#doubt = null;
    this.#offsetMs = offsetMs;
    doubt?.reach();
    if (doubt || stepMs !== 0) this.#running.note(this.#environment.wallMs() + offsetMs);
    // Later, because the caller of `now` does not expect its listener to run.
    if (stepMs !== 0) inMicrotask(() => this.#listeners.emit());
  }
}
