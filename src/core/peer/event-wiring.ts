import type { BulkReport } from './bulk-queue.ts';
import type { PeerEvent } from './contract.ts';
import type { PeerModules } from './modules.ts';
import { movingNotices } from './moving-notices.ts';
import type { PeerPlace } from './place.ts';
import { isBulk } from './protocol.ts';

/** Passes an event of one module to the modules that depend on it. */
export function onEvent(modules: PeerModules, event: PeerEvent): void {
  const { ring, roster, detector, router, fingers, messaging, lineages, keeper, lostLinks, out } =
    modules;
  switch (event.type) {
    case 'link.up':
      roster.onLinkChanged(event.peer);
      modules.versions.onLinksChanged(out);
      detector.watch(event.peer, out);
      lostLinks.onAlive(event.peer);
      modules.linkKeeper.onUsed(event.peer, out.now);
      ring.onLinkUp(event.peer, event.incarnation, event.isFirstContact, out);
      lineages.onLinkUp(event.peer, out);
      keeper?.onLinkUp(event.peer, event.incarnation, out);
      modules.transactions?.onLinkUp(event.peer, event.incarnation);
      messaging.groupKeeper.onLinkUp(event.peer, out);
      if (event.isReplacement) {
        router.onLost(event.peer, out);
        messaging.onLost(event.peer, out);
      }
      router.onLinkUp(event.peer, out);
      return fingers.onLinkUp(event.peer, event.incarnation, out);
    case 'link.down':
      roster.onLinkChanged(event.peer);
      modules.versions.onLinksChanged(out);
      modules.relays.onLegLost(event.peer);
      lineages.onLinkDown(event.peer);
      keeper?.onPeerLost(event.peer, event.isCertain, out);
      keeper?.absences.onLost(event.peer, out);
      return lostLinks.onDown(event.peer, event.incarnation, event.isCertain);
    case 'link.failed':
      fingers.onLinkFailed(event.peer, out);
      return ring.onLinkFailed(event.peer, out);
    case 'link.slow':
      return modules.relays.onSlow(event);
    case 'relay.bulk':
      return onBulk(modules, event.report);
    case 'roster.changed':
      lineages.onRosterChanged(out);
      keeper?.standby?.wake(out);
      return keeper?.onRosterChanged(event.dropped, out);
    case 'roster.heard':
      return keeper?.onPeerHeard(event.peer, out);
    case 'detector.suspect':
      if (!event.isCertain) modules.relays.onSuspect(event.peer);
      keeper?.onPeerLost(event.peer, event.isCertain, out);
      keeper?.absences.onLost(event.peer, out);
      return lostLinks.onSuspect(event.peer, event.isCertain);
    case 'detector.alive':
      keeper?.onPeerHeard(event.peer, out);
      lostLinks.onAlive(event.peer);
      messaging.onAlive(out);
      return ring.onAlive(event.peer, out);
    case 'ring.joined':
      return onJoined(modules);
    case 'ring.refused':
      return lineages.onRefused(event.contact, event.terms, out);
    case 'ring.otherLineage':
      return lineages.onHello(event.with.peer, event.terms, out);
    case 'ring.predChanged':
      ring.onChanged(out);
      fingers.onRangeChanged(out);
      if (!event.isGained) modules.directory.onRangeLost(event.pred, event.from, out);
      messaging.onRangeChanged(event, out);
      keeper?.absences.onChanged(out);
      return keeper?.onRangeChanged(event, out);
    case 'ring.succChanged':
      ring.onChanged(out);
      keeper?.absences.onSuccessorChanged();
      return fingers.wake(out);
    case 'ring.mergeStarted':
      return keeper?.parts.backoff.resumeRing(out);
    case 'ring.merged':
      keeper?.parts.backoff.resumeRing(out);
      modules.directory.publish(out);
      return messaging.onMerged(out);
    case 'replica.changed':
      return modules.transactions?.onReplicasChanged();
    case 'replica.absenceChanged':
      return keeper?.standby?.wake(out);
    case 'replica.slotsChanged':
      keeper?.standby?.wake(out);
      keeper?.absences.onChanged(out);
      modules.transactions?.onSlotsChanged();
      return keeper?.onSlotsChanged(event.slots, out);
    case 'transaction.traced':
      return modules.calls.onTraced(event.trace);
    case 'ring.handedOver':
      if (keeper) return keeper.handOverAll(out);
      // The data that a former run has left in the store was not loaded yet: it stays there.
      return out.emit({ type: 'replica.drained', isComplete: !modules.holdings.isAny });
    default:
      return; // For the driver only.
  }
}

/** Tells the peers that wait for large messages that these are moving. */
export function onBulk({ ring, router, keeper, out }: PeerModules, report: BulkReport): void {
  if ([...report.moving, ...report.arrived].some(isBulk)) keeper?.onCopyMoving(out.now);
  for (const notice of movingNotices(report, ring.state.self.peer)) router.answer(notice, out);
}

function onJoined(modules: PeerModules): void {
  const { out } = modules;
  const { state } = modules.ring;
  modules.roster.onJoined(out);
  if (!modules.isPlaced && state.terms) {
    modules.isPlaced = true;
    const place: PeerPlace = { position: state.self.position, terms: state.terms };
    out.persist([{ table: 'meta', key: 'place', value: place }], 'strict');
    if (modules.hasReplicas) modules.holdings.start(modules.formerPlace === null);
  }
  modules.fingers.wake(out);
  modules.directory.publish(out);
  modules.messaging.onJoined(out);
  modules.router.onJoined(out);
  modules.lineages.onJoined(out);
  modules.keeper?.absences.onChanged(out);
}
