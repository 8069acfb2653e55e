import type { Tabring, Transaction } from '../../index.ts';
import { beginActivity } from '../../kit/activity.ts';
import { closing, Resource, type Closing } from '../../kit/closing.ts';
import { asOwnUse, OWN_USE } from '../../kit/own-use.ts';
import { asService, reportOutsideWrite } from '../../kit/transactions.ts';
import { tieTo } from '../../kit/unawaited.ts';
import { onAbort, unlessAborted, waitOf, withSignals, withTimeout } from '../../kit/waiting.ts';
import type { WaitOptions } from '../../kit/waiting.ts';
import { beginWrite, countWrites, trackWrite, writesOf } from '../../kit/writes.ts';
import { addOrSave } from './add.ts';
import { checkBytes, checkCopies, checkFetchOptions, checkId } from './arguments.ts';
import type { Disk } from './disk/disk.ts';
import { checks, FilesError } from './errors.ts';
import type { Keeping } from './keeping/keeping.ts';
import { checkPinName } from './keeping/pins.ts';
import type { Bytes } from './manifest.ts';
import { PASSING } from './passing.ts';
import { blobOf, streamOf } from './read.ts';
import type { Fetch } from './swarm/fetch.ts';
import { namedHolders, type Probe } from './swarm/search.ts';
import type { Swarm } from './swarm/swarm.ts';
import type * as api from './types.ts';
import type { VaultLink } from './vault/vault-link.ts';
import type { ByteRange } from './worker/range.ts';
import { fileUrl } from './worker/tab-side.ts';

/** The open files of a ring. */
export interface FilesParts {
  readonly ring: Tabring;
  readonly disk: Disk;
  readonly space: number;
  readonly swarm: Swarm;
  readonly keeping: Keeping;
  readonly vault: VaultLink;
  /** Whether the tab has `authorize`. */
  isGuarded(): boolean;
  /** Whether the page asks before it unloads during a write of the files, or of an app on them. */
  readonly asks: boolean;
  /** Fires when they are closed for all handles. */
  readonly signal: AbortSignal;
}

/** The result of one `openFiles`. It checks the arguments of calls, and ends its own calls when it is closed. */
export class TabFiles extends Resource implements api.Files {
  readonly ring: Tabring;
  readonly diskId: string;
  readonly space: number;
  readonly copies: number;
  readonly #parts: FilesParts;
  readonly #release: () => unknown;
  readonly #closing = new AbortController();

  constructor(parts: FilesParts, copies: number, release: () => unknown) {
    super();
    this.ring = parts.ring;
    this.diskId = parts.disk.id;
    this.space = parts.space;
    this.copies = copies;
    this.#parts = parts;
    this.#release = release;
    countWrites(this, parts.ring, parts.asks);
    Object.assign(writesOf(this) ?? {}, { files: writesOf(parts.ring)?.files });
    const stop = onAbort(parts.signal, () => void this.close());
    onAbort(this.#closing.signal, stop);
  }

  async add(data: api.FileData, options: api.AddOptions = {}): Promise<api.AddedFile> {
    const { onProgress, cache, elsewhere } = options;
    if (!cache) reportOutsideWrite('files.add');
    const copies = checkCopies(options.copies ?? this.copies);
    checks.optional('function', { onProgress });
    checks.optional('boolean', { cache, elsewhere });
    if (options.pin !== undefined) checkPinName(options.pin);
    const release = cache ? undefined : beginWrite(this);
    let adding: Promise<api.AddedFile> | undefined;
    try {
      return await this.#transfer(
        options,
        signal => (adding = addOrSave(data, { ...options, copies, signal }, this.#parts)),
      );
    } finally {
      release?.();
      await Promise.allSettled([adding]); // A call that is ended early first removes its pieces.
    }
  }

  read(id: api.FileId, options: api.ReadOptions = {}): ReadableStream<Bytes> {
    checkId(id);
    checkFetchOptions(options);
    const begin = (): Fetch => {
      const fetch = this.#begin(id, options);
      this.#transfer(options, () => fetch.ended).catch((error: Error) => fetch.end(error));
      return fetch;
    };
    return streamOf(begin, rangeOf(options), this.ring.environment);
  }

  async blob(id: api.FileId, options: api.BlobOptions = {}): Promise<Blob> {
    const range = rangeOf(options);
    const { type = '' } = options;
    checks.optional('string', { type });
    return this.#using(id, options, fetch => blobOf(fetch, range, type));
  }

  async prefetch(id: api.FileId, options: api.FetchOptions = {}): Promise<void> {
    return this.#using(id, options, fetch => fetch.store('cache'));
  }

  async size(id: api.FileId, options: api.FetchOptions = {}): Promise<number> {
    const { disk, keeping } = this.#parts;
    checkId(id);
    const { size } = await (options.holders
      ? this.#using(id, options, fetch => fetch.manifest())
      : this.#call(options, async () => disk.file(id) ?? keeping.locate(id)));
    return size;
  }

  async has(id: api.FileId): Promise<boolean> {
    this.#closing.signal.throwIfAborted();
    return this.#parts.disk.file(checkId(id))?.missing === 0;
  }

  url(id: api.FileId, options: api.UrlOptions = {}): string {
    return fileUrl(this.ring, checkId(id), options);
  }

  status(id: api.FileId, options: WaitOptions = {}): Promise<api.FileStatus> {
    return this.#call(options, () => this.#parts.keeping.status(checkId(id)));
  }

  async kept(id: api.FileId, options: api.KeptOptions = {}): Promise<void> {
    checkId(id);
    checks.optional('function', { onProgress: options.onProgress });
    return this.#transfer(options, signal => this.#parts.keeping.kept(id, { ...options, signal }));
  }

  in(tx: Transaction): api.Pins {
    this.#closing.signal.throwIfAborted();
    if (typeof (tx as Partial<Transaction> | null)?.partition !== 'function') {
      throw checks.refusal('tx', 'a transaction', tx);
    }
    const pins = this.#parts.keeping.in(tx, this.ring);
    const tied = (call: () => Promise<void>): Promise<void> => tieTo(tx, call());
    return {
      pin: (id, name, options) => tied(async () => pins.pin(checkId(id), name, options)),
      unpin: (id, name) => tied(async () => pins.unpin(checkId(id), name)),
    };
  }

  async pin(
    id: api.FileId,
    name: string,
    options: api.PinOptions & WaitOptions = {},
  ): Promise<void> {
    reportOutsideWrite('files.pin', { instead: 'files.in(tx).pin' });
    const wait = waitOf(checks.wait(options));
    return trackWrite(
      this,
      asService(this.ring).transaction(tx => this.in(tx).pin(id, name, options), wait),
    );
  }

  async unpin(id: api.FileId, name: string, options: WaitOptions = {}): Promise<void> {
    reportOutsideWrite('files.unpin', { instead: 'files.in(tx).unpin' });
    return trackWrite(
      this,
      asService(this.ring).transaction(
        tx => this.in(tx).unpin(id, name),
        waitOf(checks.wait(options)),
      ),
    );
  }

  async free(ids: readonly api.FileId[], options: WaitOptions = {}): Promise<void> {
    reportOutsideWrite('files.free');
    if (!Array.isArray(ids)) throw checks.refusal('ids', 'an array', ids);
    const checked = ids.map(checkId);
    const { keeping } = this.#parts;
    return this.#call(options, signal =>
      keeping.free(checked, OWN_USE in options ? asOwnUse({ signal }) : { signal }),
    );
  }

  unpinned(options: WaitOptions = {}): Promise<api.AddedFile[]> {
    return this.#call(options, () => this.#parts.keeping.unpinned());
  }

  metrics(): api.FilesMetrics {
    return this.#parts.swarm.metrics();
  }

  close(): Closing {
    this.#closing.abort(new FilesError('closed', 'the files have been closed in this tab'));
    return closing(this.ring.environment, this.#release());
  }

  /** Runs work with a signal that fires with the caller's, at its deadline, and at `close`. Its reason is the error. */
  async #call<T>(options: WaitOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    this.#closing.signal.throwIfAborted();
    return withTimeout(this.ring.environment, checks.wait(options), FilesError, givenUp =>
      withSignals([givenUp, this.#closing.signal], signal =>
        unlessAborted(work(signal), signal, reason => reason),
      ),
    );
  }

  /** A call that a reload of the page would break. */
  #transfer<T>(options: WaitOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#call(options, work).finally(beginActivity(this.ring));
  }

  #begin(id: api.FileId, options: api.FetchOptions): Fetch {
    const { holders, wait = false } = options;
    const { swarm, keeping, vault } = this.#parts;
    const probe = async (): Promise<Probe> => {
      const { absence, sources } = await keeping.inspect(id, { isDoubted: true });
      return { absence, peers: sources.map(({ peer }) => peer) };
    };
    const origin = holders
      ? namedHolders(holders)
      : { isKept: true, locate: () => keeping.locate(id), probe, fallback: vault.fallback };
    return swarm.fetch(checkId(id), {
      origin,
      wait,
      isRepair: false,
      isPassing: PASSING in options,
    });
  }

  async #using<T>(
    id: api.FileId,
    options: api.FetchOptions,
    work: (fetch: Fetch) => Promise<T>,
  ): Promise<T> {
    checkFetchOptions(options);
    return this.#transfer(options, signal => this.#begin(id, options).run(work, signal));
  }
}

function rangeOf({ from = 0, to = Infinity }: api.ReadOptions): ByteRange {
  checkBytes('from', from);
  if (to !== Infinity && checkBytes('to', to) < from) {
    throw checks.refusal('to', `at least ${from}`, to);
  }
  return { from, to };
}
