import { TabringError } from '../../core/kernel/errors.ts';
import { pageLocks } from '../../runtime/page-locks.ts';

/**
 * Throws `store-failed`, with the reason, on a page for which the browser stores nothing at all: the errors of the
 * databases themselves name only the call that was refused.
 */
export function checkPageStorage(): void {
  // Without Web Locks the peer keeps its replicas in memory anyway.
  if (pageLocks() === null || typeof document === 'undefined') return;
  try {
    void sessionStorage;
  } catch (cause) {
    const text = `${explain()} (or join with store: 'memory')`;
    throw new TabringError('store-failed', text, { cause });
  }
}

function explain(): string {
  if (location.protocol === 'file:') {
    return 'this page was opened from disk (file://), and the browser stores no data for such pages: open it through a web server';
  }
  if (self.origin === 'null') {
    return 'this page is in a sandboxed frame, for which the browser stores no data: give the frame allow-same-origin';
  }
  return 'the browser blocks storage for this page: allow its cookies and site data';
}
