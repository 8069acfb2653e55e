import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import type { Slot } from './slot-table.ts';

/** The longest turn: a proposer that vanishes unnoticed delays the moves of others by this time. */
const TURN_MS_MAX = 15_000;

/**
 * Gives each slot to one proposer at a time, for changes that can wait. Such a proposer asks the slot's senior first,
 * and the other owners only once the senior has promised. So it never preempts a change that has frozen the slot.
 *
 * A turn only delays proposers, as a lost message does. Safety does not depend on it, and it is not stored.
 */
export class ProposerLeases {
  readonly #post: ReplicaParts['post'];
  /** Each epoch has its own `Slot`, so a new view ends the turn. */
  readonly #turns = new WeakMap<Slot, { readonly peer: PeerId; readonly untilMs: number }>();

  constructor(post: ReplicaParts['post']) {
    this.#post = post;
  }

  /** Gives the slot to the proposer for this time, unless another one is changing it. Returns whether it did. */
  take(known: Slot, peer: PeerId, turnMs: number, nowMs: number): boolean {
    // The owners finish a change whose proposer has failed.
    if (known.accepted && known.promised?.peer !== peer) return false;
    const turn = this.#turns.get(known);
    const isTaken = turn && turn.peer !== peer && nowMs < turn.untilMs;
    if (isTaken && !this.#post.isSuspected(turn.peer)) return false;
    this.#turns.set(known, { peer, untilMs: nowMs + Math.min(turnMs, TURN_MS_MAX) });
    return true;
  }
}
