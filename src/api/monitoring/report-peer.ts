import type { PeerId } from '../../core/kernel/machine.ts';
import type { Peer } from '../../core/peer/peer.ts';
import { isSameNetwork } from '../../core/ring/ring-message.ts';
import type { PeerReport, PlaceReport } from '../platform/test-hook.ts';
import type { RingParts } from '../ring-parts.ts';

/** The state of a tab's ring, for `tabring/testing`. `peerOf` finds the peers that the tab has adopted. */
export function reportPeer(
  { supervisor, tab }: RingParts,
  peerOf = (id: PeerId): Peer | null | undefined => supervisor.session?.peerOf?.(id),
): PeerReport {
  const { session, status, awaited } = supervisor;
  const ours = session?.driver?.peer.ring.state.terms;
  // After a continuation the tab keeps its part of the former network, which waits for the others.
  const hosted = (session?.hosted ?? []).filter(({ id }) => {
    const theirs = peerOf(id)?.ring.state.terms;
    return !ours || !theirs || isSameNetwork(ours, theirs);
  });
  const vault = session?.vault;
  const ofVault = vault?.run || vault?.snapshot?.status === 'starting' ? [vault.run?.peer] : [];
  return {
    network: tab.network,
    status,
    missing: awaited?.missing.map(({ id, label }) => label ?? id) ?? [],
    // A peer that holds the cells of its browser stays for good.
    isHandingOver: hosted.some(({ isHolder }) => !isHolder),
    places: [session?.driver?.peer, ...hosted.map(({ id }) => peerOf(id)), ...ofVault].map(
      reportPlace,
    ),
  };
}

function reportPlace(peer: Peer | null | undefined): PlaceReport | null {
  const state = peer?.ring.state;
  const keeper = peer?.keeper;
  if (!keeper || state?.standing !== 'member' || state.isPredSuspected) return null;
  return {
    id: state.self.peer,
    pred: state.pred.peer,
    succ: state.succ.peer,
    isAtRest: keeper.isSettled,
    activeCellCount: keeper.cellsIn('active').length,
    cellCount: keeper.placement.cellCount,
  };
}
