import type { PeerId } from '../../core/kernel/machine.ts';
import type { StoreImage } from './peer-store.ts';
import { isSetAside } from './set-aside.ts';
import { listStores, lookInto } from './store-claims.ts';

/**
 * Reads the places and cells of this browser's stores of a network, other than the store of `own`. Stores of a network
 * that the browser has left are skipped. Rejects with `TabringError` `store-failed` if the stores cannot be listed.
 */
export async function readOtherStores(
  network: string,
  own: PeerId,
): Promise<Pick<StoreImage, 'records'>[]> {
  const contents: Pick<StoreImage, 'records'>[] = [];
  for (const peer of await listStores(network)) {
    if (peer === own || isSetAside(network, peer)) continue;

    // A store that cannot be read serves no replicas, and its adoption reports the cause.
    const image = await lookInto(network, peer).catch(() => null);
    if (image) contents.push({ records: image.records.filter(({ table }) => table !== 'items') });
  }
  return contents;
}
