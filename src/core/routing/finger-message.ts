import * as v from 'valibot';
import type { MessageFamily } from '../kernel/message-family.ts';
import { id, peerRef } from '../kernel/schema.ts';

/** Maximum number of ideals that one peer can be the finger for: more than any arity from 2 to 16 has. */
export const IDEALS_MAX = 256;

/**
 * Tells a finger, or a peer that may become one, for which ideal identifiers the sender uses it; none when it
 * no longer does. The receiver answers with its range, and from now on reports when one of these ideals is no
 * longer in it.
 */
export const useFinger = v.object({
  type: v.literal('route.useFinger'),
  src: peerRef,
  ideals: v.pipe(v.array(id), v.maxLength(IDEALS_MAX)),
});

/** I am responsible for everything in `(from, owner.position]`. */
export const fingerOk = v.object({
  type: v.literal('route.fingerOk'),
  owner: peerRef,
  from: id,
});

/**
 * `ideal` is not in the sender's range. As far as the sender knows it belongs to `better`, which is nearer to
 * it: a hint, to be checked with that peer. (Correction-on-use, as in DKS.)
 */
export const badFinger = v.object({
  type: v.literal('route.badFinger'),
  ideal: id,
  better: peerRef,
});

export type UseFinger = v.InferOutput<typeof useFinger>;
export type FingerOk = v.InferOutput<typeof fingerOk>;
export type BadFinger = v.InferOutput<typeof badFinger>;
export type FingerMessage = UseFinger | FingerOk | BadFinger;

export const FINGER_MESSAGES: MessageFamily<FingerMessage> = {
  linked: [useFinger, fingerOk, badFinger],
  unanswered: ['route.fingerOk'],
  periodic: ['route.useFinger'],
  upkeep: ['route.useFinger', 'route.fingerOk'],
};
