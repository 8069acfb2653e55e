import type { PeerReport } from '../platform/test-hook.ts';
import type { RingParts } from '../ring-parts.ts';

/** The state of a tab's peer, for `tabring/testing`. */
export function reportPeer({ supervisor, tab }: RingParts): PeerReport {
  const { session, status, awaited } = supervisor;
  const { ring, keeper } = session?.driver?.peer ?? {};
  const state = ring?.state;
  return {
    network: tab.network,
    status,
    place:
      state?.standing === 'member' && !state.isPredSuspected
        ? { id: state.self.peer, pred: state.pred.peer, succ: state.succ.peer }
        : null,
    missing: awaited?.missing.map(({ id, label }) => label ?? id) ?? [],
    hostedCount: session?.hosted.length ?? 0,
    isAtRest: keeper?.isSettled ?? false,
    activeCellCount: keeper?.cellsIn('active').length ?? 0,
    cellCount: keeper?.placement.cellCount ?? 0,
  };
}
