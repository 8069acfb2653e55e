import type { ReactiveController, ReactiveControllerHost } from 'lit';
import type { PeerId } from '../../core/kernel/machine.ts';

/** How long the end of a suspicion is shown: only long enough to be seen. */
const SHOWN_MS = 2_500;

/** Remembers for a moment the peers whose suspicion has ended, so that this can be shown, too. */
export class RecoveryController implements ReactiveController {
  readonly #host: ReactiveControllerHost;
  readonly #timers = new Map<PeerId, ReturnType<typeof setTimeout>>();
  #suspected: ReadonlySet<PeerId> = new Set();

  constructor(host: ReactiveControllerHost) {
    this.#host = host;
    host.addController(this);
  }

  /** Peers whose suspicion has just ended. */
  get cleared(): ReadonlySet<PeerId> {
    return new Set(this.#timers.keys());
  }

  hostDisconnected(): void {
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
    this.#suspected = new Set();
  }

  /** `alive`: peers with a link. Only they were suspected wrongly; the others have been given up. */
  observe(suspected: readonly PeerId[], alive: ReadonlySet<PeerId>): void {
    const now = new Set(suspected);
    for (const peer of this.#suspected) {
      if (now.has(peer) || !alive.has(peer)) continue;
      clearTimeout(this.#timers.get(peer));
      this.#timers.set(
        peer,
        setTimeout(() => this.#forget(peer), SHOWN_MS),
      );
    }
    this.#suspected = now;
  }

  #forget(peer: PeerId): void {
    this.#timers.delete(peer);
    this.#host.requestUpdate();
  }
}
