import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerRef } from '../../core/kernel/machine.ts';
import type { PeerOp } from '../../core/peer/contract.ts';
import type { Session } from '../../runtime/session-contract.ts';
import { pause, deadlineClock } from '../../runtime/wait.ts';
import { checkPeerRef, checkTimeout } from '../arguments.ts';
import type { CallOptions } from '../options.ts';
import type { Calls } from '../calls/calls.ts';

/** Default timeout of `merge`. */
const MERGE_TIMEOUT_MS = 20_000;
/** Interval of the checks whether the rings have been merged. */
const MERGE_POLL_MS = 200;
/** Timeout of one such check. */
const MERGE_LOOKUP_MS = 2_000;

/** Implements `Tabring.merge`. */
export async function mergeWith(
  supervisor: { readonly calls: Calls; readonly session: Session | null },
  ref: PeerRef,
  options: CallOptions,
): Promise<void> {
  const { calls } = supervisor;
  const { environment } = calls;
  const target = checkPeerRef(ref);
  const timeoutMs = checkTimeout(options.timeoutMs, MERGE_TIMEOUT_MS);
  const untilMs = deadlineClock(environment).now() + timeoutMs;
  let asked: Session | null = null;
  for (;;) {
    const leftMs = untilMs - deadlineClock(environment).now();
    if (leftMs <= 0) {
      const text = `the ring of ${target.peer} did not merge with this one before the timeout`;
      throw new TabringError('unreachable', text);
    }
    // The command must be repeated after a restart of the peer; a peer that is restarting has no driver yet.
    const session = supervisor.session;
    if (session?.driver && session !== asked) {
      asked = session;
      session.driver.step({ type: 'command', command: { type: 'merge', ref: target } });
    }
    const op: PeerOp = { type: 'lookup', key: target.position };
    const lookUp = { ...options, timeoutMs: Math.min(leftMs, MERGE_LOOKUP_MS) };
    const result = await calls.call(op, lookUp, 'repeatable').catch((error: unknown) => {
      if (error instanceof TabringError && error.code === 'timeout') return null;
      throw error;
    });
    if (result?.type === 'found' && result.owner.peer === target.peer) return;
    await pause(environment, MERGE_POLL_MS);
  }
}
