import * as v from 'valibot';
import type { Change } from '../../kernel/machine.ts';
import { lineageMet, type LineageMet } from './lineage-message.ts';

/*
 * A merge empties a peer's store, but the peer keeps its id. If it joined a stale peer of the ended network, it would be an
 * owner that has forgotten its votes: the closed slots would open again, and the writes in them would never be merged. So
 * the store keeps the notices of its ended networks, and the peer sends them to every contact before it asks for a place.
 */

/** The key of the record in the store's table `meta`. */
export const END_NOTICES_KEY = 'ended';

const NOTICE_COUNT_MAX = 16;

export function parseEndNotices(value: unknown): LineageMet[] {
  const parsed = v.safeParse(v.array(lineageMet), value, { abortEarly: true });
  return parsed.success ? parsed.output : [];
}

/** The write that adds a notice to these. */
export function withEndNotice(notices: readonly LineageMet[], notice: LineageMet): Change {
  const value = [...notices, notice].slice(-NOTICE_COUNT_MAX);
  return { table: 'meta', key: END_NOTICES_KEY, value };
}
