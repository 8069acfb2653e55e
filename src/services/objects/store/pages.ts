import type { CallOptions, RangeOptions, Tabring, Value } from '../../../index.ts';

/** All rows of a range, page by page. */
export async function readAll(
  ring: Tabring,
  partition: string,
  range: RangeOptions & CallOptions,
): Promise<(readonly [string, Value])[]> {
  const entries: (readonly [string, Value])[] = [];
  for (let after: string | null | undefined; after !== null;) {
    const page = await ring
      .partition(partition)
      .range({ ...range, limit: 1_000, ...(after && { after }) });
    entries.push(...page.entries);
    after = page.next;
  }
  return entries;
}
