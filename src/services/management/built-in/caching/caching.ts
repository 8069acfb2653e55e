import * as v from 'valibot';
import type { CallOptions, Value, Versioned } from '../../../../index.ts';
import { checks } from '../../errors.ts';
import type { Kit } from '../../kit.ts';
import { numberField, whenStopped } from '../shared.ts';
import { CachedKey, type KeyPorts } from './cached-key.ts';
import { BLOCK_READS, type ChooserSettings } from './chooser.ts';
import { clockThroughSleep } from './clock.ts';
import { pricesOf, type Weights } from './prices.ts';
import { STRATEGIES, type Strategy } from './replay.ts';

export interface CachingSettings extends ChooserSettings, Weights {}

export interface CacheGetOptions extends CallOptions {
  /** The value was current at most this many milliseconds before the call. */
  readonly staleMsMax: number;
}

/** Reads that may be old. */
export interface Cache {
  /**
   * Like `ring.get`, but may answer from this tab's copy, even after a write of this tab.
   *
   * @throws ManagementError `invalid-argument`; TabringError as `ring.get` does.
   */
  get<T = Value>(key: string, options: CacheGetOptions): Promise<NoInfer<T> | undefined>;
  /** How the key is cached now. */
  strategyOf(key: string): Strategy;
}

const KEY_COUNT_MAX = 512;

/** The heat of all keys is halved after this many reads, so that new keys can displace old ones. */
const COOLING_READS = 16 * KEY_COUNT_MAX;

const traceLength = v.pipe(
  v.number(),
  v.minValue(BLOCK_READS),
  v.maxValue(4_096),
  v.multipleOf(BLOCK_READS),
);

const SETTINGS = v.object({
  strategies: v.optional(
    v.pipe(v.array(v.picklist(STRATEGIES)), v.minLength(1), v.maxLength(STRATEGIES.length)),
    [...STRATEGIES],
  ),
  traceLengths: v.optional(
    v.pipe(v.array(traceLength), v.minLength(1), v.maxLength(8)),
    [16, 64, 256, 1_024],
  ),
  gainMin: numberField(0.2, 0, 1),
  delayWeight: numberField(1, 0),
  byteWeight: numberField(0.01, 0),
  staleWeight: numberField(100, 0),
});

/** Chooses for each of this tab's most read keys the cheapest way to cache it. */
export function startCaching(kit: Kit): Cache {
  const settings = kit.section<CachingSettings>('caching', SETTINGS);
  const keys = new CachedKeys(kit, settings);
  kit.commandLoop<string, null>({
    name: 'caching',
    scope: 'tab',
    domain: 'caching',
    everyMs: 500,
    label: 'whether a key has a cheaper strategy',
    goal: { max: 0 },
    detect: () => {
      const due = keys.review();
      // A count would grow with the application's keys, which the watchdog would take for harm.
      return { value: Math.min(1, due.length), detail: describe(due) };
    },
    analyse: ({ detail }) => ({ command: null, why: detail }),
    actuator: {
      name: 'cache',
      settleMs: 0,
      apply: () => keys.switchAll(),
      restore: () => keys.clear(),
    },
  });
  whenStopped(kit, 'caching', () => keys.clear());
  return {
    get: <T>(key: string, options: CacheGetOptions) =>
      keys.get(key, options) as Promise<T | undefined>,
    strategyOf: key => keys.strategyOf(key),
  };
}

function describe(due: readonly (readonly [string, CachedKey])[]): string {
  const [key, entry] = due[0] ?? [];
  if (key === undefined || !entry) return '';
  const { choice, traceLength: length } = entry.chooser;
  const others = due.length > 1 ? `, and switch ${due.length - 1} more` : '';
  return `a trace of up to ${length} reads shows a saving: switch "${key.slice(0, 40)}" from ${entry.strategy} to ${choice}${others}`;
}

class CachedKeys {
  readonly #kit: Kit;
  readonly #settings: () => CachingSettings;
  readonly #ports: KeyPorts;
  readonly #keys = new Map<string, CachedKey>();
  #readCount = 0;
  /** The smoothed delay of a read from the replicas. */
  #delayMs: number | null = null;

  constructor(kit: Kit, settings: () => CachingSettings) {
    this.#kit = kit;
    this.#settings = settings;
    this.#ports = {
      ring: kit.ring,
      now: clockThroughSleep(kit.ring.environment),
      fetch: (key, options) => this.#fetch(key, options),
      pricesOf: value => pricesOf(value, this.#delayMs ?? 0, settings()),
    };
    let known = JSON.stringify(settings());
    kit.onPolicy(() => {
      // The traces hold costs at the old weights.
      if (known !== JSON.stringify(settings())) this.clear();
      known = JSON.stringify(settings());
    });
    kit.onClose(kit.ring.on('lineagechange', () => this.clear()));
  }

  async get(key: string, given: CacheGetOptions): Promise<Value | undefined> {
    const { staleMsMax, ...options } = given ?? {};
    if (typeof staleMsMax !== 'number' || !(staleMsMax >= 0)) {
      throw checks.refusal('staleMsMax', 'a number of at least 0', staleMsMax);
    }
    const isCached = !this.#kit.signal.aborted && this.#kit.modeOf('caching') !== 'off';
    // The ring rejects an aborted call and an invalid key with its usual errors.
    if (!isCached || options.signal?.aborted || typeof key !== 'string') {
      return this.#kit.ring.get(key, options);
    }
    return this.#entryOf(key).get(staleMsMax, options);
  }

  strategyOf(key: string): Strategy {
    return this.#keys.get(key)?.strategy ?? 'read';
  }

  /** Ends needless observations, and returns the keys that should change their strategy. */
  review(): [string, CachedKey][] {
    const nowMs = this.#ports.now();
    for (const entry of this.#keys.values()) entry.expire(nowMs);
    return [...this.#keys].filter(([, entry]) => entry.chooser.choice !== entry.strategy);
  }

  switchAll(): void {
    for (const entry of this.#keys.values()) entry.use(entry.chooser.choice);
  }

  clear(): void {
    for (const entry of this.#keys.values()) entry.use('read');
    this.#keys.clear();
  }

  #entryOf(key: string): CachedKey {
    if (++this.#readCount % COOLING_READS === 0) {
      for (const entry of this.#keys.values()) entry.heat /= 2;
    }
    const entry = this.#keys.get(key) ?? this.#add(key);
    entry.heat += 1;
    return entry;
  }

  #add(key: string): CachedKey {
    if (this.#keys.size >= KEY_COUNT_MAX) {
      const [coldKey, cold] = [...this.#keys].reduce((a, b) => (b[1].heat < a[1].heat ? b : a));
      cold.use('read');
      this.#keys.delete(coldKey);
    }
    const entry = new CachedKey(key, this.#settings(), this.#ports);
    this.#keys.set(key, entry);
    return entry;
  }

  async #fetch(key: string, options: CallOptions): Promise<Versioned> {
    const { ring } = this.#kit;
    const startMs = ring.environment.now();
    const result = await ring.getVersioned(key, options);
    const tookMs = ring.environment.now() - startMs;
    this.#delayMs = this.#delayMs === null ? tookMs : this.#delayMs + (tookMs - this.#delayMs) / 16;
    return result;
  }
}
