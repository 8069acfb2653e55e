import type { Environment, Tabring } from '../../../index.ts';
import { PARTITION_BYTES_MAX, PARTITION_ITEMS_MAX } from '../../../kit/commit-hook.ts';
import { isVaultFull } from '../../../kit/errors.ts';
import { asService } from '../../../kit/transactions.ts';
import { onAbort, sleep } from '../../../kit/waiting.ts';
import { reportLasting } from '../support/environment.ts';
import { BACKGROUND, pagesOf, type StoreTransaction } from '../support/store.ts';
import type { HistoryClock } from './clock.ts';
import {
  deleteEntry,
  digitsOf,
  DOUBT,
  ENTRY,
  entryIn,
  keyCountOf,
  scan,
  shardOf,
  SHARDS,
  wholeEntry,
  type Listed,
} from './entries.ts';

const SWEEP_MS = 3_600_000;
const FIRST_PAUSE_MS = 250;
const PAUSE_MS_MAX = 60_000;

/** A page of a shard is swept in one transaction. It has at most the shard's 10,000 keys, and the pins of their files. */
const SWEPT_COUNT = 100;

/** An eviction ends with the entry that reaches its number of keys. Each takes seconds on a slow line, while edits wait. */
const EVICTED_KEYS = { min: 16, max: 4_000 };

const PROBE = ['tabring/history/room', 'probe'] as const;
const PROBE_MS = 1_000;

interface Ports {
  readonly ring: Tabring;
  readonly clock: HistoryClock;
  readonly keepMs: number;
  readonly signal: AbortSignal;
  environment(): Environment;
}

/**
 * Deletes the entries that have expired, and the oldest ones when room is short.
 *
 * No single clock decides that an entry is old. An entry whose time only one clock vouches for has a doubt: its writer's
 * shared time, negated. The first sweep with a confirmed time replaces that with its own, from which the entry's age
 * counts. A sweep without a confirmed time goes by the time for which its browser has run.
 */
export class Upkeep {
  readonly #ports: Ports;
  #swept = { atMs: -Infinity, isConfirmed: false };
  #isWorking = false;
  #isFull = false;
  /** An eviction has found no entry, and this tab has written none since. */
  #isEmpty = false;
  #evicting: Promise<boolean> | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
    const stop = ports.ring.on('ringchange', () => void this.#work());
    onAbort(ports.signal, stop);
    void this.#run();
  }

  /** A deletion passes a full vault, and makes room only if entries go in its place. */
  onRecorded(): void {
    this.#isEmpty = false;
    if (this.#isFull) void this.#work();
  }

  /** Whether one of these shards lacks room for so many further keys and bytes. */
  async lacksRoom(ids: readonly string[], keyCount: number, byteCount: number): Promise<boolean> {
    const sizes = await this.#sizesOf([...new Set(ids.map(shardOf))]);
    return sizes.some(
      ({ rows, bytes }) =>
        rows + keyCount > PARTITION_ITEMS_MAX || bytes + byteCount > PARTITION_BYTES_MAX,
    );
  }

  /** Deletes the oldest sixteenth of the history, and four times as much in each further round. Resolves to false if it is empty. */
  evict(round: number): Promise<boolean> {
    return (this.#evicting ??= this.#evict(round).finally(() => (this.#evicting = null)));
  }

  async #evict(round: number): Promise<boolean> {
    const { ring } = this.#ports;
    const keyCount = (await this.#sizesOf(SHARDS)).reduce((sum, { rows }) => sum + rows, 0);
    const wanted = Math.min(
      Math.max(keyCount / 16, EVICTED_KEYS.min) * 4 ** round,
      EVICTED_KEYS.max,
    );
    const oldest: Listed[] = [];
    let count = 0;
    const found = scan(ring, { prefix: ENTRY, reverse: false, count: wanted / 16 }, {});
    for await (const [id, listed] of keyCount > 0 ? found : []) {
      const entry = await wholeEntry(ring, id, listed);
      if (!entry) continue; // Another tab has deleted it.
      oldest.push([id, entry]);
      if ((count += keyCountOf(entry) - 2) >= wanted) break;
    }
    this.#isEmpty = oldest.length === 0;
    if (this.#isEmpty) return false;
    await asService(ring).transaction(async tx => oldest.forEach(one => remove(tx, one)));
    return true;
  }

  #sizesOf(shards: readonly string[]): Promise<{ rows: number; bytes: number }[]> {
    return Promise.all(shards.map(name => this.#ports.ring.partition(name).size()));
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
    const { ring, clock, signal, environment } = this.#ports;
    const answered = clock.ready();
    if (this.#isWorking) return;
    this.#isWorking = true;
    try {
      await answered;
      if (!signal.aborted) await this.#sweepIfDue();
      // The vault may fill again before its status has said that it has room.
      while (!signal.aborted && this.#mustGiveWay()) {
        await this.#probe();
        await sleep(ring.environment, PROBE_MS, signal);
      }
    } catch (error) {
      reportLasting(environment(), error);
    } finally {
      this.#isWorking = false;
    }
  }

  #mustGiveWay(): boolean {
    const { ring } = this.#ports;
    this.#isFull = ring.vaultFiles !== null && ring.snapshot().vault?.status === 'full';
    this.#isEmpty &&= this.#isFull;
    return this.#isFull && !this.#isEmpty;
  }

  /**
   * Makes room for the writes that no hook sees, such as `ring.put`. The status lags behind, so a small write decides: its
   * hook evicts entries until it fits.
   */
  async #probe(): Promise<void> {
    const service = asService(this.#ports.ring);
    const [name, key] = PROBE;
    try {
      await service.transaction(async tx => tx.partition(name).put(key, true));
    } catch (error) {
      if (isVaultFull(error)) return; // The history is empty.
      throw error;
    }
    await service.transaction(async tx => tx.partition(name).delete(key));
  }

  async #sweepIfDue(): Promise<void> {
    const { ring, clock, keepMs } = this.#ports;
    const { isConfirmed, shared } = clock;
    const atMs = ring.environment.now();
    const isDue = atMs - this.#swept.atMs >= SWEEP_MS || (isConfirmed && !this.#swept.isConfirmed);
    if (!isDue || keepMs === Infinity) return;
    const nowMs = isConfirmed ? shared.now() : null;
    const cutoffMs = nowMs === null ? shared.cutoff(keepMs) : nowMs - keepMs;
    if (cutoffMs === -Infinity) return;
    await Promise.all(SHARDS.map(name => this.#sweep(name, cutoffMs, nowMs)));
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
      else remove(tx, [id, entry]);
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

function remove(tx: StoreTransaction, listed: Listed): void {
  deleteEntry(tx, listed);
  tx.partition(shardOf(listed[0])).delete(DOUBT + listed[0]);
}
