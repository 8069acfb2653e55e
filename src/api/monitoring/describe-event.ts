import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerEvent } from '../../core/peer/contract.ts';
import type { TraceEntry } from '../events.ts';

type Line = Required<Pick<TraceEntry, 'topic' | 'text' | 'data'>>;

/** Describes a peer's event for the log; null for events that are not logged. */
export function describeEvent(event: PeerEvent): Line | null {
  switch (event.type) {
    case 'ring.joined':
      return { data: event, topic: 'ring', text: 'joined the ring' };
    case 'ring.joinFailed':
      return { data: event, topic: 'ring', text: 'could not join the ring' };
    case 'ring.predChanged': {
      const verb = event.isGained ? 'takes over from' : 'gives part of its range to';
      const other = event.isGained ? event.from : event.pred;
      return { data: event, topic: 'ring', text: `${verb} ${short(other.peer)}` };
    }
    case 'ring.isolated':
      return { data: event, topic: 'ring', text: 'reaches no other peer' };
    case 'ring.mergeStarted':
      return {
        data: event,
        topic: 'ring',
        text: `met ${short(event.with.peer)} of another ring; the rings merge`,
      };
    case 'ring.merged': {
      const pointers = event.pointerCount === 1 ? '1 pointer' : `${event.pointerCount} pointers`;
      const seconds = (event.forMs / 1_000).toFixed(1);
      return {
        data: event,
        topic: 'ring',
        text: `is done merging: ${pointers} moved within ${seconds} s`,
      };
    }
    case 'ring.handedOver':
      return { data: event, topic: 'ring', text: 'handed over its position' };
    case 'link.up':
      return { data: event, topic: 'link', text: `link to ${short(event.peer)} is open` };
    case 'link.down': {
      const how = event.isCertain ? 'said goodbye' : 'disconnected without a goodbye';
      return { data: event, topic: 'link', text: `${short(event.peer)} ${how}` };
    }
    case 'link.failed':
      return { data: event, topic: 'link', text: `could not link to ${short(event.peer)}` };
    case 'detector.suspect':
      return {
        data: event,
        topic: 'detector',
        text: event.isCertain ? `${short(event.peer)} has closed` : `suspects ${short(event.peer)}`,
      };
    case 'detector.alive':
      return {
        data: event,
        topic: 'detector',
        text: `${short(event.peer)} is no longer suspected`,
      };
    case 'replica.waiting':
      return {
        data: event,
        topic: 'store',
        text:
          event.cellCount > 0
            ? `${event.cellCount} cells wait: too many owners of the other replicas are away`
            : 'all cells are served again',
      };
    case 'lineage.heir':
      return {
        data: event,
        topic: 'ring',
        text: 'found another network of this name, and merges into it',
      };
    case 'lineage.over':
      return {
        data: event,
        topic: 'store',
        text: 'all data is in the other network; restarts as a peer of that network',
      };
    case 'lineage.conflict':
      return {
        data: event,
        topic: 'store',
        text: `both networks have a value for key ${JSON.stringify(event.key)}`,
      };
    case 'lineage.mergeConflict':
      return {
        data: event,
        topic: 'store',
        text: `the merging network ${event.lineageId} has another value for key ${JSON.stringify(event.key)}`,
      };
    case 'lineage.merged':
      return {
        data: event,
        topic: 'store',
        text: `the network ${event.lineageId} has been merged into this one`,
      };
    case 'version.outdated':
      return {
        data: event,
        topic: 'lifecycle',
        text: `most tabs run version ${event.version} of the page`,
      };
    case 'replica.drained':
      return { data: event, topic: 'store', text: 'handed over its replicas' };
    default:
      return null;
  }
}

function short(peer: PeerId): string {
  return peer.slice(0, 6);
}
