import type { Environment, PeerId, Tabring } from '../../../index.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService, asUpkeep } from '../../../kit/transactions.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { RingPort } from './port.ts';
import { Routine, tolerate } from './routine.ts';

const HANDLER = 'tabring/files/keeping/1';
const GROUP = 'tabring/files/disks';

/** The port of a real or simulated ring. Background errors go to this environment. */
export function portOf(
  ring: Tabring,
  environment: Environment,
  pollMs: number,
  time = sharedTime(ring),
): RingPort {
  return {
    environment,
    time,
    get peer() {
      return ring.id;
    },
    get isAlwaysOn() {
      return ring.role === 'always-on';
    },
    get lineage() {
      return ring.lineage;
    },
    transaction: (work, options) => asUpkeep(ring).transaction(work, options),
    addition: (work, options) => asService(ring).transaction(work, options),
    get: (partition, sortKey, options) => ring.partition(partition).get(sortKey, options),
    range: (partition, range) =>
      ring.partition(partition).range({ ...range, priority: 'background' }),
    request: (peer, payload, timeoutMs) =>
      ring.request(peer, payload, { handler: HANDLER, timeoutMs }),
    handle: (handler, signal) => onAbort(signal, ring.handle(HANDLER, handler)),
    members: () => ring.group(GROUP).members(),
    attend: (onChange, signal) => attend(ring, { environment, pollMs, onChange, signal }),
    watchLineage: (onChange, signal) => onAbort(signal, ring.on('lineagechange', onChange)),
  };
}

interface Attendance {
  readonly environment: Environment;
  readonly pollMs: number;
  readonly onChange: (members: readonly PeerId[]) => void;
  readonly signal: AbortSignal;
}

/** A new member greets the others, so that they need not poll often. Only departures wait for the next poll. */
function attend(ring: Tabring, { environment, pollMs, onChange, signal }: Attendance): void {
  const group = ring.group(GROUP);
  let hasGreeted = false;
  /** Null forces a report: a reloaded tab starts anew under the same id. */
  let reported: string | null = null;
  const poll = new Routine(environment, signal, async () => {
    if (!hasGreeted) {
      await group.join();
      await group.publish(null);
      hasGreeted = true;
    }
    const members = await group.members();
    if (members.join() !== reported && !signal.aborted) onChange(members);
    reported = members.join();
    return pollMs;
  });
  const stopListening = group.on('message', () => {
    reported = null;
    poll.runWithin(0);
  });
  onAbort(signal, () => {
    stopListening();
    group.leave().catch(tolerate(environment));
  });
  poll.runWithin(0);
}
