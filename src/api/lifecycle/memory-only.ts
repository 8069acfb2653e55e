import type { Environment } from '../platform/environment.ts';
import { MemoryOnlyEvent } from '../events.ts';
import type { RingSnapshot } from '../monitoring/snapshot.ts';

const LOST = 'data that no other tab holds is lost when it closes';

/** A text for the page's user: that the peer keeps nothing on disk, and why. Null if it does. */
function describeMemoryOnly({ storage, hasWebLocks }: RingSnapshot['platform']): string | null {
  if (storage !== 'memory') return null;
  if (hasWebLocks) return `This tab keeps data in memory only: ${LOST}.`;

  // Every supported browser gives a secure page Web Locks, unless the user has turned them off.
  return globalThis.isSecureContext
    ? `The browser restricts this page, as in Lockdown Mode, so this tab keeps data in memory only: ${LOST}.`
    : `This page was not loaded over https, so this tab keeps data in memory only: ${LOST}.`;
}

/** Fires the event one task later: a program can add listeners only after `join` has resolved. */
export function tellMemoryOnly(
  ring: EventTarget & { readonly environment: Environment; snapshot(): RingSnapshot },
): void {
  const message = describeMemoryOnly(ring.snapshot().platform);
  if (message === null) return;
  ring.environment.after(0, () => ring.dispatchEvent(new MemoryOnlyEvent(message)));
}
