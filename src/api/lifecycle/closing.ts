declare global {
  /** Declared here too, so that the types work without the `esnext.disposable` library. */
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/** The key that `await using` looks for. Where the browser lacks it, compilers use this registered symbol. */
export const asyncDispose: typeof Symbol.asyncDispose =
  Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

/**
 * The result of `close`: a promise that resolves when everything is released, and never rejects. It is also a `void`, so
 * that `() => service.close()` is a valid clean-up function of a React effect.
 */
export type Closing = Promise<void> & void;

/** Something that holds resources until it is closed, or its ring is left. */
export interface Closable {
  /** Releases the resources. Later calls of other methods reject. Calling it again does nothing. */
  close(): Closing;
  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The part of a `Tabring` that tells when it has left. */
export interface Leavable {
  readonly status: string;
  on(type: 'statuschange', listener: () => void): () => void;
}

type Closers = { readonly closes: Set<() => unknown>; done: Promise<unknown> | undefined };

const byRing = new WeakMap<object, Closers>();

/** Calls `close` when the ring is left; `leave` waits for its result. Returns a function that cancels this. */
export function onLeave(ring: Leavable, close: () => unknown): () => void {
  const { closes } = byRing.get(ring) ?? watch(ring);
  const entry = (): unknown => close();
  closes.add(entry);
  return () => void closes.delete(entry);
}

/** Resolves when all that `onLeave` has called is closed. */
export async function closedAtLeave(ring: object | undefined): Promise<void> {
  await (ring && byRing.get(ring)?.done);
}

function watch(ring: Leavable): Closers {
  const closers: Closers = { closes: new Set(), done: undefined };
  byRing.set(ring, closers);
  const stop = ring.on('statuschange', () => {
    if (ring.status !== 'left') return;
    stop();
    // In a function of its own, a close that throws does not keep the others from running.
    closers.done = Promise.all([...closers.closes].map(async close => close()));
  });
  return closers;
}
