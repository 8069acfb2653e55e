import { encode } from '../../kernel/codec.ts';
import { partitionKey } from '../content/sort-key.ts';
import type { Lineage } from '../views/view.ts';

/**
 * The partition `tabring/reunions` tells applications that the changes of two related networks have been mixed key by
 * key, so that data which is derived from other keys may need repair. Its contents describe one network, and are never
 * put back into another.
 */
const PARTITION = partitionKey('tabring/reunions');

/** The item that names the latest network that was reunited with this one. */
export function reunionItem({ foundedAtMs, id }: Lineage): { key: string; value: Uint8Array } {
  return { key: `${PARTITION}latest`, value: encode(`${foundedAtMs}/${id}`) };
}

export function isReunionKey(key: string): boolean {
  return key.startsWith(PARTITION);
}
