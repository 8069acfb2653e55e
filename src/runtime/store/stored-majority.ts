import { pushTo, type PeerId } from '../../core/kernel/machine.ts';
import { placeIn, type PeerPlace } from '../../core/peer/place.ts';
import { isRecovery } from '../../core/replication/lineage/recovery.ts';
import { parseBlock, type SlotRecord } from '../../core/replication/views/slot-records.ts';
import { isSameNetwork } from '../../core/ring/ring-message.ts';
import type { StoreImage } from './peer-store.ts';

type Content = Pick<StoreImage, 'records'>;

/**
 * Whether the store has the data of most cells of every slot, so that its peer needs no other one. Half is enough for a
 * host, whose next run continues with its stored confirmations.
 */
export function hasMajority(content: Content, { isHost = false } = {}): boolean {
  return haveMajority([content], { isHost });
}

/**
 * The same for the stores of one browser together. The first placed store names the network, and stores of another one
 * do not count.
 *
 * This only predicts whether calls will succeed. It permits nothing: each commit still needs the votes of a majority.
 */
export function haveMajority(contents: readonly Content[], { isHost = false } = {}): boolean {
  const terms = contents.map(content => placeIn(content)).find(place => place !== null)?.terms;
  if (!terms) return false;

  const recordsBySlot = new Map<number, SlotRecord[]>();
  for (const content of contents) {
    const place = placeIn(content);
    if (!place || !isSameNetwork(place.terms, terms)) continue;
    for (const record of slotRecordsOf(content)) pushTo(recordsBySlot, record.slot, record);
  }

  const neededCount = isHost ? Math.ceil(terms.degree / 2) : Math.floor(terms.degree / 2) + 1;
  const served = [...recordsBySlot.values()].filter(records => countHeld(records) >= neededCount);
  return served.length === terms.slotCount;
}

function slotRecordsOf({ records }: Content): SlotRecord[] {
  return records.flatMap(({ table, key, value }) =>
    table === 'cells' ? (parseBlock(key, value) ?? []) : [],
  );
}

/** How many cells of one slot these records hold in the latest view that any of them knows. */
function countHeld(records: readonly SlotRecord[]): number {
  const latest = records.map(({ view }) => view).reduce((a, b) => (b.epoch > a.epoch ? b : a));
  if (latest.isClosed) return 0;

  // The store of a closed tab may still list a cell that has got another owner since.
  const held = records.flatMap(({ view, cells }) =>
    cells.filter(
      ({ replica, state }) => state === 'holding' && view.since[replica] === latest.since[replica],
    ),
  );
  return new Set(held.map(({ replica }) => replica)).size;
}

/** Whether a restore has founded the lineage of this place, with this peer. */
export function isRestoredBy(peer: PeerId, place: PeerPlace | null | undefined): boolean {
  if (place?.terms.founder !== peer) return false;
  return !place.terms.replaces && isRecovery({ foundedAtMs: place.terms.foundedAtMs });
}
