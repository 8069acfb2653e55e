import * as v from 'valibot';
import { id, parserOf } from '../kernel/schema.ts';
import { ringTerms } from '../ring/ring-message.ts';

/** The key of the record in the store's table `meta`. */
export const PLACE_KEY = 'place';

const place = v.object({ position: id, terms: ringTerms });

/** A peer's position and the terms of its ring: kept with its store, so that it can return there. */
export type PeerPlace = v.InferOutput<typeof place>;

/** Parses a stored place; null for anything that no release of tabring wrote. */
export const parsePlace = parserOf(place);
