import { Deferred, withTimeout } from '../../../kit/waiting.ts';
import { findHeldWork, saveHeldEdits, type EditOwner } from '../../../kit/writes.ts';
import type { PartitionStore, PendingAction } from '../../collections/index.ts';
import { withEngine } from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';
import type { ClientFiles } from './client-files.ts';
import type { Connection } from './connection.ts';

/** The wait ends when no edit was decided, and no piece of a file was sent, for this long. */
const STALL_MS = 10_000;

interface Terms {
  readonly signal: AbortSignal | undefined;
  /** Whether to go on if the outbox cannot be read, as after `close` or with a damaged record. */
  readonly force: boolean;
  readonly limitMs: number;
}

/** Waits until the outbox has the text that any tab of this browser has collected. Rejects with `unsent` if it does not get it. */
export async function checkHeldEdits(owner: EditOwner): Promise<void> {
  await saveHeldEdits(owner);
  if ((await findHeldWork(owner)) === null) return;

  const text =
    'nothing was changed, because this browser has shared text that is not saved yet: open its document, or discard it with forget({ force: true })';
  throw new AccessError('unsent', text);
}

/** Sends the pending edits while that makes progress. Returns the rejected ones, and those still pending. */
export async function sendLastEdits(
  store: PartitionStore & EditOwner & { readonly files: ClientFiles },
  connection: Connection,
  { signal, force, limitMs }: Terms,
): Promise<PendingAction[]> {
  const { environment } = connection;
  const endMs = environment.now() + limitMs;
  const engine = await withEngine(store, loaded => loaded).catch((error: unknown) => {
    if (!force) throw error;
    environment.reportError(error);
  });
  if (!engine) return [];
  const read = () =>
    saveHeldEdits(store)
      .then(() => engine.readState())
      .catch((error: unknown) => {
        if (!force) throw error;
        return engine.state;
      });
  const flush = async (late: AbortSignal): Promise<void> => {
    if (connection.status === 'offline') {
      const attempted = new Deferred<void>();
      connection.hurry();
      await attempted.reached.finally(connection.listeners.add(() => attempted.reach()));
    }
    await connection.reach();
    await engine.flush(late);
  };
  const sentBytesOf = new Map<string, number>();
  let hasProgress = true;
  const stop = store.files.observe(uploads => {
    for (const { id, sentBytes } of uploads) {
      if (sentBytes <= (sentBytesOf.get(id) ?? 0)) continue;
      sentBytesOf.set(id, sentBytes);
      hasProgress = true;
    }
  });
  try {
    let state = await read();
    while (state.pending.length > 0 && hasProgress) {
      const timeoutMs = Math.floor(Math.min(STALL_MS, endMs - environment.now()));
      if (timeoutMs <= 0 || signal?.aborted) break;
      const count = state.pending.length;
      hasProgress = false;
      // The state tells the outcome.
      await Promise.allSettled([
        withTimeout(environment, { signal, timeoutMs }, AccessError, flush),
      ]);
      state = await read();
      hasProgress ||= state.pending.length < count;
    }
    return [...state.rejected, ...state.pending];
  } finally {
    stop();
  }
}
