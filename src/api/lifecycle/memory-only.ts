import { TabringError } from '../../core/kernel/errors.ts';
import type { Environment } from '../platform/environment.ts';
import { MemoryOnlyEvent } from '../events.ts';
import type { RingSnapshot } from '../monitoring/snapshot.ts';
import type { CheckedOptions } from '../options.ts';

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

/** Replaces the `nobody-there` of a tab that is a guest only for lack of a disk, because name and secret may well be right. */
export function explainFallback(error: unknown, options: CheckedOptions): unknown {
  const isNobodyThere = error instanceof TabringError && error.code === 'nobody-there';
  if (!isNobodyThere || !options.hasFallenBack || options.mayFound === false) return error;

  const [cause, step] = globalThis.isSecureContext
    ? [
        'the browser restricts it, as in Lockdown Mode',
        'open it in another browser first, or use a vault',
      ]
    : ['it was not loaded over https', 'serve it over https or from localhost'];
  const text = `no tab of this network is open, and this page cannot store data, because ${cause}: ${step}. If the data may end with its tabs, join with store: 'memory'`;
  return new TabringError('nobody-there', text);
}
