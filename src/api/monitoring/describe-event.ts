import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerEvent } from '../../core/peer/contract.ts';
import type { TraceData, TraceEntry } from '../events.ts';

type Line = Required<Pick<TraceEntry, 'topic' | 'text' | 'data'>>;

/** Describes a peer's event for the log; null for events that are not logged. */
export function describeEvent(event: PeerEvent): Line | null {
  switch (event.type) {
    case 'ring.joined':
      return line(event, 'ring', 'joined the ring');
    case 'ring.joinFailed':
      return line(event, 'ring', 'could not join the ring');
    case 'ring.predChanged': {
      const verb = event.isGained ? 'takes over from' : 'gives part of its range to';
      const other = event.isGained ? event.from : event.pred;
      return line(event, 'ring', `${verb} ${short(other.peer)}`);
    }
    case 'ring.isolated':
      return line(event, 'ring', 'reaches no other peer');
    case 'ring.mergeStarted':
      return line(event, 'ring', `met ${short(event.with.peer)} of another ring; the rings merge`);
    case 'ring.merged': {
      const pointers = event.pointerCount === 1 ? '1 pointer' : `${event.pointerCount} pointers`;
      const seconds = (event.forMs / 1_000).toFixed(1);
      return line(event, 'ring', `is done merging: ${pointers} moved within ${seconds} s`);
    }
    case 'ring.handedOver':
      return line(event, 'ring', 'handed over its position');
    case 'link.up':
      return line(event, 'link', `link to ${short(event.peer)} is open`);
    case 'link.down': {
      const how = event.isCertain ? 'said goodbye' : 'disconnected without a goodbye';
      return line(event, 'link', `${short(event.peer)} ${how}`);
    }
    case 'link.failed':
      return line(event, 'link', `could not link to ${short(event.peer)}`);
    case 'detector.suspect': {
      const peer = short(event.peer);
      return line(event, 'detector', event.isCertain ? `${peer} has closed` : `suspects ${peer}`);
    }
    case 'detector.alive':
      return line(event, 'detector', `${short(event.peer)} is no longer suspected`);
    case 'replica.waiting': {
      const waiting = `${event.cellCount} cells wait: too many owners of the other replicas are away`;
      return line(event, 'store', event.cellCount > 0 ? waiting : 'all cells are served again');
    }
    case 'roster.placement':
      return line(event, 'store', `placement is ${event.placement} now`);
    case 'lineage.heir':
      return line(event, 'ring', 'found another network of this name, and merges into it');
    case 'lineage.over':
      return line(
        event,
        'store',
        event.retired
          ? 'a restored network has replaced this one; restarts as a peer of that network'
          : `${event.isSetAside ? 'keeps its store aside' : 'all data is in the other network'}; restarts as a peer of that network`,
      );
    case 'lineage.conflict':
      return line(
        event,
        'store',
        `both networks have a value for key ${JSON.stringify(event.key)}`,
      );
    case 'lineage.mergeConflict':
      return line(
        event,
        'store',
        `the merging network ${event.lineageId} has another value for key ${JSON.stringify(event.key)}`,
      );
    case 'lineage.merged':
      return line(event, 'store', `the network ${event.lineageId} has been merged into this one`);
    case 'version.outdated':
      return line(event, 'lifecycle', `most tabs run version ${event.version} of the page`);
    case 'replica.drained':
      return line(
        event,
        'store',
        event.isComplete ? 'handed over its replicas' : 'could not hand over all its replicas',
      );
    default:
      return null;
  }
}

function line(data: TraceData, topic: Line['topic'], text: string): Line {
  return { data, topic, text };
}

function short(peer: PeerId): string {
  return peer.slice(0, 6);
}
