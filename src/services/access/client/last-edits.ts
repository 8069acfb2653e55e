import { Deferred, withTimeout } from '../../../kit/waiting.ts';
import type { PartitionStore, PendingAction } from '../../collections/index.ts';
import { withEngine } from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';
import type { Connection } from './connection.ts';

/** The wait ends when no edit was decided for this long. */
const STALL_MS = 10_000;

interface Terms {
  readonly signal: AbortSignal;
  /** Whether to go on if the outbox cannot be read, as after `close` or with a damaged record. */
  readonly force: boolean;
  readonly limitMs: number;
}

/** Sends the pending edits while that makes progress. Returns the rejected ones, and those still pending. */
export async function sendLastEdits(
  store: PartitionStore,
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
    engine.readState().catch((error: unknown) => {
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
  let state = await read();
  for (let count = Infinity; state.pending.length > 0 && state.pending.length < count;) {
    const timeoutMs = Math.floor(Math.min(STALL_MS, endMs - environment.now()));
    if (timeoutMs <= 0) break;
    count = state.pending.length;
    // The state tells the outcome.
    await Promise.allSettled([withTimeout(environment, { signal, timeoutMs }, AccessError, flush)]);
    state = await read();
  }
  return [...state.rejected, ...state.pending];
}
