import type { PeerId, Tabring, Transaction } from '../../index.ts';
import { addFile } from './add.ts';
import {
  checkBytes,
  checkCopies,
  checkFetchOptions,
  checkId,
  checkSignal,
  checkTypes,
  invalid,
} from './arguments.ts';
import type { Disk } from './disk/index.ts';
import { aborted, FilesError } from './errors.ts';
import { startKeeping, type Keeping, type KeepingTiming } from './keeping/index.ts';
import type { Bytes } from './manifest.ts';
import { blobOf, streamOf, type Range } from './read.ts';
import type { Fetch } from './swarm/fetch.ts';
import { namedHolders, type Origin } from './swarm/search.ts';
import { Swarm } from './swarm/swarm.ts';
import type * as api from './types.ts';
import { fileUrl, serveFiles } from './worker/tab-side.ts';

export interface TabFilesOptions extends api.SharingOptions {
  readonly disk: Disk;
  readonly space: number;
  readonly copies: number;
  readonly timing?: Partial<KeepingTiming>;
}

/** Checks the arguments of the public calls, and joins the swarm, the keeping of copies and the disk. */
export class TabFiles implements api.Files {
  readonly ring: Tabring;
  readonly diskId: string;
  readonly space: number;
  readonly copies: number;
  readonly #disk: Disk;
  readonly #swarm: Swarm;
  readonly #keeping: Keeping;
  readonly #stops: (() => void)[];
  /** The running calls other than fetches, which the swarm ends by itself. */
  readonly #calls = new Set<AbortController>();
  #closing: { readonly error: FilesError; readonly done: Promise<void> } | null = null;

  constructor(ring: Tabring, options: TabFilesOptions, onClose: () => void) {
    const { disk } = options;
    this.ring = ring;
    this.diskId = disk.id;
    this.space = disk.isDurable ? options.space : 0;
    this.copies = options.copies;
    this.#disk = disk;
    const transfer = {
      fetch: (id: api.FileId, holders: readonly PeerId[], signal: AbortSignal): Promise<void> =>
        this.#using(this.#begin(id, { holders, signal }, true), fetch => fetch.store('kept')),
      verify: (id: api.FileId): Promise<boolean> =>
        this.#using(this.#begin(id, {}), fetch => fetch.verify()),
    };
    this.#swarm = new Swarm({ ...options, ring });
    try {
      this.#keeping = startKeeping({ ...options, ring, transfer });
    } catch (error) {
      this.#swarm.close(new FilesError('closed', 'the files could not be opened'));
      throw error;
    }
    const close = (): void => void this.close().catch(e => ring.environment.reportError(e));
    disk.signal.addEventListener('abort', close, { once: true });
    this.#stops = [
      ring.on('statuschange', () => ring.status === 'left' && close()),
      serveFiles(this),
      onClose,
    ];
  }

  async add(data: api.FileData, options: api.AddOptions = {}): Promise<api.AddedFile> {
    const { onProgress, cache, elsewhere } = options;
    const copies = checkCopies(options.copies ?? this.copies);
    checkTypes('function', { onProgress });
    checkTypes('boolean', { cache, elsewhere });
    const ports = { environment: this.ring.environment, disk: this.#disk, keeping: this.#keeping };
    return this.#call(options.signal, signal =>
      addFile(data, { ...options, copies, signal }, ports),
    );
  }

  read(id: api.FileId, options: api.ReadOptions = {}): ReadableStream<Bytes> {
    checkId(id);
    checkFetchOptions(options);
    return streamOf(() => this.#begin(id, options), rangeOf(options), this.ring.environment);
  }

  async blob(id: api.FileId, options: api.BlobOptions = {}): Promise<Blob> {
    const [range, { type = '' }] = [rangeOf(options), options];
    checkTypes('string', { type });
    return this.#using(this.#begin(id, options), fetch => blobOf(fetch, range, type));
  }

  async prefetch(id: api.FileId, options: api.FetchOptions = {}): Promise<void> {
    return this.#using(this.#begin(id, options), fetch => fetch.store('cache'));
  }

  async size(id: api.FileId, options: api.FetchOptions = {}): Promise<number> {
    checkId(id);
    const { size } = await (options.holders
      ? this.#using(this.#begin(id, options), fetch => fetch.manifest())
      : this.#call(options.signal, async s => this.#disk.file(id) ?? this.#keeping.locate(id, s)));
    return size;
  }

  async has(id: api.FileId): Promise<boolean> {
    this.#checkOpen();
    return this.#disk.file(checkId(id))?.missing === 0;
  }

  url(id: api.FileId, options: api.UrlOptions = {}): string {
    checkTypes('string', { type: options.type, download: options.download });
    return fileUrl(this.ring, checkId(id), options);
  }

  status(id: api.FileId, options: Pick<api.KeptOptions, 'signal'> = {}): Promise<api.FileStatus> {
    return this.#call(options.signal, signal => this.#keeping.status(checkId(id), { signal }));
  }

  async kept(id: api.FileId, options: api.KeptOptions = {}): Promise<void> {
    checkId(id);
    checkTypes('function', { onProgress: options.onProgress });
    return this.#call(options.signal, signal => this.#keeping.kept(id, { ...options, signal }));
  }

  in(tx: Transaction): api.Pins {
    this.#checkOpen();
    if (typeof (tx as Partial<Transaction> | null)?.partition !== 'function') {
      throw invalid('tx', 'a transaction', tx);
    }
    const pins = this.#keeping.in(tx);
    return {
      pin: async (id, name) => pins.pin(checkId(id), name),
      unpin: async (id, name) => pins.unpin(checkId(id), name),
    };
  }

  pin(id: api.FileId, name: string): Promise<void> {
    return this.ring.transaction(tx => this.in(tx).pin(id, name));
  }

  unpin(id: api.FileId, name: string): Promise<void> {
    return this.ring.transaction(tx => this.in(tx).unpin(id, name));
  }

  metrics(): api.FilesMetrics {
    return this.#swarm.metrics();
  }

  close(): Promise<void> {
    if (this.#closing) return this.#closing.done;
    const error = new FilesError('closed', 'the files have been closed in this tab');
    for (const stop of this.#stops) stop();
    for (const call of this.#calls) call.abort(error);
    const done = this.#keeping.close().finally(() => this.#disk.close());
    this.#closing = { error, done };
    this.#swarm.close(error);
    return done;
  }

  #checkOpen(): void {
    if (this.#closing) throw this.#closing.error;
  }

  /** Runs work with a signal that fires with the caller's, and at `close`. Its reason is the call's error. */
  async #call<T>(
    given: AbortSignal | undefined,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.#checkOpen();
    checkSignal(given);
    const call = new AbortController();
    const stop = onAbort(given, error => call.abort(error));
    this.#calls.add(call);
    try {
      return await work(call.signal);
    } catch (error) {
      call.signal.throwIfAborted();
      throw error;
    } finally {
      stop();
      this.#calls.delete(call);
    }
  }

  #begin(id: api.FileId, options: api.FetchOptions, isRepair = false): Fetch {
    const { holders, signal, wait = false } = options;
    checkFetchOptions(options);
    checkSignal(signal);
    const origin = holders ? namedHolders(holders) : this.#keepersOf(id);
    const fetch = this.#swarm.fetch(checkId(id), { origin, wait, isRepair });
    void fetch.ended.then(onAbort(signal, error => fetch.end(error)));
    return fetch;
  }

  async #using<T>(fetch: Fetch, work: (fetch: Fetch) => Promise<T>): Promise<T> {
    try {
      return await work(fetch);
    } finally {
      fetch.end();
    }
  }

  #keepersOf(id: api.FileId): Origin {
    return {
      isKept: true,
      locate: () => this.#keeping.locate(id),
      absence: () => this.#keeping.absence(id),
    };
  }
}

/** Returns a function that removes the listener. */
function onAbort(signal: AbortSignal | undefined, end: (error: FilesError) => void): () => void {
  const listener = (): void => signal && end(aborted(signal));
  signal?.addEventListener('abort', listener);
  return () => signal?.removeEventListener('abort', listener);
}

function rangeOf({ from = 0, to = Infinity }: api.ReadOptions): Range {
  checkBytes('from', from);
  if (to !== Infinity && checkBytes('to', to) < from) throw invalid('to', `at least ${from}`, to);
  return { from, to };
}
