import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import { IceCache, type IceLease } from '../../runtime/bootstrap/ice-cache.ts';
import { pageClock } from '../../runtime/clock.ts';
import { unlessAborted } from '../../runtime/wait.ts';
import { invalid } from '../arguments.ts';
import { runningClock } from '../../runtime/running-clock.ts';

/** STUN and TURN servers, or a function that provides them with fresh credentials. */
export type IceServersOption =
  | readonly RTCIceServer[]
  | (() => readonly RTCIceServer[] | Promise<readonly RTCIceServer[]>);

/** How long a result of the function is used. */
const REUSE_MS = 60_000;
/** How long a link waits for the function: half of the time that a first link has to open. */
const WAIT_MS = 3_000;
/** After this long a call counts as failed, and the function may be called again. */
const CALL_TIMEOUT_MS = 10_000;

/** Throws `invalid-argument` unless the option is absent, a function or a valid list. */
export function checkIceServers(option: unknown): void {
  if (option !== undefined && typeof option !== 'function') checkList(option);
}

/** Wraps a function in a cache. `onError` is called once for each series of failed calls. */
export function iceServersOf(
  option: IceServersOption | null,
  onError: (error: TabringError) => void,
): readonly RTCIceServer[] | IceCache | null {
  if (typeof option !== 'function') return option;
  const load = async (): Promise<IceLease> => {
    const late = runningClock.timeout(CALL_TIMEOUT_MS);
    let iceServers: readonly RTCIceServer[];
    try {
      iceServers = await unlessAborted(Promise.resolve(option()), late);
    } catch (cause) {
      const why = late.aborted ? `no result within ${CALL_TIMEOUT_MS} ms` : messageOf(cause);
      throw new TabringError('unreachable', `the iceServers function failed: ${why}`, { cause });
    }
    checkList(iceServers);
    return { iceServers, renewMs: REUSE_MS, validMs: REUSE_MS };
  };
  return new IceCache({
    load,
    clock: pageClock(),
    waitMs: WAIT_MS,
    onError: error => onError(error as TabringError), // `load` throws nothing else.
  });
}

/** Lets the browser check the servers: with invalid ones no link would ever be made. */
function checkList(iceServers: unknown): void {
  if (!Array.isArray(iceServers)) {
    throw invalid('iceServers must be an array of RTCIceServer, or a function that returns one');
  }
  if (typeof RTCPeerConnection === 'undefined') return; // Without WebRTC they are unused and do no harm.
  try {
    new RTCPeerConnection({ iceServers }).close();
  } catch (cause) {
    const text = `the browser rejected iceServers: ${messageOf(cause)}`;
    throw new TabringError('invalid-argument', text, { cause });
  }
}
