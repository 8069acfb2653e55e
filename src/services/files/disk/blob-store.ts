import { beginLockWait } from '../../../kit/locks.ts';
import { trustedWorkerUrl } from '../../../kit/trusted-url.ts';
import type { Answer, Request } from './blob-worker.ts';
import { isNamed } from './disk-errors.ts';
import { WORKER_SOURCE } from './worker-source.ts';

type Waiting = { resolve(result: unknown): void; reject(error: unknown): void };

/**
 * Named arrays of bytes, each a file in one folder of the origin private file system (OPFS). The calls for one blob
 * run in order. They reject with a `DOMException`.
 */
export class BlobStore {
  readonly #worker: Worker;
  readonly #waiting = new Map<number, Waiting>();
  #lastId = 0;
  #failure: Error | null = null;

  private constructor(worker: Worker) {
    this.#worker = worker;
    worker.onmessage = ({ data: { id, result, error } }: MessageEvent<Answer>) => {
      const waiting = this.#waiting.get(id);
      this.#waiting.delete(id);
      if (error) waiting?.reject(new DOMException(error.message, error.name));
      else waiting?.resolve(result);
    };
    // Most browsers report only here that a content security policy forbids the worker.
    worker.onerror = () => this.close(new DOMException('the worker does not run', 'SecurityError'));
  }

  /** Rejects with `SecurityError` or `NotSupportedError` if the page cannot use a worker or OPFS. */
  static async open(folder: string): Promise<BlobStore> {
    const url = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: 'text/javascript' }));
    let store: BlobStore | undefined;
    try {
      store = new BlobStore(startWorker(url));
      await store.#call({ type: 'open', name: folder });
      return store;
    } catch (error) {
      store?.close(new Error('the store did not open'));
      throw error;
    } finally {
      URL.revokeObjectURL(url);
    }
  }

  list(): Promise<string[]> {
    return this.#call({ type: 'list' });
  }

  /** Fewer bytes than asked for if the blob ends earlier; null if it does not exist. */
  read(name: string, at: number, length: number): Promise<Uint8Array<ArrayBuffer> | null> {
    return unlessMissing(this.#call({ type: 'read', name, at, length }));
  }

  /** Copies the bytes at once. Creates the blob if necessary. */
  write(name: string, at: number, bytes: Uint8Array): Promise<void> {
    const copy = new Uint8Array(bytes);
    return this.#call({ type: 'write', name, at, bytes: copy }, [copy.buffer]);
  }

  /** Creates the blob if necessary. The browser counts its whole size against the quota. */
  resize(name: string, size: number): Promise<void> {
    return this.#call({ type: 'resize', name, size });
  }

  flush(name: string): Promise<void> {
    return this.#call({ type: 'flush', name });
  }

  async remove(name: string): Promise<void> {
    await unlessMissing(this.#call({ type: 'remove', name }));
  }

  /** Grows a new blob to `size`, or else to the largest power of two that fits. Resolves to its size. Remove it afterwards. */
  probe(name: string, size: number): Promise<number> {
    return this.#call({ type: 'probe', name, size });
  }

  /** Running and later calls reject with the reason. */
  close(reason: Error): void {
    this.#failure ??= reason;
    this.#worker.terminate();
    for (const { reject } of this.#waiting.values()) reject(reason);
    this.#waiting.clear();
  }

  #call<Result>(request: Request, transfer: Transferable[] = []): Promise<Result> {
    const answer = new Promise<Result>((resolve, reject) => {
      if (this.#failure) throw this.#failure;
      const id = ++this.#lastId;
      this.#waiting.set(id, { resolve, reject });
      this.#worker.postMessage({ ...request, id }, transfer);
    });
    // The worker waits for the blob's lock, which the back/forward cache can leave without a holder.
    return answer.finally(beginLockWait(navigator.locks));
  }
}

function startWorker(url: string): Worker {
  try {
    return new Worker(trustedWorkerUrl(url), { name: 'tabring disk' });
  } catch (error) {
    // Trusted Types refuse with a `TypeError`.
    throw new DOMException(`the worker is refused: ${String(error)}`, 'SecurityError');
  }
}

function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (isNamed(error, 'NotFoundError')) return null;
    throw error;
  });
}
