import type { Environment, Tabring } from '../../../index.ts';
import { asService } from '../../../kit/transactions.ts';
import { onAbort, sleep } from '../../../kit/waiting.ts';
import { reportLasting } from '../support/environment.ts';
import { BACKGROUND, pagesOf, type StoreTransaction } from '../support/store.ts';
import type { HistoryClock } from './clock.ts';
import { forgetDropped } from './dropped.ts';
import { digitsOf, DOUBT, ENTRY, entryIn, removeEntry, SHARDS } from './entries.ts';

const SWEEP_MS = 3_600_000;
const FIRST_PAUSE_MS = 250;
const PAUSE_MS_MAX = 60_000;

/** A page of a shard is swept in one transaction. It has at most the shard's 10,000 keys, and the pins of their files. */
const SWEPT_COUNT = 100;

interface Ports {
  readonly ring: Tabring;
  readonly clock: HistoryClock;
  readonly keepMs: number;
  readonly signal: AbortSignal;
  environment(): Environment;
}

/**
 * Deletes the entries that have expired.
 *
 * No single clock decides that an entry is old. An entry whose time only one clock vouches for has a doubt: its writer's
 * shared time, negated. The first sweep with a confirmed time replaces that with its own, from which the entry's age
 * counts. A sweep without a confirmed time goes by the time for which its browser has run.
 */
export class Upkeep {
  readonly #ports: Ports;
  #swept = { atMs: -Infinity, isConfirmed: false };
  #isWorking = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** It runs until the signal fires. */
  start(): void {
    const { ring, signal } = this.#ports;
    const stop = ring.on('ringchange', () => void this.#work());
    onAbort(signal, stop);
    void this.#run();
  }

  /** No event says that a second clock has answered, so it looks often at first. */
  async #run(): Promise<void> {
    const { ring, signal } = this.#ports;
    for (let ms = FIRST_PAUSE_MS; !signal.aborted; ms = Math.min(1.5 * ms, PAUSE_MS_MAX)) {
      void this.#work();
      await sleep(ring.environment, ms, signal);
    }
  }

  async #work(): Promise<void> {
    const { clock, signal, environment } = this.#ports;
    const answered = clock.ready();
    if (this.#isWorking) return;
    this.#isWorking = true;
    try {
      await answered;
      if (!signal.aborted) await this.#sweepIfDue();
    } catch (error) {
      reportLasting(environment(), error);
    } finally {
      this.#isWorking = false;
    }
  }

  async #sweepIfDue(): Promise<void> {
    const { ring, clock, keepMs, signal } = this.#ports;
    const { isConfirmed, shared } = clock;
    const atMs = ring.environment.now();
    const isDue = atMs - this.#swept.atMs >= SWEEP_MS || (isConfirmed && !this.#swept.isConfirmed);
    if (!isDue || keepMs === Infinity) return;
    const nowMs = isConfirmed ? shared.now() : null;
    const cutoffMs = nowMs === null ? shared.cutoff(keepMs) : nowMs - keepMs;
    if (cutoffMs === -Infinity) return;
    const sweeps = SHARDS.map(name => this.#sweep(name, cutoffMs, nowMs));
    await Promise.all([...sweeps, forgetDropped(ring, cutoffMs, { ...BACKGROUND, signal })]);
    this.#swept = { atMs, isConfirmed };
  }

  /** `nowMs` is null unless the time is confirmed. */
  async #sweep(name: string, cutoffMs: number, nowMs: number | null): Promise<void> {
    const { ring, signal } = this.#ports;
    const verdictOf = (doubt: unknown): 'expired' | 'restart' | 'young' => {
      if (typeof doubt !== 'number') return 'expired';
      if (doubt < 0 && nowMs !== null) return 'restart';
      return Math.abs(doubt) <= cutoffMs ? 'expired' : 'young';
    };
    const settle = async (tx: StoreTransaction, id: string): Promise<void> => {
      const shard = tx.partition(name);
      const [doubt, entry] = await Promise.all([shard.get(DOUBT + id), entryIn(tx, id)]);
      const verdict = verdictOf(doubt);
      if (verdict === 'young') return;
      if (!entry) shard.delete(DOUBT + id);
      else if (verdict === 'restart') shard.put(DOUBT + id, nowMs);
      else removeEntry(tx, [id, entry]);
    };
    const options = { ...BACKGROUND, signal };
    const range = { from: DOUBT, to: ENTRY + digitsOf(cutoffMs), limit: SWEPT_COUNT, ...options };
    const seen = new Set<string>();
    for await (const rows of pagesOf(ring.partition(name), range)) {
      // The doubts come first, and decide for their entries.
      const due = rows.flatMap(([key, value]) => {
        const id = key.slice(1);
        if (seen.has(id)) return [];
        seen.add(id);
        return verdictOf(value) === 'young' ? [] : id;
      });
      if (due.length === 0) continue;
      await asService(ring).transaction(tx => Promise.all(due.map(id => settle(tx, id))), options);
    }
  }
}
