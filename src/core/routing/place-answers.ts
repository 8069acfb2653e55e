import type { RingState } from '../ring/ring-state.ts';
import type { RingRouted } from '../ring/ring-message.ts';
import type { RoutingLookup, RoutingLookupOk } from './routing-message.ts';

/** Requests about a place on the ring that its peer answers by itself, without changing anything. */
export type PlaceQuestion =
  | Extract<RingRouted, { readonly type: 'ring.areYou' | 'ring.sample' }>
  | RoutingLookup;

export type PlaceAnswer =
  | Extract<RingRouted, { readonly type: 'ring.iAm' | 'ring.sampleOk' }>
  | RoutingLookupOk;

export function isPlaceQuestion<Other extends { readonly type: string }>(
  payload: Other | PlaceQuestion,
): payload is PlaceQuestion {
  const { type } = payload;
  return type === 'ring.areYou' || type === 'ring.sample' || type === 'routing.lookup';
}

/** `hops`: number of links that the request went over. */
export function answerOnPlace(
  { type }: PlaceQuestion,
  { self: src, isOnRing: isPlaced, pred, successors }: RingState,
  hops: number,
): PlaceAnswer {
  const from = pred.position;
  if (type === 'ring.areYou') return { type: 'ring.iAm', src, isPlaced };
  if (type === 'ring.sample') {
    return { type: 'ring.sampleOk', src, from, successors: [...successors] };
  }
  return { type: 'routing.lookupOk', owner: src, from, hops };
}
