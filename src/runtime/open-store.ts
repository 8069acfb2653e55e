import { readInSteps, type StoredRecords } from '../core/peer/records.ts';
import { Slices } from './slices.ts';
import {
  isOnDemand,
  isRemote,
  supersededError,
  type LazyImage,
  type PeerStore,
} from './store/peer-store.ts';

/** A peer reads so many records within one of its steps. */
const FEW_COUNT = 1_024;

export type OpenedImage = LazyImage & { readonly parsed?: StoredRecords };

/** Opens a store for a run of its peer. Many records are indexed here, without blocking the page. */
export async function openStore(store: PeerStore, { isLazy = true } = {}): Promise<OpenedImage> {
  const image: LazyImage = await (isLazy && isOnDemand(store)
    ? store.open(FEW_COUNT)
    : store.open());
  if (image.records.length <= FEW_COUNT && !image.unread) return image;
  const steps = readInSteps(image);
  const slices = new Slices();
  let step = steps.next();
  for (; !step.done; step = steps.next()) if (slices.isOver) await slices.next();
  await slices.next();
  // The page may have been suspended between two slices.
  if (!isRemote(store) && !(await store.isCurrent())) throw supersededError();
  return { ...image, parsed: step.value };
}
