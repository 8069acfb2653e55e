import { attachmentsOf } from '../../../../src/services/collections/model/attachment.ts';
import type { StoredRow } from '../../../../src/services/collections/model/index-entry.ts';
import {
  holdingKey,
  holdingsOf,
  USED,
  type Holding,
  type Usage,
} from '../../../../src/services/collections/ring/attachments/ledger.ts';
import {
  entriesOf,
  type PartitionStore,
} from '../../../../src/services/collections/support/store.ts';

interface Readable {
  readonly name: string;
  readonly key: string;
  where(conditions: object): { all(): Promise<readonly unknown[]> };
}

const DIGITS = '0123456789abcdef'.split('');

async function allOf(store: PartitionStore, nameOf: (digit: string) => string) {
  return (await Promise.all(DIGITS.map(one => entriesOf(store.partition(nameOf(one)), {})))).flat();
}

/** The bytes that each person is charged for. */
export async function usedBytes(store: PartitionStore): Promise<Record<string, number>> {
  const entries = await entriesOf(store.partition(USED), {});
  const used = entries.map(([payer, usage]) => [payer, (usage as Usage).bytes] as const);
  return Object.fromEntries(used.filter(([, bytes]) => bytes > 0));
}

/** Where pins, holdings and counters differ from the rows. The collections must be all that have attachments. */
export async function pinFaults(
  store: PartitionStore,
  collections: readonly Readable[],
  fields: readonly string[],
): Promise<string[]> {
  const wanted = new Set<string>();
  for (const one of collections) {
    for (const row of (await one.where({}).all()) as StoredRow[]) {
      const holder = { collection: one.name, row: row[one.key] as string };
      for (const { id } of attachmentsOf(row, fields)) wanted.add(holdingKey(id, holder));
    }
  }
  const holdings = await allOf(store, holdingsOf);
  const pins = (await allOf(store, digit => `tabring/files/${digit}`)).flatMap(([key]) =>
    key.startsWith('p/') && key.includes('/tabring/row/') ? key.slice(2) : [],
  );
  const sums: Record<string, number> = {};
  for (const [, value] of holdings) {
    const { payer, size } = value as Holding;
    if (payer !== null) sums[payer] = (sums[payer] ?? 0) + size;
  }
  const used = await usedBytes(store);
  const differences = (what: string, found: readonly string[]): string[] => [
    ...found.filter(key => !wanted.has(key)).map(key => `a ${what} without a row: ${key}`),
    ...[...wanted]
      .filter(key => !found.includes(key))
      .map(key => `a row without a ${what}: ${key}`),
  ];
  return [
    ...differences('pin', pins),
    ...differences(
      'holding',
      holdings.map(([key]) => key),
    ),
    ...Object.keys({ ...sums, ...used })
      .filter(payer => (sums[payer] ?? 0) !== (used[payer] ?? 0))
      .map(payer => `${payer} is charged ${used[payer]} bytes for ${sums[payer]}`),
  ];
}
