import { FilesError } from '../../../../../src/services/files/errors.ts';
import type { Addition } from '../../../../../src/services/files/keeping/custodian.ts';
import { Keeping } from '../../../../../src/services/files/keeping/keeping.ts';
import type {
  KeepingDisk,
  Location,
  RingPort,
  RowTransaction,
} from '../../../../../src/services/files/keeping/port.ts';
import { checkTiming } from '../../../../../src/services/files/keeping/timing.ts';
import {
  TabringError,
  type Environment,
  type PeerId,
  type RangeOptions,
  type RangePage,
  type Value,
} from '../../../../../src/index.ts';
import type { Random } from '../../../../../src/simulation/index.ts';
import type { Clock } from './clock.ts';
import { Attempt, pageOf, type Store, type Write } from './store.ts';
import { ModelTime, type Voter } from './time.ts';
import { PIECE_COUNT, type Volume } from './volume.ts';

/** Operations end on multiples of this time, so that concurrent ones share a moment of the clock. */
const TICK_MS = 50;

/** A browser profile. */
export interface Browser extends Voter {
  volume: Volume;
  /** The lineage that its tabs are in, or will join. */
  store: Store;
  space: number;
  /** The files for which a logout refuses. Without it, the browser keeps no notes. */
  soleIds?: Set<string>;
  /** Its notes take the network to have a vault, which has no file. */
  hasFullVault?: boolean;
  /** The first one serves the disk. */
  readonly tabs: Tab[];
}

/** What a tab needs of the world, and what it reports to it. */
export interface Surroundings {
  readonly clock: Clock;
  readonly random: Random;
  /** The share of the ring's operations that fail. */
  readonly failureRatio: number;
  count(what: string): void;
  fail(violation: string): void;
  /** The open tab with this peer id, if `from` can reach it. */
  reach(from: Tab, peer: PeerId): Tab | undefined;
  members(store: Store): PeerId[];
  onAttend(tab: Tab): void;
  /** A transaction is about to read this row, or a collection has just scanned it. */
  onRead(tab: Tab, sortKey: string): void;
  commit(tab: Tab, writes: readonly Write[]): void;
  /** An `add` that began at this time has pinned the file without a name. */
  onAdded(tab: Tab, id: string, startMs: number): void;
  /** The tab is about to fetch a file, remove it or turn it into cache. */
  onDisk(tab: Tab, action: 'fetch' | 'remove' | 'cache', id: string, size?: number): void;
}

/** A tab that runs the real keeping code on models of the ring, the disk and the swarm. */
export class Tab {
  readonly browser: Browser;
  readonly peer: PeerId;
  readonly keeping: Keeping;
  readonly port: RingPort;
  readonly time: ModelTime;
  isOpen = true;
  /** How many reasons the page has to ask before it closes. */
  holdCount = 0;
  handler: ((payload: Value) => Promise<Value>) | null = null;
  onMembers: ((members: readonly PeerId[]) => void) | null = null;
  onLineage: (() => void) | null = null;
  /** What a logout in this tab awaits before it reads the notes. */
  beforeLogout: () => Promise<void> = async () => {};
  /** Makes this tab the one that serves the disk. */
  serve: () => void = () => {};
  readonly #world: Surroundings;
  readonly #volume: Volume;
  readonly #onCrash = new Set<() => void>();

  constructor(world: Surroundings, browser: Browser, peer: PeerId, asksBeforeClose: boolean) {
    this.#world = world;
    this.#volume = browser.volume;
    this.browser = browser;
    this.peer = peer;
    this.time = new ModelTime(world.clock, browser);
    this.port = this.#ringPort();
    const transfer = {
      fetch: (id: string, location: Location) => this.#fetch(id, location),
      verify: async (id: string) => this.#volume.verify(id),
    };
    const hold = (): (() => void) => {
      this.holdCount += 1;
      return () => void (this.holdCount -= 1);
    };
    const holdPage = asksBeforeClose ? hold : undefined;
    const { soleIds, space } = browser;
    const soleNotes = soleIds && {
      isNetworkShared: () => false,
      hasVault: () => browser.hasFullVault ?? false,
      beforeLogout: (review: () => Promise<void>) => {
        this.beforeLogout = review;
        return () => {};
      },
      ids: () => [...soleIds],
      has: (id: string) => soleIds.has(id),
      add: (id: string) => void soleIds.add(id),
      delete: (id: string) => void soleIds.delete(id),
    };
    const settings = { space, copies: 3, timing: checkTiming(), holdPage, soleNotes };
    this.keeping = new Keeping({ ...settings, port: this.port, disk: this.#disk(), transfer });
  }

  /** The tab stops without notice: its timers never fire, and its calls never settle. */
  crash(): void {
    this.isOpen = false;
    for (const end of this.#onCrash) end();
  }

  /** Does what `Files.add` does. */
  async add(id: string, size: number, options: Partial<Addition> = {}): Promise<void> {
    const bytes = new Uint8Array(size);
    const [startMs, { store }] = [this.#world.clock.nowMs, this.browser];
    await this.keeping.register(
      { id, size, copies: 3, elsewhere: false, bytes, ...options },
      async () => {
        this.#volume.create(id, size);
        this.#volume.added.add(id);
        for (let i = 0; i < PIECE_COUNT; i++) this.#volume.setPiece(id, i, 'good');
      },
    );
    if (!options.pin && store === this.browser.store) this.#world.onAdded(this, id, startMs);
  }

  pin(id: string, name: string): Promise<void> {
    return this.port.transaction(tx => this.keeping.in(tx).pin(id, name));
  }

  unpin(id: string, name: string): Promise<void> {
    return this.port.transaction(tx => this.keeping.in(tx).unpin(id, name));
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise(resolve => this.#after(delayMs, resolve));
  }

  #after(delayMs: number, callback: () => void): () => void {
    return this.#world.clock.after(delayMs, () => this.isOpen && callback());
  }

  /** Most operations take one tick, and some take several. */
  #latency(): Promise<void> {
    const { clock, random } = this.#world;
    const ticks = random.next() < 0.9 ? 1 : 2 + random.below(3);
    return this.sleep(ticks * TICK_MS - (clock.nowMs % TICK_MS));
  }

  #mayFail(code: 'no-majority' | 'outcome-unknown' | 'unreachable'): void {
    if (this.#world.random.next() >= this.#world.failureRatio) return;
    this.#world.count('failedCalls');
    throw new TabringError(code, 'a fault of the model');
  }

  async #read<T>(read: (store: Store) => T): Promise<T> {
    this.#world.count('reads');
    await this.#latency();
    this.#mayFail('no-majority');
    return read(this.browser.store);
  }

  async #range(partition: string, range: RangeOptions): Promise<RangePage> {
    const page = await this.#read(store => pageOf(store.range(partition, range), range));
    const hasRecords = page.entries.some(([key]) => key.startsWith('r/'));
    if (range.prefix !== undefined || !hasRecords) return page;
    // The scan of a collection is large, so it is outdated when it arrives.
    for (const [sortKey] of page.entries) this.#world.onRead(this, sortKey);
    await this.sleep(3 * TICK_MS);
    return page;
  }

  async #transaction<T>(work: (tx: RowTransaction) => Promise<T>): Promise<T> {
    const world = this.#world;
    for (;;) {
      const attempt = new Attempt(this.browser.store, sortKey => {
        world.count('reads');
        world.onRead(this, sortKey);
        return this.#latency();
      });
      const result = await work(attempt);
      await this.#latency();
      this.#mayFail('no-majority');
      if (attempt.store === this.browser.store && attempt.isCurrent) {
        world.commit(this, attempt.writes);
        await this.#latency();
        this.#mayFail('outcome-unknown');
        return result;
      }
      world.count('conflicts');
    }
  }

  async #request(peer: PeerId, payload: Value, timeoutMs: number): Promise<Value> {
    this.#world.count('requests');
    await this.#latency();
    this.#mayFail('unreachable');
    return new Promise((resolve, reject) => {
      const cancel = this.#after(timeoutMs, () => reject(new TabringError('timeout', 'no answer')));
      const onAnswer = (answer: Value): void => {
        cancel();
        if (this.isOpen) resolve(answer);
      };
      this.#world.reach(this, peer)?.handler?.(payload).then(onAnswer, reject);
    });
  }

  #ringPort(): RingPort {
    const { browser } = this;
    const hasMerged = (id: string): Promise<boolean> =>
      this.#read(store => id === store.id || store.merged.has(id));
    return {
      environment: this.#environment(),
      time: this.time,
      peer: this.peer,
      isAlwaysOn: false,
      get lineage() {
        return { id: browser.store.id, isContinuation: browser.store.isContinuation, hasMerged };
      },
      transaction: work => this.#transaction(work),
      addition: work => this.#transaction(work),
      get: (partition, sortKey) => this.#read(store => store.rows(partition).get(sortKey)?.value),
      range: (partition, range) => this.#range(partition, range),
      request: (peer, payload, timeoutMs) => this.#request(peer, payload, timeoutMs),
      handle: handler => void (this.handler = handler),
      members: () => this.#read(store => this.#world.members(store)),
      attend: onChange => {
        this.onMembers = onChange;
        this.#world.onAttend(this);
      },
      watchLineage: onChange => void (this.onLineage = onChange),
    };
  }

  #environment(): Environment {
    const { clock, random } = this.#world;
    const unused = (): never => {
      throw new Error('the model does not have this part of the environment');
    };
    return {
      now: () => clock.nowMs,
      wallMs: unused,
      after: (delayMs, callback) => this.#after(delayMs, callback),
      random: () => random.next(),
      reportError: error => this.#world.fail(error instanceof Error ? error.stack! : String(error)),
      timeout: unused,
      randomBytes: unused,
      external: unused,
    };
  }

  #disk(): KeepingDisk {
    const volume = this.#volume;
    return {
      id: volume.id,
      isDurable: true,
      file: id => volume.file(id),
      files: () => [...volume.copies.keys()].map(id => volume.file(id)!),
      watch: listener => {
        volume.listeners.add(listener);
        const stop = (): void => void volume.listeners.delete(listener);
        this.#onCrash.add(stop);
        return stop;
      },
      retain: async (id, retention) => {
        this.#world.onDisk(this, 'cache', id);
        volume.copies.get(id)!.retention = retention;
        volume.notify(id);
      },
      remove: async id => {
        if (volume.copies.has(id)) this.#world.onDisk(this, 'remove', id);
        volume.copies.delete(id);
        volume.notify(id);
      },
      usage: async () => {
        const keptBytes = volume.keptBytes();
        return { keptBytes, cacheBytes: 0, availableBytes: volume.capacityBytes - keptBytes };
      },
      serve: start => {
        this.serve = () => start(new AbortController().signal);
        return () => {};
      },
      exclusive: (name, work) => this.#exclusive(name, work),
      readNote: async () => volume.note,
      writeNote: async value => void (volume.note = value),
    };
  }

  /** Like a Web Lock, it is released when its tab crashes. */
  async #exclusive<T>(name: string, work: () => Promise<T>): Promise<T> {
    const { locks } = this.#volume;
    const before = locks.get(name);
    let release = (): void => {};
    locks.set(name, Promise.all([before, new Promise<void>(resolve => (release = resolve))]));
    this.#onCrash.add(release);
    await before;
    if (!this.isOpen) await new Promise(() => {});
    return work().finally(release);
  }

  async #fetch(id: string, { peers, bytes }: Location): Promise<void> {
    const world = this.#world;
    const sources = (): Volume[] =>
      [this.peer, ...peers].flatMap(peer => world.reach(this, peer)?.browser.volume ?? []);
    await this.#latency();
    const size = bytes?.length ?? sources().flatMap(({ copies }) => copies.get(id) ?? [])[0]?.size;
    if (size === undefined) throw new FilesError('away', 'no holder answers');
    world.onDisk(this, 'fetch', id, size);
    this.#volume.create(id, size);
    for (let index = 0; index < PIECE_COUNT; index++) {
      if (this.#volume.copies.get(id)?.pieces[index] !== 'missing') continue;
      await this.sleep(TICK_MS * (1 + world.random.below(200)));
      const isSent = sources().some(source => {
        const piece = source.copies.get(id)?.pieces[index];
        if (piece === 'rotten') source.setPiece(id, index, 'missing');
        return piece === 'good';
      });
      if (!isSent && !bytes) throw new FilesError('away', 'no holder has the piece');
      this.#volume.setPiece(id, index, 'good');
    }
  }
}
