import { imported } from '../runtime/part.ts';
import { countHeld } from '../runtime/store/forget-network.ts';
import { storagePrefixOf } from '../runtime/store/layer-storage.ts';

export { newSecret } from '../runtime/secrets/generated-secret.ts';

interface Place {
  readonly network: string;
  readonly secret: string;
}

/** The `storagePrefix` of a ring with this name and secret, without joining. Rejects with `secret-damaged`. */
export async function storagePrefixFor(place: Place): Promise<string> {
  return storagePrefixOf(await closedNameOf(place));
}

/** Counts the files and batches of text of a network that only this browser has, without joining. */
export async function countHeldFor(place: Place): Promise<number> {
  return countHeld(await closedNameOf(place));
}

async function closedNameOf({ network, secret }: Place): Promise<string> {
  const { closedNetwork } = await imported(import('../runtime/closed-network.ts'));
  return (await closedNetwork(network, secret)).network;
}
