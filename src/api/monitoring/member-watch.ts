import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { Environment } from '../platform/environment.ts';

/** Interval at which the members are listed while a group has listeners for them. */
const POLL_MS = 2_000;

/** Peers have joined or left a group. */
export class MembersChangeEvent extends Event {
  /** All members, sorted by id. */
  readonly members: readonly PeerId[];
  /** The members that are new since the previous event. In the first event, all of them. */
  readonly joined: readonly PeerId[];
  /** The former members that have left or are gone. */
  readonly left: readonly PeerId[];
  constructor(members: readonly PeerId[], previous: readonly PeerId[]) {
    super('memberschange');
    const now = new Set(members);
    const before = new Set(previous);
    this.members = members;
    this.joined = members.filter(peer => !before.has(peer));
    this.left = previous.filter(peer => !now.has(peer));
  }
}

export interface MemberWatchPorts {
  readonly environment: Environment;
  members(): Promise<readonly PeerId[]>;
  hasLeft(): boolean;
  dispatch(event: MembersChangeEvent): void;
}

/** Polls the members of a group for as long as it has listeners for `memberschange`. */
export class MemberWatch {
  readonly #ports: MemberWatchPorts;
  /** With the `once` option of each: an `EventTarget` does not tell when it drops a listener. */
  readonly #listeners = new Map<unknown, boolean>();
  #members: readonly PeerId[] | null = null;
  #isPolling = false;

  constructor(ports: MemberWatchPorts) {
    this.#ports = ports;
  }

  onAdded(listener: unknown, options: AddEventListenerOptions | boolean | undefined): void {
    const { once = false, signal }: AddEventListenerOptions =
      (typeof options === 'object' && options) || {};
    if (!listener || signal?.aborted || this.#listeners.has(listener)) return;
    this.#listeners.set(listener, once);
    signal?.addEventListener('abort', () => this.onRemoved(listener), { once: true });
    if (!this.#isPolling) void this.#poll();
  }

  onRemoved(listener: unknown): void {
    this.#listeners.delete(listener);
    if (this.#listeners.size === 0) this.#members = null;
  }

  async #poll(): Promise<void> {
    this.#isPolling = this.#listeners.size > 0 && !this.#ports.hasLeft();
    if (!this.#isPolling) return;
    try {
      this.#onListed(await this.#ports.members());
    } catch (error) {
      if (!(error instanceof TabringError)) throw error;
      // The last list stays valid, and the next poll tries again.
    }
    this.#ports.environment.after(POLL_MS, () => void this.#poll());
  }

  #onListed(members: readonly PeerId[]): void {
    const event = new MembersChangeEvent([...members], this.#members ?? []);
    const isSame = this.#members !== null && event.joined.length + event.left.length === 0;
    if (isSame || this.#listeners.size === 0) return;
    this.#members = members;
    for (const [listener, once] of this.#listeners) if (once) this.onRemoved(listener);
    this.#ports.dispatch(event);
  }
}
