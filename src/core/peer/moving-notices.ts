import type { PeerId } from '../kernel/machine.ts';
import type { Reply } from '../routing/router.ts';
import { MOVING_COUNT_MAX, type RoutingMoving } from '../routing/routing-message.ts';
import type { BulkReport } from './bulk-queue.ts';
import { isStrange } from './protocol.ts';

/**
 * The notices for the peers that wait for the messages of a link's report, one for each peer. Only this peer is told
 * of arrivals: for the others, the next link of the way reports, or the answer comes.
 */
export function movingNotices(report: BulkReport, self: PeerId): Reply<RoutingMoving>[] {
  const notices = new Map<string, Reply<RoutingMoving>>();
  for (const hasArrived of [false, true]) {
    for (const message of hasArrived ? report.arrived : report.moving) {
      if (message.type !== 'route.forward' && message.type !== 'route.answer') continue;
      const { trail, request, payload } = message;
      if (hasArrived && trail[0] !== self) continue;
      const only = message.type === 'route.forward' ? message.only : null;
      const isPrepare = payload.type === 'transaction.prepare' && !isStrange(payload);
      if (request === null && !isPrepare) continue;
      const name = `${hasArrived} ${trail[0]}`;
      const notice: Reply<RoutingMoving> = notices.get(name) ?? {
        trail,
        request: null,
        payload: { type: 'routing.moving', requests: [], prepares: [], hasArrived },
      };
      notices.set(name, notice);
      const { requests, prepares } = notice.payload;
      if (requests.length + prepares.length >= MOVING_COUNT_MAX) continue;
      if (request !== null) requests.push(request);
      else if (isPrepare && only !== null) prepares.push({ counter: payload.id.counter, to: only });
    }
  }
  return [...notices.values()];
}
