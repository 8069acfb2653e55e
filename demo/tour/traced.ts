import type { CommitTrace, Tabring } from 'tabring';

/** A call resolves before all replicas have confirmed. A replica that has gone never does. */
const SETTLE_MS_MAX = 1_000;

/**
 * Runs a write of this peer, and resolves to its result with its commit: the last one that has written a key for which
 * `isKey` is true. `commit` is null if there was none.
 */
export async function traced<T>(
  ring: Tabring,
  isKey: (key: string) => boolean,
  write: () => Promise<T>,
): Promise<{ readonly result: T; readonly commit: CommitTrace | null }> {
  const commits = new Map<number, CommitTrace>();
  let onTrace = (): void => {};
  const stop = ring.on('transaction', ({ commit }) => {
    const hasKey = commit.items.some(({ key, isRead }) => !isRead && isKey(key));
    if (hasKey && commit.outcome === 'committed') commits.set(commit.id.counter, commit);
    onTrace();
  });

  try {
    const result = await write();
    const last = Math.max(...commits.keys());

    await new Promise<void>(resolve => {
      onTrace = () => {
        if (commits.get(last)?.isSettled !== false) resolve();
      };
      onTrace();
      setTimeout(resolve, SETTLE_MS_MAX);
    });
    return { result, commit: commits.get(last) ?? null };
  } finally {
    stop();
  }
}
