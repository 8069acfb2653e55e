import * as v from 'valibot';
import { TabringError, type InterceptedRequest, type Metrics } from '../../../../index.ts';
import type { Space } from '../../../objects/index.ts';
import type { Kit } from '../../kit.ts';
import type { Order, Sample, Situation } from '../../loop/definition.ts';
import { measureLag } from '../lag.ts';
import { isOnRing, numberField, whenStopped } from '../shared.ts';
import type { Withdrawal } from '../withdrawal.ts';
import { isShedding, NO_RELIEF, relax, tighten, type Relief, type Work } from './relief.ts';

export interface OverloadSettings {
  /** The goal for event-loop lag, and for the time that calls wait beside background calls. Default 50. */
  readonly lagMsMax: number;
  /** The names of handlers whose requests may be refused with `busy`. Default: none. */
  readonly optionalHandlers: readonly string[];
  /** The least time between any step and a step back. Default 10,000. */
  readonly holdMs: number;
}

const SETTINGS = v.object({
  lagMsMax: numberField(50, 20),
  optionalHandlers: v.optional(v.pipe(v.array(v.string()), v.maxLength(64)), []),
  holdMs: numberField(10_000, 0),
});

/** A kind of work counts as going on for this long after it was last seen. */
const RECENT_MS = 2_000;

type Detail = { readonly relief: Relief; readonly work: Work; readonly mayRelax: boolean };

type Parts = { readonly space: Space; readonly withdrawal: Withdrawal };

/** Sheds work while this tab lags: first background calls, then optional requests, then objects. */
export function startOverload(kit: Kit, parts: Parts): void {
  const settings = kit.section<OverloadSettings>('overload', SETTINGS);
  const shedder = new Shedder(kit, parts, settings);
  kit.commandLoop<Detail, Relief>({
    name: 'overload',
    scope: 'tab',
    domain: 'load',
    rank: 'overload',
    everyMs: 500,
    label: 'event-loop lag in ms',
    goal: () => {
      const max = settings().lagMsMax;
      return isShedding(shedder.relief) ? { min: max / 2, max } : { max };
    },
    detect: () => (isOnRing(kit.ring) ? shedder.sample() : null),
    analyse,
    actuator: {
      name: 'shedding',
      settleMs: 500,
      apply: relief => shedder.apply(relief),
      restore: () => shedder.lift(),
    },
  });
  whenStopped(kit, 'overload', () => shedder.lift());
}

function analyse({ value, side, detail }: Situation<Detail>): Order<Relief> | null {
  if (side === 'below' && !detail.mayRelax) return null;
  const step = (side === 'above' ? tighten : relax)(detail.relief, detail.work);
  return step && { command: step.relief, why: `the lag is ${Math.round(value)} ms: ${step.text}` };
}

class Shedder {
  relief: Relief = NO_RELIEF;
  readonly #kit: Kit;
  readonly #parts: Parts;
  readonly #settings: () => OverloadSettings;
  /** The application's own `backgroundShare`. */
  #fullShare = 1;
  /** An optional request is served when this reaches 1. */
  #credit = 0;
  #stepMs = -Infinity;
  #optionalMs = -Infinity;
  #backgroundMs = -Infinity;
  #calls: Metrics['calls'] | null = null;
  #removeInterceptor: (() => void) | null = null;

  constructor(kit: Kit, parts: Parts, settings: () => OverloadSettings) {
    this.#kit = kit;
    this.#parts = parts;
    this.#settings = settings;
    kit.onClose(() => this.#removeInterceptor?.());
  }

  async sample(): Promise<Sample<Detail>> {
    const { optionalHandlers, holdMs } = this.#settings();
    if (optionalHandlers.length > 0) {
      this.#removeInterceptor ??= this.#kit.ring.intercept({
        request: (request, next) => {
          this.#admit(request);
          return next();
        },
      });
    }
    const { atMs, calls } = this.#kit.metrics();
    const before = this.#calls ?? calls;
    this.#calls = calls;
    if (total(calls.background, 'started') !== total(before.background, 'started')) {
      this.#backgroundMs = atMs;
    }
    const work = {
      hasBackground: atMs - this.#backgroundMs < RECENT_MS,
      hasOptional: atMs - this.#optionalMs < RECENT_MS,
      hasObjects: this.#parts.space.hosted().some(({ isPinned }) => !isPinned),
    };
    // Calls that wait only for other normal calls cannot be helped.
    const waitMs =
      total(calls.background, 'waiting') > 0 ? meanWaitMs(before.normal, calls.normal) : 0;
    const value = Math.max(waitMs, await measureLag(this.#kit));
    const mayRelax = atMs - this.#stepMs >= holdMs;
    return { value, detail: { relief: this.relief, work, mayRelax } };
  }

  async apply(relief: Relief): Promise<void> {
    const wasWithdrawn = this.relief.isWithdrawn;
    this.#stepMs = this.#kit.ring.environment.now();
    this.#set(relief);
    if (relief.isWithdrawn && !wasWithdrawn) await this.#parts.withdrawal.begin('overload');
  }

  lift(): void {
    this.#set(NO_RELIEF);
  }

  #set(relief: Relief): void {
    const { ring } = this.#kit;
    if (relief.background !== this.relief.background) {
      const share = ring.configuration.backgroundShare;
      // Any other share than the one set here is the application's.
      if (share !== this.#fullShare * this.relief.background) this.#fullShare = share;
      ring.configure({ backgroundShare: this.#fullShare * relief.background });
    }
    if (!relief.isWithdrawn) this.#parts.withdrawal.end('overload');
    this.relief = relief;
  }

  /** Throws `busy` for an optional request beyond the share that is served. */
  #admit({ direction, handler }: InterceptedRequest): void {
    if (direction === 'out' || handler === undefined) return;
    if (!this.#settings().optionalHandlers.includes(handler)) return;
    this.#optionalMs = this.#kit.ring.environment.now();
    this.#credit += this.relief.optional;
    if (this.#credit < 1) {
      throw new TabringError('busy', `the tab is overloaded, and ${handler} is optional`);
    }
    this.#credit -= 1;
  }
}

type Queues = Metrics['calls']['normal'];

function total({ reads, writes }: Queues, field: keyof Queues['reads']): number {
  return reads[field] + writes[field];
}

function meanWaitMs(before: Queues, now: Queues): number {
  const started = total(now, 'started') - total(before, 'started');
  return started > 0 ? (total(now, 'totalWaitMs') - total(before, 'totalWaitMs')) / started : 0;
}
