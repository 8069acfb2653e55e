import type { Peer } from '../../core/peer/peer.ts';
import { roleOf } from '../../core/ring/traits.ts';
import type { Session, SessionDriver } from '../../runtime/session-contract.ts';
import type { StorageState } from '../../runtime/store/storage-meter.ts';
import type { LinkSnapshot, RingSnapshot, StoreSnapshot } from './snapshot.ts';

export type SnapshotParts = Pick<RingSnapshot, 'network' | 'status' | 'members' | 'pipes'> & {
  readonly session: Session | null;
  /** The state of the browser's storage; called only if the peer's store is open. */
  readonly storage: () => StorageState;
  readonly isStoreFull: boolean;
  readonly hasWebLocks: boolean;
};

/** Takes a snapshot of the running peer. */
export function takeSnapshot(parts: SnapshotParts): RingSnapshot {
  const { session, storage, isStoreFull, hasWebLocks, ...known } = parts;
  const driver = session?.driver ?? null;
  const kind = session?.storage ?? 'memory';
  const vault = session?.vault?.snapshot;
  const obstacle = known.status === 'joining' ? session?.refusal : null;
  return peerSnapshot(driver?.peer ?? null, {
    ...known,
    ...(obstacle?.code === 'data-away' && { dataAway: { away: obstacle.away } }),
    hosted: session?.hosted ?? [],
    ...(session?.holder && { holder: session.holder }),
    ...(vault && { vault }),
    platform: { storage: kind, hasWebLocks },
    store: { ...storeSnapshot(kind, storage), isFull: isStoreFull },
    counters: driver
      ? { ...driver.traffic, 'link.malformed': driver.malformedCount, ...countersOf(driver) }
      : {},
  });
}

function storeSnapshot(
  kind: StoreSnapshot['kind'],
  storage: () => StorageState,
): Omit<StoreSnapshot, 'isFull'> {
  if (kind === 'indexeddb') return { kind, ...storage() };
  const isPersistent = kind === 'memory' ? false : null;
  return { kind, isPersistent, usageBytes: null, quotaBytes: null };
}

/** The parts of a snapshot that the peer itself does not know. */
export type SnapshotSurroundings = Pick<
  RingSnapshot,
  | 'network'
  | 'status'
  | 'platform'
  | 'store'
  | 'counters'
  | 'members'
  | 'pipes'
  | 'hosted'
  | 'holder'
  | 'vault'
>;

/** Takes a snapshot of a peer, whatever runs it. Null: there is no peer yet. */
export function peerSnapshot(peer: Peer | null, surroundings: SnapshotSurroundings): RingSnapshot {
  const state = peer?.ring.state ?? null;
  const isPlaced = state !== null && (state.isOnRing || state.standing === 'isolated');
  const keeper = peer?.keeper ?? null;
  const relayedLinks = peer?.relays.carried.links ?? 0;
  return {
    ...surroundings,
    ...(peer && { role: roleOf(peer.roster.own.traits), placement: peer.roster.placement }),
    self: isPlaced ? state.self : null,
    pred: isPlaced ? state.pred : null,
    isPredSuspected: state?.isPredSuspected ?? false,
    succ: isPlaced ? state.succ : null,
    successors: isPlaced ? state.successors : [],
    branches: isPlaced ? state.branches : [],
    suspected: peer?.detector.suspected ?? [],
    passive: peer?.ring.merger.passive.map(({ ref }) => ref) ?? [],
    merging: peer?.ring.merger.merging ?? null,
    fingers: peer?.fingers.fingers ?? [],
    links: peer ? linkSnapshots(peer) : [],
    ...(relayedLinks > 0 && { relayedLinks }),
    members: isPlaced ? surroundings.members : [],
    standby: keeper?.standby?.state ?? null,
    replicas: {
      degree: state?.terms?.degree ?? 0,
      ...(state?.terms && { slotCount: state.terms.slotCount }),
      activeCells: keeper?.cellsIn('active').length ?? 0,
      frozenCells: keeper?.cellsIn('frozen').length ?? 0,
      learningCells: keeper?.cellsIn('learning').length ?? 0,
      items: keeper?.items.size ?? 0,
      bytes: keeper?.items.bytes ?? 0,
    },
  };
}

function linkSnapshots(peer: Peer): LinkSnapshot[] {
  const links: LinkSnapshot[] = [];
  for (const [other, { kind, release }] of peer.links.openLinks) {
    const relay = peer.relays.linkTo(other)?.relay;
    links.push({
      peer: other,
      state: 'open',
      kind,
      ...(relay && { relay }),
      ...(release && { release }),
      roundTripMs: peer.detector.roundTripMs(other),
      isSuspected: peer.detector.isSuspected(other),
    });
  }
  for (const other of peer.links.dialingPeers) {
    if (peer.links.isOpen(other)) continue;
    const kind = 'simple-peer';
    links.push({ peer: other, state: 'opening', kind, roundTripMs: null, isSuspected: false });
  }
  return links;
}

function countersOf({ peer }: SessionDriver): Record<string, number> {
  return Object.fromEntries(peer.counters);
}
