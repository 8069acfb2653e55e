import { whenAborted } from '../abort.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { heldLocks, waitForLock } from '../page-locks.ts';

/** One run of one peer. */
type Run = { readonly peer: PeerId; readonly incarnation: number };

/**
 * Within one browser profile Web Locks are a perfect failure detector: a lock is free the moment its tab is gone, for
 * whatever reason. Each peer holds one for its run, and queues for those of the peers to which it has links. Peers of
 * other profiles hold none here, and are not watched. Insecure pages have no locks: there this does nothing, and only
 * heartbeats detect failures.
 */
export class LifeLocks {
  readonly #locks: LockManager | null;
  readonly #network: string;
  readonly #closed = new AbortController();
  readonly #watches = new Map<PeerId, AbortController>();

  constructor(locks: LockManager | null, network: string) {
    this.#locks = locks;
    this.#network = network;
  }

  /**
   * Takes the lock of this run. From when it resolves until `close`, other pages see that the run is alive. Never
   * rejects.
   */
  async hold(self: Run): Promise<void> {
    const locks = this.#locks;
    if (!locks || this.#closed.signal.aborted) return;
    await new Promise<void>(resolve => {
      const { signal } = this.#closed;
      const held = () => {
        resolve();
        return whenAborted(signal);
      };
      // Refused, or closed before it was granted: without the lock, others only notice a crash later.
      locks.request(this.#nameOf(self), { signal }, held).catch(() => resolve());
    });
  }

  /** Whether this browser profile runs the peer, as far as its locks show. Never rejects. */
  async isHere(peer: PeerId): Promise<boolean> {
    const held = await heldLocks(this.#locks);
    return held.some(({ name = '' }) => name.startsWith(this.#prefixOf(peer)));
  }

  /**
   * Calls `onHeld` once if that run holds a lock of this profile, and then `onOver` once when the run is over. Calls
   * neither for runs of other profiles.
   */
  watch(run: Run, onOver: () => void, onHeld: () => void = () => {}): void {
    this.unwatch(run.peer);
    const locks = this.#locks;
    if (!locks || this.#closed.signal.aborted) return;
    const watch = new AbortController();
    this.#watches.set(run.peer, watch);
    void this.#watch(locks, run, watch.signal, { onOver, onHeld });
  }

  unwatch(peer: PeerId): void {
    this.#watches.get(peer)?.abort();
    this.#watches.delete(peer);
  }

  close(): void {
    for (const peer of [...this.#watches.keys()]) this.unwatch(peer);
    this.#closed.abort();
  }

  async #watch(
    locks: LockManager,
    run: Run,
    signal: AbortSignal,
    { onOver, onHeld }: { readonly onOver: () => void; readonly onHeld: () => void },
  ): Promise<void> {
    const name = this.#nameOf(run);
    try {
      // Shared, so that waiting pages do not wait for each other.
      const isFree = await locks.request(
        name,
        { mode: 'shared', ifAvailable: true },
        lock => lock !== null,
      );
      if (isFree || signal.aborted) return; // The peer runs in another profile.
      const over = waitForLock(locks, name, { mode: 'shared', signal }, () => undefined);
      onHeld();
      await over;
    } catch {
      return; // No longer watched, or the browser refuses locks: heartbeats detect the end.
    }
    if (!signal.aborted) onOver();
  }

  #nameOf({ peer, incarnation }: Run): string {
    return this.#prefixOf(peer) + String(incarnation);
  }

  #prefixOf(peer: PeerId): string {
    return `tabring/life/${this.#network}/${peer}/`;
  }
}
