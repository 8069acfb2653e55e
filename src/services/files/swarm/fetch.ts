import { onAbort } from '../../../kit/waiting.ts';
import type { Retention } from '../disk/disk.ts';
import { FilesError } from '../errors.ts';
import type { Bytes, Manifest } from '../manifest.ts';
import type { Window } from './picker.ts';
import { HolderSearch, type Origin } from './search.ts';
import type { Demand, Share } from './share.ts';

/** A disk in RAM holds 64 MB for all files, so a call fetches at most this many pieces ahead into it. */
const VOLATILE_AHEAD_COUNT = 32;

export interface FetchRequest {
  readonly origin: Origin;
  /** Whether the call waits for absent holders. */
  readonly wait: boolean;
  readonly isRepair: boolean;
  /** Whether the pieces only pass through memory, and take no room on the disk. */
  readonly isPassing?: boolean;
}

type Waiter = {
  /** The piece that must come from a peer; null for the manifest, and undefined if no peer is needed. */
  readonly piece: number | null | undefined;
  isMet(): boolean;
  resolve(): void;
  reject(error: Error): void;
};

/** One call's access to a file. Await each method before the next, and call `end` at last. */
export class Fetch implements Demand {
  window: Window = { from: 0, to: 0, isOrdered: false };
  readonly isRepair: boolean;
  /** Resolves after `end`. */
  readonly ended: Promise<void>;
  readonly #isPassing: boolean;
  readonly #share: Share;
  readonly #search: HolderSearch;
  readonly #withdraw: () => void;
  #onEnd: () => void = () => {};
  #waiter: Waiter | null = null;
  #error: Error | null = null;
  #isReserved = false;

  constructor(share: Share, request: FetchRequest) {
    this.isRepair = request.isRepair;
    this.#isPassing = request.isPassing ?? false;
    this.ended = new Promise(resolve => (this.#onEnd = resolve));
    this.#share = share;
    this.#search = new HolderSearch(request, share.download, share.ports);
    this.#withdraw = share.add(this);
  }

  /** Runs `work`, and then calls `end`. If the signal fires first, it ends with the signal's reason. */
  async run<T>(work: (fetch: Fetch) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const stop = onAbort(signal, () => this.end(signal?.reason as Error));
    try {
      return await work(this);
    } finally {
      stop();
      this.end();
    }
  }

  async manifest(): Promise<Manifest> {
    const { copy } = this.#share;
    if (this.#error) throw this.#error;
    await copy.load();
    while (!copy.manifest) await this.#until(null, () => copy.manifest !== null);
    return copy.manifest;
  }

  /** Resolves to the first piece of the window, checked. The caller must not change it. */
  async piece(window: Window): Promise<Bytes> {
    for (;;) {
      await this.#arrival(window);
      const piece = await this.#share.copy.read(window.from);
      if (this.#error) throw this.#error;
      if (piece) return piece;
    }
  }

  /** Resolves when the browser's disk has the whole file. */
  async store(retention: Retention): Promise<void> {
    const { copy, ports } = this.#share;
    const manifest = await this.manifest();
    await this.#reserve(manifest, retention);
    const checkDisk = (): void => {
      if (copy.failure) throw copy.failure;
    };
    checkDisk();
    if (ports.context.disk.file(copy.id)?.retention === 'cache') await this.#checkRoom(manifest);
    do {
      for (let from = 0; from < manifest.pieceCount; from++) {
        await this.#arrival({ from, to: manifest.pieceCount, isOrdered: false });
        checkDisk();
      }
      await this.#until(undefined, () => copy.unwrittenCount === 0);
      checkDisk();
    } while (copy.isLasting && !copy.pieces.isFull);
    if (!ports.context.disk.file(copy.id)) {
      throw new FilesError('not-found', `file ${copy.id} was removed from this browser's disk`);
    }
  }

  /** Resolves to whether the browser's disk has the whole file, undamaged. */
  verify(): Promise<boolean> {
    return this.#share.copy.verify();
  }

  check(): void {
    const waiter = this.#waiter;
    if (!waiter) return;
    if (waiter.isMet()) {
      this.#waiter = null;
      this.#search.onProgress();
      waiter.resolve();
    } else if (waiter.piece !== undefined) {
      const nowMs = this.#share.ports.context.ring.environment.now();
      const error = this.#search.verdict(waiter.piece, this.window.to, nowMs);
      if (error) this.end(error);
    }
  }

  /** Stops fetching. A pending method and all later ones reject with the error. */
  end(error: Error = new FilesError('aborted', 'the call has ended')): void {
    if (this.#error) return;
    this.#error = error;
    this.#waiter?.reject(error);
    this.#waiter = null;
    this.#withdraw();
    this.#onEnd();
  }

  /** Waits for the first piece of the window, and has the others fetched. */
  async #arrival({ from, to, isOrdered }: Window): Promise<void> {
    const { copy, download } = this.#share;
    if (this.#error) throw this.#error;
    const isLacking = this.#share.lacks({ from, to, isOrdered });
    if (isLacking && !this.#isReserved) await this.#reserve(await this.manifest(), 'cache');
    const limit = copy.isLasting ? to : Math.min(to, from + VOLATILE_AHEAD_COUNT);
    this.window = { from, to: limit, isOrdered };
    if (!isLacking) return;
    this.#search.begin();
    if (isOrdered || !copy.pieces.has(from)) download.update();
    await this.#until(from, () => copy.pieces.has(from));
  }

  async #reserve(manifest: Manifest, retention: Retention): Promise<void> {
    this.#isReserved = true;
    if (this.#isPassing) await this.#share.copy.bypassDisk();
    else await this.#share.copy.reserve(manifest, retention);
  }

  /** A disk in RAM accepts a file of any size, and then drops its oldest pieces. */
  async #checkRoom({ size }: Manifest): Promise<void> {
    const { availableBytes } = await this.#share.ports.context.disk.usage();
    if (size <= availableBytes || this.#share.copy.pieces.isFull) return;
    const text = `the file has ${size} bytes, but this tab can cache only ${availableBytes}`;
    throw new FilesError('no-space', text);
  }

  async #until(piece: Waiter['piece'], isMet: () => boolean): Promise<void> {
    if (this.#error) throw this.#error;
    if (isMet()) return;
    if (piece !== undefined) this.#search.begin();
    await new Promise<void>((resolve, reject) => {
      this.#waiter = { piece, isMet, resolve, reject };
    });
  }
}
