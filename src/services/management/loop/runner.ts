import * as v from 'valibot';
import { randomName } from '../../../kit/claims/index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import type { SharedTime } from '../../../kit/time/index.ts';
import { sleep, withTimeout } from '../../../kit/waiting.ts';
import { TabringError, type Environment, type PeerId } from '../../../index.ts';
import { ManagementError, messageOf } from '../errors.ts';
import { checkArgument, finiteSchema } from '../schemas.ts';
import { decide, type Decision } from './decide.ts';
import type { Sample } from './definition.ts';
import type { DomainGate } from './domain-gate.ts';
import type { Loop } from './loop.ts';
import { clip, formatNumber, NEW_RECORD, type Effect, type LoopRecord } from './record.ts';
import { clamp, distanceOf, Hysteresis } from './rules.ts';
import { WORK_MS_MAX, type Site } from './site.ts';
import type { JournalEntry, LoopState } from './status.ts';
import {
  judged,
  NEW_WATCHDOG,
  suspended,
  verdictOnHarm,
  verdictOnReversals,
  withStep,
  type Verdict,
} from './watchdog.ts';

/** A committed action that is older than this is not applied: its reason has probably passed. */
const PENDING_MS_MAX = 5 * 60_000;
const ADVICE_GAP_MS = 60_000;

const sampleSchema = v.object({ value: finiteSchema });

/** What all loops of a manager share. */
export interface Runtime extends Reporter {
  readonly environment: Environment;
  readonly time: SharedTime;
  /** Fires when the manager is closed. */
  readonly signal: AbortSignal;
  readonly gate: DomainGate;
  readonly hasWatchdog: boolean;
  /** Resolves when the policy has been read. */
  readonly ready: Promise<void>;
  onStatus(): void;
  onDecision(entry: JournalEntry): void;
  /** Called with an error that a loop's state or journal shows. */
  onFailure(error: unknown): void;
}

/**
 * Runs one loop until the signal fires: detect, analyse, commit, apply, settle.
 *
 * 1. An action is applied only after its record has been committed.
 * 2. After a failed commit the runner goes on from the stored record, whichever that is.
 * 3. A pending action is applied, with the same id, before the next sample.
 */
export class Runner {
  readonly #loop: Loop;
  readonly #site: Site;
  readonly #runtime: Runtime;
  readonly #signal: AbortSignal;
  readonly #hysteresis = new Hysteresis();
  #record = NEW_RECORD;
  #isLoaded = false;
  #pausedUntilMs = 0;
  #goalVersion: string | null = null;
  #value = 0;
  #isUrgent = false;
  /** The last analysis found nothing that the loop could do. */
  #isStuck = false;
  #advice = { text: '', atMs: -Infinity };

  constructor(loop: Loop, site: Site, runtime: Runtime, signal: AbortSignal) {
    this.#loop = loop;
    this.#site = site;
    this.#runtime = runtime;
    this.#signal = signal;
  }

  /** Never rejects: a failure is shown as the loop's state, and the loop tries again in the next period. */
  async run(): Promise<void> {
    await this.#runtime.ready;
    while (!this.#signal.aborted) {
      try {
        await this.#turn();
      } catch (error) {
        this.#hysteresis.reset();
        this.#isUrgent = false;
        const reason = clip(`it failed: ${messageOf(error)}`);
        // A lasting failure is reported once.
        if (reason !== this.#loop.reason && !this.#signal.aborted) this.#runtime.onFailure(error);
        this.#rest('held', reason);
      }
      await sleep(this.#runtime.environment, this.#loop.definition.of.everyMs, this.#signal);
    }
  }

  async #turn(): Promise<void> {
    const { time } = this.#runtime;
    // The record of a ring loop has times that other tabs have written, or will read.
    if (this.#loop.definition.of.scope === 'ring' && !time.isReady) {
      await time.ready();
      this.#signal.throwIfAborted();
    }
    if (!this.#isLoaded) await this.#load();
    if (this.#loop.mode === 'off') return this.#forget();
    if (this.#record.pending) await this.#resume();
    const { pause } = this.#record;
    const isPaused = pause !== null && this.#runtime.environment.now() < this.#pausedUntilMs;
    const sample = await this.#sample(isPaused ? 0 : this.#pausedUntilMs);
    // Rule 2: a sample that was begun during a pause is only shown.
    if (isPaused) return this.#show(pause.state, pause.reason);
    if (typeof sample !== 'string') return this.#evaluate(sample);
    this.#hysteresis.reset();
    this.#rest(sample === '' ? 'resting' : 'held', sample);
  }

  async #load(): Promise<void> {
    const { environment } = this.#runtime;
    this.#record = await this.#site.load();
    this.#isLoaded = true;
    const { sinceMs = 0, forMs = 0 } = this.#record.pause ?? {};
    // The shared time may have stepped since the pause began.
    const leftMs = clamp(sinceMs + forMs - this.#runtime.time.now(), 0, forMs);
    this.#pausedUntilMs = environment.now() + leftMs;
  }

  /** Turning a loop off also ends its suspension. */
  async #forget(): Promise<void> {
    this.#hysteresis.reset();
    this.#rest('resting', '');
    if (!this.#record.pause && !this.#record.pending) return;
    await this.#commit({ watchdog: NEW_WATCHDOG, pause: null, pending: null }, null);
  }

  /** Returns a sample, or what is wrong with the data; an empty text if there is no data. */
  async #sample(sinceMs: number): Promise<Sample<unknown> | string> {
    const senses = await this.#site.sense({ isUrgent: this.#isUrgent, sinceMs });
    this.#signal.throwIfAborted();
    const { result, collect } = senses;
    const context = { signal: this.#signal, memory: this.#record.memory, result, collect };
    const detected = await inTime(this.#runtime, this.#loop.definition.of.detect(context));
    this.#signal.throwIfAborted();
    if (detected === null) {
      this.#isUrgent = false;
      return senses.flaw ?? '';
    }
    const sample = typeof detected === 'object' ? detected : { value: detected, detail: undefined };
    checkArgument('the result of detect', sampleSchema, sample);
    this.#loop.addSample({ atMs: this.#runtime.time.now(), value: sample.value });
    this.#isUrgent = !this.#isStuck && distanceOf(sample.value, this.#loop.goal) > 0;
    return senses.flaw ?? sample;
  }

  async #evaluate(sample: Sample<unknown>): Promise<void> {
    const { goal } = this.#loop;
    const { value, side, isSteady } = this.#hysteresis.add(sample.value, goal);
    const distance = distanceOf(value, goal);
    this.#value = value;
    this.#countPeriod(isSteady ? distance : null);
    if (side === 'inside') this.#isStuck = false;
    else this.#isUrgent ||= !this.#isStuck;
    if (side === 'inside' || !isSteady) return this.#rest('resting', '');
    const { watchdog, period, memory } = this.#record;
    const harm = this.#isWatched && verdictOnHarm(watchdog);
    if (harm) return this.#suspend(harm);
    const situation = { value, side, goal, detail: sample.detail, memory };
    const decision = await inTime(this.#runtime, decide(this.#loop, situation));
    this.#isStuck = typeof decision === 'string' || this.#loop.mode !== 'on';
    if (typeof decision === 'string') return this.#rest('held', decision);
    if (this.#loop.mode !== 'on') return this.#advise(decision);
    const { direction, setting, effect, text } = decision;
    const next = withStep(watchdog, { period, direction, distance, setting });
    const swing = this.#isWatched && verdictOnReversals(next, period);
    if (swing) return this.#suspend(swing);
    const forMs = this.#loop.definition.of.actuator.settleMs;
    const changes = {
      watchdog: next,
      memory: decision.memory === undefined ? memory : decision.memory,
    };
    await this.#act({ effect, text, changes, pause: { state: 'settling', reason: '', forMs } });
  }

  get #isWatched(): boolean {
    return this.#runtime.hasWatchdog && this.#loop.mode === 'on';
  }

  #countPeriod(steadyDistance: number | null): void {
    let { watchdog } = this.#record;
    const { goalVersion } = this.#loop;
    // Steps towards another goal say nothing about this one.
    if ((this.#goalVersion ?? goalVersion) !== goalVersion) {
      watchdog = { ...watchdog, steps: [], worseCount: 0 };
    }
    this.#goalVersion = goalVersion;
    if (steadyDistance !== null) watchdog = judged(watchdog, steadyDistance);
    this.#record = { ...this.#record, watchdog, period: this.#record.period + 1 };
  }

  async #advise({ text }: Decision): Promise<void> {
    const atMs = this.#runtime.environment.now();
    this.#rest('held', 'the policy lets it only advise');
    if (text === this.#advice.text || atMs - this.#advice.atMs < ADVICE_GAP_MS) return;
    await this.#commit({}, this.#entry('advice', text, null));
    this.#advice = { text, atMs };
  }

  #suspend({ why, setting }: Verdict): Promise<void> {
    const { kind, of } = this.#loop.definition;
    const [watchdog, forMs] = suspended(this.#record.watchdog, this.#record.period, of.everyMs);
    let effect: Effect = { type: 'restore' };
    let text = `suspended for ${Math.round(forMs / 1000)} s, because ${why}`;
    if (kind === 'setting' && setting !== null) {
      const { min, max } = this.#loop.rangeOf(of.actuator);
      effect = { type: 'set', setting: clamp(setting, min, max) };
      text += `; ${of.actuator.name} back to ${formatNumber(effect.setting)}`;
    }
    const pause = { state: 'suspended', reason: why, forMs } as const;
    return this.#act({ effect, text, changes: { watchdog }, pause });
  }

  async #act(plan: {
    readonly effect: Effect;
    readonly text: string;
    readonly changes: Partial<LoopRecord>;
    readonly pause: Omit<NonNullable<LoopRecord['pause']>, 'sinceMs'>;
  }): Promise<void> {
    const obstacle = await this.#site.claim();
    if (obstacle !== null) return this.#show('held', obstacle);
    const { effect, text, changes, pause } = plan;
    const kind = pause.state === 'suspended' ? 'suspension' : 'action';
    const entry = this.#entry(kind, text, effect.type === 'command' ? effect.tab : null);
    const { id, atMs } = entry;
    try {
      const pending = { id, atMs, effect };
      await this.#commit({ ...changes, pending, pause: { ...pause, sinceMs: atMs } }, entry);
    } catch (error) {
      if (!this.#signal.aborted) await this.#site.settle(0);
      throw error;
    }
    await this.#apply();
  }

  /** Finishes the action of an earlier host, or one whose commit had an unknown outcome. */
  async #resume(): Promise<void> {
    const ageMs = this.#runtime.time.now() - (this.#record.pending?.atMs ?? 0);
    if (ageMs > PENDING_MS_MAX || this.#loop.mode !== 'on') {
      return this.#commit({ pending: null }, null);
    }
    const obstacle = await this.#site.claim();
    if (obstacle === null) return this.#apply();
    throw new TabringError('busy', `an action is unfinished, and ${obstacle}`);
  }

  async #apply(): Promise<void> {
    const { environment } = this.#runtime;
    const { pending, pause } = this.#record;
    if (!pending || !pause) return;
    this.#signal.throwIfAborted();
    this.#show('acting', '');
    const failure = await inTime(this.#runtime, this.#site.apply(pending)).then(
      () => null,
      (error: unknown) => {
        if (!this.#signal.aborted) this.#runtime.onFailure(error);
        return this.#entry('failure', `the action failed: ${messageOf(error)}`, null);
      },
    );
    this.#hysteresis.reset();
    this.#isUrgent = pause.state === 'settling';
    this.#isStuck = !this.#isUrgent;
    this.#pausedUntilMs = environment.now() + pause.forMs;
    const sinceMs = this.#runtime.time.now();
    this.#show(pause.state, pause.reason);
    await Promise.all([
      this.#site.settle(this.#loop.definition.of.actuator.settleMs),
      this.#commit({ pending: null, pause: { ...pause, sinceMs } }, failure),
    ]);
  }

  async #commit(changes: Partial<LoopRecord>, entry: JournalEntry | null): Promise<void> {
    this.#signal.throwIfAborted();
    const record = { ...this.#record, ...changes };
    this.#isLoaded = false;
    await this.#site.commit(record, entry);
    this.#isLoaded = true;
    this.#record = record;
    if (!entry) return;
    this.#loop.addEntry(entry);
    this.#runtime.onDecision(entry);
    this.#runtime.onStatus();
  }

  #entry(kind: JournalEntry['kind'], text: string, tab: PeerId | null): JournalEntry {
    const { environment } = this.#runtime;
    const id = randomName(environment);
    const atMs = this.#runtime.time.now();
    return { id, loop: this.#loop.name, kind, atMs, value: this.#value, text: clip(text), tab };
  }

  /** Shows a state in which the loop does not wait for its domain. */
  #rest(state: LoopState, reason: string): void {
    this.#runtime.gate.withdraw(this.#loop.name);
    this.#show(state, reason);
  }

  #show(state: LoopState, reason: string): void {
    if (this.#signal.aborted) return;
    this.#loop.state = state;
    this.#loop.reason = clip(reason);
    this.#runtime.onStatus();
  }
}

/** Rejects if the work takes too long, so that a detector or an actuator that hangs does not end its loop. */
async function inTime<T>({ environment, signal }: Runtime, work: T | Promise<T>): Promise<T> {
  if (!(work instanceof Promise)) return work;
  work.catch(() => {}); // If the manager is closed already, nothing below waits for the work.
  return withTimeout(environment, { signal, timeoutMs: WORK_MS_MAX }, ManagementError, () => work);
}
