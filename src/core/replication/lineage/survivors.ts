import { decode, encode } from '../../kernel/codec.ts';
import { partitionKey, SORT_KEY_BYTES_MAX, toElement } from '../content/sort-key.ts';
import type { Item } from '../replica-message.ts';
import type { Lineage } from '../views/view.ts';
import { nameOf } from './lineage-tag.ts';
import { RECOVERIES } from './recoveries-key.ts';

/*
 * A ring cannot list its partitions, and keeps long names only as digests. So a partition is out of reach once the slot
 * with the last reference to it is lost. To prevent that, it can state its own name: `{ partition: name }` under the
 * sort key "~". A recovery that loses slots lists these names as the sort keys of `tabring/recoveries/LINEAGE/N`.
 */

const SELF = '~';

/** Keeps a list within the limits of a partition. */
const LIST_NAMES_MAX = 5_000;

type Written = { readonly key: string; readonly value: Uint8Array };

/** The items that list the partitions which state their names, and the number of lists. */
export function survivorItems(
  lineage: Lineage,
  items: Iterable<Item>,
): { readonly listCount: number; readonly listed: readonly Written[] } {
  const names = [...items].flatMap(item => statedName(item) ?? []);
  const listed = names.map((name, at) => {
    const list = `${RECOVERIES}/${nameOf(lineage)}/${Math.floor(at / LIST_NAMES_MAX)}`;
    return { key: partitionKey(list) + toElement(name), value: encode(true) };
  });
  return { listCount: Math.ceil(names.length / LIST_NAMES_MAX), listed };
}

function statedName({ key, value }: Item): string | null {
  if (!key.endsWith(SELF) || !(value instanceof Uint8Array)) return null;
  const name = (decode(value)?.value as { partition?: unknown } | null | undefined)?.partition;
  // A character takes up to three bytes of a sort key.
  if (typeof name !== 'string' || 3 * name.length > SORT_KEY_BYTES_MAX) return null;
  return partitionKey(name) + SELF === key ? name : null;
}
