import type { Tabring } from '../../../index.ts';
import { TabringError } from '../../../kit/errors.ts';
import { sleep, withSignals } from '../../../kit/waiting.ts';

/** A page that only seems to be offline has this long to get an answer. */
const GRACE_MS = 750;
const LOOK_MS = 250;

/**
 * Runs a read, but rejects with `unreachable` once the page has looked offline for a moment. No sign proves that alone:
 * three browsers go on without their vault, and the tabs of one browser without a network.
 */
export async function unlessOffline<T>(
  ring: Tabring,
  signal: AbortSignal | undefined,
  read: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const watch = async (): Promise<never> => {
    let offlineMs = 0;
    while (offlineMs < GRACE_MS && !ended.signal.aborted) {
      await sleep(ring.environment, LOOK_MS, ended.signal);
      offlineMs = looksOffline(ring) ? offlineMs + LOOK_MS : 0;
    }
    throw new TabringError('unreachable', 'this page is offline, and a revert needs the network');
  };

  try {
    return await Promise.race([withSignals([signal, ended.signal], read), watch()]);
  } finally {
    ended.abort();
  }
}

function looksOffline(ring: Tabring): boolean {
  // Node has no `onLine`.
  const { onLine = true } = navigator as Partial<Navigator>;
  if (!onLine) return true;
  if (ring.status === 'isolated' || ring.missing !== null) return true;
  return ring.snapshot().vault?.status === 'away';
}
