import * as v from 'valibot';
import { id, parserOf } from '../kernel/schema.ts';
import { lineageOf } from '../replication/lineage/lineage-tag.ts';
import { isSameLineage, type Lineage } from '../replication/views/view.ts';
import { ringTerms } from '../ring/ring-message.ts';

/** The key of the record in the store's table `meta`. */
export const PLACE_KEY = 'place';

const place = v.object({ position: id, terms: ringTerms });

/** A peer's position and the terms of its ring: kept with its store, so that it can return there. */
export type PeerPlace = v.InferOutput<typeof place>;

/** Parses a stored place; null for anything that no release of tabring wrote. */
export const parsePlace = parserOf(place);

type Row = { readonly table: string; readonly key: string; readonly value: unknown };

/** The place on a ring to which the peer of a store can return; null if it has none. */
export function placeIn({ records }: { readonly records: readonly Row[] }): PeerPlace | null {
  return parsePlace(records.find(({ table, key }) => table === 'meta' && key === PLACE_KEY)?.value);
}

/**
 * Orders the places of a browser's former networks for a peer that has none and finds nobody. First comes the network into
 * which it has just merged, because any other would send it there again. Then comes the latest, which has the newest data.
 */
export function byPreference(destination?: Lineage): (a: PeerPlace, b: PeerPlace) => number {
  const isWanted = ({ terms }: PeerPlace): number =>
    Number(destination !== undefined && isSameLineage(lineageOf(terms), destination));
  return (a, b) => isWanted(b) - isWanted(a) || b.terms.foundedAtMs - a.terms.foundedAtMs;
}
