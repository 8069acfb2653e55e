import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import type { Peer } from '../../core/peer/peer.ts';
import type { Card } from '../../core/ring/traits.ts';

/* Questions about the state of a peer: the tab's own, or the vault's. None of these functions changes anything. */

/** The peer's active cells, as a share of a majority of every slot. From 1 on, it can serve all keys alone. */
export function filledShare({ keeper }: Peer): number {
  if (!keeper) return 0;
  const { majority, slotCount } = keeper.placement;
  return keeper.cellsIn('active').length / (majority * slotCount);
}

/** Whether the tab's own peer is in the lineage of the vault's peer. Until that has joined, its store names the lineage. */
export function sharesLineage(vault: Peer, own: Peer | undefined): boolean {
  const ofVault = vault.ring.state.terms ?? vault.ring.state.former;
  const ofOwn = own?.ring.state.terms;
  if (!ofVault || !ofOwn) return false;
  return ofVault.founder === ofOwn.founder && ofVault.foundedAtMs === ofOwn.foundedAtMs;
}

/** The peers known to this one that take replicas, itself included, except those of vaults. */
export function replicaTakersOf({ roster }: Peer): Card[] {
  const cards = [roster.own, ...roster.linked, ...roster.candidates];
  return cards.filter(
    ({ ref, traits }) => !isVaultPeer(ref.peer) && traits.role !== 'guest' && !traits.isLeaving,
  );
}

/** Whether the peer knows an always-on peer other than that of a vault. */
export function knowsAlwaysOn(peer: Peer | undefined): boolean {
  if (!peer) return false;
  return replicaTakersOf(peer).some(({ traits }) => traits.role === 'always-on');
}

/** Whether the peer knows a view in which a vault has a cell. */
export function namesVault({ keeper }: Peer): boolean {
  const slots = [...(keeper?.parts.slots.all() ?? [])];
  return slots.some(({ view }) => view.owners.some(isVaultPeer));
}
