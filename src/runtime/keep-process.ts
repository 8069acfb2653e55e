import { trustedWorkerUrl } from './trusted-url.ts';

/** Referenced for the life of the page. Null if the browser refused it. */
let worker: SharedWorker | null | undefined;

/**
 * Lets the page finish its goodbye in Firefox. When the last tab of a process closes, Firefox aborts that process's
 * scripts at once, even within `pagehide` (`dom.abort_script_on_child_shutdown`). An empty shared worker is a second
 * user of the process, which then ends only after the page.
 */
export function keepProcessForGoodbye(): void {
  if (worker !== undefined || !navigator.userAgent.includes('Firefox/')) return;
  try {
    const url = URL.createObjectURL(new Blob([''], { type: 'text/javascript' }));
    worker = new SharedWorker(trustedWorkerUrl(url), { name: 'tabring goodbye' });
  } catch {
    worker = null; // Refused by a policy: a lost goodbye is handled like a crash.
  }
}
