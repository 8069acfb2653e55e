import { imported } from '../runtime/part.ts';
import { storagePrefixOf } from '../runtime/store/layer-storage.ts';

export { newSecret } from '../runtime/secrets/generated-secret.ts';

/** The `storagePrefix` of a ring with this name and secret, without joining. Rejects with `secret-damaged`. */
export async function storagePrefixFor(place: {
  readonly network: string;
  readonly secret: string;
}): Promise<string> {
  const { closedNetwork } = await imported(import('../runtime/closed-network.ts'));
  const closed = await closedNetwork(place.network, place.secret);
  return storagePrefixOf(closed.network);
}
