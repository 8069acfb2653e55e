import * as v from 'valibot';
import { assert } from '../core/kernel/machine.ts';
import { nameOf } from '../core/replication/lineage/lineage-tag.ts';
import { lineage, type Lineage } from '../core/replication/views/view.ts';

/** The lineage with this id; null for any other text. */
export function parseLineage(id: string): Lineage | null {
  const slash = id.indexOf('/');
  const parsed = { foundedAtMs: Number(id.slice(0, slash)), id: id.slice(slash + 1) };
  return v.is(lineage, parsed) && nameOf(parsed) === id ? parsed : null;
}

/** The lineage with an id from the header of a snapshot. */
export function verifiedLineage(id: string): Lineage {
  const parsed = parseLineage(id);
  assert(parsed, 'a verified snapshot names its lineages');
  return parsed;
}
