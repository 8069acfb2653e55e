/**
 * What the page of each library is to the benchmark. The library's part is a `Store`; all that is
 * timed is timed here, in the same way for all of them.
 */

import { nowMs, rest } from './clock.ts';

/** One tab's access to what it shares with the others, in the library's own terms. */
export interface Store {
  /** Resolves when the library takes the write for done, whatever that means to it. */
  write(key: string, value: string): Promise<void>;
  /** Many records, handed over at once. */
  writeAll(records: readonly (readonly [key: string, value: string])[]): Promise<void>;
  /** Resolves when this tab knows a value of the key. */
  until(key: string): Promise<void>;
  leave(): Promise<void>;
}

declare global {
  interface Window {
    participant: Participant;
  }
}

/** What a tab wrote: how often, since when, and when the library took the last write for done. */
export type Written = {
  readonly count: number;
  readonly beganMs: number;
  readonly endedMs: number;
};

const VALUE = 'x'.repeat(100);

/** Keys that a writer writes again and again. */
const KEY_COUNT = 1_000;

const { port1, port2 } = new MessageChannel();

/** Where a library takes a write for done at once, what it has to do gets its turn all the same. */
const nextTask = (): Promise<void> =>
  new Promise(resolve => {
    port1.onmessage = () => resolve();
    port2.postMessage(null);
  });

/** Joins through a server; resolves when connected to so many others. */
export type Connect = (server: string, otherCount: number) => Promise<Store>;

export class Participant {
  readonly #connect: Connect;
  #store: Store | undefined;
  #seen: Promise<number[]> = Promise.resolve([]);

  constructor(connect: Connect) {
    this.#connect = connect;
  }

  /** How long it takes until the library is connected. */
  async join(server: string, otherCount: number): Promise<number> {
    const beganMs = performance.now();
    this.#store = await this.#connect(server, otherCount);
    return performance.now() - beganMs;
  }

  leave(): Promise<void> {
    return this.#joined.leave();
  }

  /** Begins to wait for these keys, one after the other; `seen` tells when this tab knew each. */
  watch(keys: readonly string[]): void {
    const watch = async (): Promise<number[]> => {
      const times: number[] = [];
      for (const key of keys) {
        await this.#joined.until(key);
        times.push(nowMs());
      }
      return times;
    };
    this.#seen = watch();
  }

  /** The same, all at once; `seen` tells when this tab knew the last of them. */
  watchAll(keys: readonly string[]): void {
    const store = this.#joined;
    this.#seen = Promise.all(keys.map(key => store.until(key))).then(() => [nowMs()]);
  }

  seen(): Promise<readonly number[]> {
    return this.#seen;
  }

  /** Writes the keys one after the other, with a rest between; when each was begun. */
  async edit(keys: readonly string[], restMs: number): Promise<number[]> {
    const times: number[] = [];
    for (const key of keys) {
      await rest(restMs);
      times.push(nowMs());
      await this.#joined.write(key, VALUE);
    }
    return times;
  }

  /** Writes on and on, and `last` at the end. */
  async writeOn(last: string, forMs: number, countMax: number): Promise<Written> {
    const store = this.#joined;
    const beganMs = nowMs();
    let count = 0;
    while (count < countMax && nowMs() < beganMs + forMs) {
      await store.write(`${last} ${count % KEY_COUNT}`, VALUE);
      await nextTask();
      count += 1;
    }
    await store.write(last, VALUE);
    return { count: count + 1, beganMs, endedMs: nowMs() };
  }

  /** Writes all keys at once; when that was begun. */
  async writeAll(keys: readonly string[]): Promise<number> {
    const beganMs = nowMs();
    await this.#joined.writeAll(keys.map(key => [key, VALUE] as const));
    return beganMs;
  }

  get #joined(): Store {
    if (!this.#store) throw new Error('the page has not joined yet');
    return this.#store;
  }
}

/** What a library that tells of arrivals has told so far, for those who wait for it. */
export class Arrivals {
  readonly #known = new Set<string>();
  readonly #waiting = new Map<string, () => void>();

  add(key: string): void {
    this.#known.add(key);
    this.#waiting.get(key)?.();
    this.#waiting.delete(key);
  }

  until(key: string): Promise<void> {
    if (this.#known.has(key)) return Promise.resolve();
    return new Promise(resolve => this.#waiting.set(key, resolve));
  }
}
