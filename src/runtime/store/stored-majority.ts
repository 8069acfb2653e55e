import type { PeerId } from '../../core/kernel/machine.ts';
import { placeIn, type PeerPlace } from '../../core/peer/place.ts';
import { isRecovery } from '../../core/replication/lineage/recovery.ts';
import { parseBlock } from '../../core/replication/views/slot-records.ts';
import type { StoreImage } from './peer-store.ts';

type Content = Pick<StoreImage, 'records'>;

/**
 * Whether the store has the data of most cells of every slot, so that its peer needs no other one. Half is enough for a
 * host, whose next run continues with its stored confirmations.
 */
export function hasMajority(content: Content, { isHost = false } = {}): boolean {
  const terms = placeIn(content)?.terms;
  if (!terms) return false;
  const neededCount = isHost ? Math.ceil(terms.degree / 2) : Math.floor(terms.degree / 2) + 1;
  const served = content.records
    .flatMap(({ table, key, value }) => (table === 'cells' ? (parseBlock(key, value) ?? []) : []))
    .filter(({ view }) => !view.isClosed)
    .filter(({ cells }) => cells.filter(({ state }) => state === 'holding').length >= neededCount);
  return served.length === terms.slotCount;
}

/** Whether a restore has founded the lineage of this place, with this peer. */
export function isRestoredBy(peer: PeerId, place: PeerPlace | null | undefined): boolean {
  if (place?.terms.founder !== peer) return false;
  return !place.terms.replaces && isRecovery({ foundedAtMs: place.terms.foundedAtMs });
}
