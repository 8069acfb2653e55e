import { TabringError } from '../../core/kernel/errors.ts';
import { parsePlace, PLACE_KEY } from '../../core/peer/place.ts';
import { IN_LOG_KEY, isStandbyRecord } from '../../core/replication/standby/standby-key.ts';
import type { Lineage } from '../../core/replication/views/view.ts';
import type { Session } from '../session-contract.ts';
import type { StoreImage, StoreRecord } from './peer-store.ts';

/** The lineage of a store whose standby copy is its browser's cache of a vault's log; null for any other store. */
export function lineageInLog({ records }: Pick<StoreImage, 'records'>): Lineage | null {
  const terms = parsePlace(records.find(isMeta(PLACE_KEY))?.value)?.terms;
  if (!terms || !records.some(isMeta(IN_LOG_KEY))) return null;
  return { foundedAtMs: terms.foundedAtMs, id: terms.founder };
}

/** A file leaves the browser without the cache, so it gets the cache's items as an ordinary standby copy. */
export async function withLogCopy(image: StoreImage, session: Session | null): Promise<StoreImage> {
  const lineage = lineageInLog(image);
  if (!lineage) return image;
  const copy = await session?.vaultCopy();
  if (!copy) {
    const text = "the data is in this browser's copy of the vault, which this page cannot open";
    throw new TabringError('store-failed', `${text}: join with the option signaling`);
  }
  const added = (await copy.recordsOf(lineage)) as readonly StoreRecord[] | null;
  const kept = image.records.filter(
    record => !isMeta(IN_LOG_KEY)(record) && !(added && isStandbyRecord(record)),
  );
  return { ...image, records: [...kept, ...(added ?? [])] };
}

function isMeta(wanted: string): (record: StoreRecord) => boolean {
  return ({ table, key }) => table === 'meta' && key === wanted;
}
