import * as v from 'valibot';
import { peerId } from '../../core/kernel/schema.ts';
import { CANDIDATE_KINDS, type HolderCandidate } from './seats.ts';

const shownSeat = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    peer: peerId,
    kind: v.picklist(CANDIDATE_KINDS),
    lineage: v.nullable(v.string()),
    isElected: v.boolean(),
    isHidden: v.exactOptional(v.boolean()),
  }),
);

/** The name of the Web Lock by which a page shows a seat. The seat is one segment, so networks cannot be confused. */
export function nameOfSeat(network: string, seat: HolderCandidate): string {
  return prefixOf(network) + JSON.stringify(seat).replaceAll('/', '\\u002f');
}

/** Null for any other lock. */
export function parseSeatName(network: string, name: string): HolderCandidate | null {
  const prefix = prefixOf(network);
  const text = name.slice(prefix.length);
  if (!name.startsWith(prefix) || text.includes('/')) return null;
  const parsed = v.safeParse(shownSeat, text, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}

function prefixOf(network: string): string {
  return `tabring/seat/${network}/`;
}
