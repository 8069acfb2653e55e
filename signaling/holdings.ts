import type { Duplex } from 'node:stream';

/** What the server holds for all connections together. */
export const TOTAL_BYTES_MAX = 64 * 2 ** 20;

/** What it holds for one connection. Each kind of websocket may set a lower limit. */
const CONNECTION_BYTES_MAX = 16 * 2 ** 20;

/** About what an idle connection takes. */
export const CONNECTION_BYTES = 8 * 1024;

/** Past a total, connections are dropped until this part of it is left, so that the search for them is rare. */
const RELIEVED_RATIO = 15 / 16;

/** Data in transit weighs once more for each such time that it has stayed, up to `STAY_MS_MAX`. */
const STAY_STEP_MS = 100;
const STAY_MS_MAX = 10_000;

export type Total = 'memory' | 'open-files';

type Options = {
  readonly bytesMax: number;
  readonly fileCountMax: number;
  /** A connection is dropped, because this total is exceeded. */
  readonly onDrop: (total: Total) => void;
};

const holdingOfStream = new WeakMap<Duplex, Holding>();

/** The holding of a connection that `Holdings.connect` has counted. */
export function holdingOf(stream: Duplex): Holding {
  const holding = holdingOfStream.get(stream);
  if (!holding) throw new Error('the connection was not accepted by the signaling server');
  return holding;
}

/**
 * Counts the memory and the open files that the server holds for its connections, on all routes.
 *
 * Invariant: neither sum stays above its total. Past a total, the greediest connection of the greediest visitor is dropped
 * first. A **visitor** is an address, or a single connection whose address is not known.
 */
export class Holdings {
  /** The server lowers it if the system allows fewer open files. */
  fileCountMax: number;
  readonly #options: Options;
  readonly #all = new Set<Holding>();
  #bytes = 0;
  #fileCount = 0;

  constructor(options: Options) {
    this.#options = options;
    this.fileCountMax = options.fileCountMax;
  }

  get status(): { readonly heldBytes: number; readonly openFiles: number } {
    return { heldBytes: this.#bytes, openFiles: this.#fileCount };
  }

  /** Counts a connection as an open file until it closes. */
  connect(stream: Duplex, address: string | null): Holding {
    const holding = this.add(address, () => stream.destroy());
    holdingOfStream.set(stream, holding);
    stream.once('close', () => holding.end());
    holding.countFiles(1);
    return holding;
  }

  /** A holding that counts until its `end`. `close` must free all that it has counted. */
  add(address: string | null, close: () => void): Holding {
    const holding = new Holding(close, (bytes, fileCount) => this.#onChange(bytes, fileCount));
    holding.address = address;
    this.#all.add(holding);
    holding.onEnd(() => this.#all.delete(holding));
    return holding;
  }

  #onChange(bytes: number, fileCount: number): void {
    this.#bytes += bytes;
    this.#fileCount += fileCount;

    const { bytesMax } = this.#options;
    if (bytes > 0 && this.#bytes > bytesMax) {
      const holders = [...this.#all].filter(holding => holding.bytes > 0);
      this.#relieve('memory', holders, () => this.#bytes / bytesMax);
    }
    if (fileCount > 0 && this.#fileCount > this.fileCountMax) {
      const holders = [...this.#all].filter(holding => holding.fileCount > 0);
      this.#relieve('open-files', holders, () => this.#fileCount / this.fileCountMax);
    }
  }

  #relieve(total: Total, holders: readonly Holding[], usedRatio: () => number): void {
    for (const holding of greediestFirst(holders)) {
      if (usedRatio() <= RELIEVED_RATIO) return;
      holding.drop();
      this.#options.onDrop(total);
    }
  }
}

/**
 * The order of dropping. A connection ranks by what its visitor still weighs when its turn comes: its own weight, and the
 * weights of the visitor's lighter connections. So a visitor gains nothing by spreading its data over many connections.
 */
function greediestFirst(holdings: readonly Holding[]): Holding[] {
  const nowMs = performance.now();
  const ranked = holdings.map(holding => ({ holding, weight: holding.weightAt(nowMs) }));
  ranked.sort((a, b) => a.weight - b.weight);

  const weightOfAddress = new Map<string, number>();
  for (const entry of ranked) {
    const { address } = entry.holding;
    if (address === null) continue;
    entry.weight += weightOfAddress.get(address) ?? 0;
    weightOfAddress.set(address, entry.weight);
  }

  return ranked.sort((a, b) => b.weight - a.weight).map(({ holding }) => holding);
}

/** What the server holds for one connection. A negative amount gives back. After the end, nothing counts any more. */
export class Holding {
  /** Null while the visitor's address is not known. */
  address: string | null = null;
  /** Above this, the connection is dropped. */
  bytesMax = CONNECTION_BYTES_MAX;
  readonly #close: () => void;
  readonly #onChange: (bytes: number, fileCount: number) => void;
  readonly #endListeners: (() => void)[] = [];
  #transitBytes = 0;
  #keptBytes = 0;
  #fileCount = 0;
  /** Since when the connection has had data in transit without a break. */
  #transitSinceMs = 0;
  #isEnded = false;

  constructor(close: () => void, onChange: (bytes: number, fileCount: number) => void) {
    this.#close = close;
    this.#onChange = onChange;
  }

  get bytes(): number {
    return this.#transitBytes + this.#keptBytes;
  }

  get fileCount(): number {
    return this.#fileCount;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Counts data in transit, such as a frame or a request. */
  hold(bytes: number): void {
    if (this.#isEnded) return;
    if (this.#transitBytes === 0) this.#transitSinceMs = performance.now();
    this.#transitBytes += bytes;
    this.#count(bytes);
  }

  /** Counts state that is meant to stay, such as an open tunnel. */
  keep(bytes: number): void {
    if (this.#isEnded) return;
    this.#keptBytes += bytes;
    this.#count(bytes);
  }

  countFiles(count: number): void {
    if (this.#isEnded) return;
    this.#fileCount += count;
    this.#onChange(0, count);
  }

  /** What is in transit counts as new, because the connection has finished a request. */
  renew(): void {
    this.#transitSinceMs = performance.now();
  }

  /** Data that stays weighs more than data that passes. Otherwise many small hoards would push out an ordinary upload. */
  weightAt(nowMs: number): number {
    const stayMs = Math.min(nowMs - this.#transitSinceMs, STAY_MS_MAX);
    const transitWeight = this.#transitBytes * (1 + stayMs / STAY_STEP_MS);
    return CONNECTION_BYTES + this.#keptBytes + transitWeight;
  }

  /** The listener must not add to any holding. */
  onEnd(listener: () => void): void {
    this.#endListeners.push(listener);
  }

  /** Closes the connection at once. */
  drop(): void {
    if (this.#isEnded) return;
    this.end();
    this.#close();
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#onChange(-this.bytes, -this.#fileCount);
    for (const listener of this.#endListeners) listener();
  }

  #count(bytes: number): void {
    this.#onChange(bytes, 0);
    if (this.bytes > this.bytesMax) this.drop();
  }
}
