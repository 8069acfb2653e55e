import { openPageChannel } from '../page-channel.ts';
import { pageLocks, waitForLock } from '../page-locks.ts';
import { announceLogout, noteLogout } from './logouts.ts';

type Watcher = { readonly network: string; readonly leave: () => Promise<void> };

/** The rings of this page. They are called directly, so that they have left when `forget` resolves. */
const watchers = new Set<Watcher>();

/**
 * Calls `leave`, which must not reject, when a page of this browser forgets the network. A frozen page gets the notice
 * when it resumes. Returns a function that stops watching.
 */
export function watchForget(network: string, leave: () => Promise<void>): () => void {
  const watcher: Watcher = { network, leave };
  const sinceMs = Date.now();
  const channel = openPageChannel(forgetNameOf(network));
  channel?.addEventListener('message', ({ data: atMs }: MessageEvent<unknown>) => {
    // A late notice must not end a ring that was joined after the logout.
    if (typeof atMs !== 'number' || atMs < sinceMs) return;

    noteLogout(network); // Wire: a page of 0.8.0 or earlier sends only this notice.
    void leave();
  });
  watchers.add(watcher);
  return () => {
    watchers.delete(watcher);
    channel?.close();
  };
}

/** Tells all rings of the network in this browser to leave; resolves when those of this page have left. */
export async function announceForget(network: string): Promise<void> {
  announceLogout(network);

  const channel = openPageChannel(forgetNameOf(network));
  channel?.postMessage(Date.now());
  channel?.close();
  const own = [...watchers].filter(watcher => watcher.network === network);
  await Promise.all(own.map(({ leave }) => leave()));
}

/** Waits while a page of this browser is forgetting the network, or until `signal` fires. Never rejects. */
export async function afterForget(network: string, signal: AbortSignal): Promise<void> {
  try {
    const locks = pageLocks();
    if (locks) {
      await waitForLock(locks, forgetNameOf(network), { mode: 'shared', signal }, () => {});
    }
  } catch {
    // Aborted, or the browser refuses locks: the join that follows reports either.
  }
}

/** The name of the channel for notices, and of the lock that a page holds while it forgets the network. */
export function forgetNameOf(network: string): string {
  return `tabring/forget/${network}`;
}
