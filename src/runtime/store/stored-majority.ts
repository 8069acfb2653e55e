import { parsePlace, PLACE_KEY, type PeerPlace } from '../../core/peer/place.ts';
import { parseBlock } from '../../core/replication/views/slot-records.ts';
import type { StoreImage } from './peer-store.ts';

type Content = Pick<StoreImage, 'records'>;

/** The place on a ring to which the store's peer can return; null if it has none. */
export function placeIn({ records }: Content): PeerPlace | null {
  return parsePlace(records.find(({ table, key }) => table === 'meta' && key === PLACE_KEY)?.value);
}

/** Whether the store has the data of most cells of every slot, so that its peer needs no other one. */
export function hasMajority(content: Content): boolean {
  const terms = placeIn(content)?.terms;
  if (!terms) return false;
  const served = content.records
    .flatMap(({ table, key, value }) => (table === 'cells' ? (parseBlock(key, value) ?? []) : []))
    .filter(({ view }) => !view.isClosed)
    .filter(
      ({ cells }) => 2 * cells.filter(({ state }) => state === 'holding').length > terms.degree,
    );
  return served.length === terms.slotCount;
}
