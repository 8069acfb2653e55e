import type { Listeners } from '../../../../kit/listeners.ts';
import { Deferred } from '../../../../kit/waiting.ts';
import type { Unsent } from '../../../../kit/writes.ts';
import { isRing, type PartitionStore } from '../../support/store.ts';
import type { Synchronizer } from './synchronizer.ts';
import type { Mirror } from './outbox/mirror.ts';

interface UnsentPorts {
  readonly mirror: Mirror;
  readonly synchronizer: Synchronizer;
  /** Called when the outbox or its status may have changed. */
  readonly listeners: Listeners;
  hasLeft(): boolean;
  isLinked(): boolean;
}

/** Whether a ring or a client reaches its network, or is making its first attempt. The outbox learns it only from a round. */
export function isLinked(store: PartitionStore & { readonly status?: string }): boolean {
  const { status } = store;
  if (status === 'joining' || status === 'connecting') return globalThis.navigator?.onLine ?? true;
  return isRing(store)
    ? status !== 'isolated' && status !== 'paused' && !store.missing
    : status === 'online';
}

/** Tells `close` and the hooks whether this tab still has edits to send. */
export class UnsentEdits implements Unsent {
  readonly sharedName: string | null;
  readonly #ports: UnsentPorts;

  constructor(sharedName: string | null, ports: UnsentPorts) {
    this.sharedName = sharedName;
    this.#ports = ports;
  }

  has(whileOnline: boolean): boolean {
    const { mirror, synchronizer, hasLeft } = this.#ports;
    if (hasLeft() || synchronizer.status === 'other-network') return false;
    if (whileOnline && (!this.#ports.isLinked() || synchronizer.hasFailed)) return false;
    return mirror.actions.length > 0 ? synchronizer.hasWork : mirror.waiting.length > 0;
  }

  async sent(whileOnline: boolean): Promise<void> {
    const sent = new Deferred<void>();
    const check = (): void => {
      if (!this.has(whileOnline)) sent.reach();
    };
    check();
    await sent.reached.finally(this.#ports.listeners.add(check));
  }
}
