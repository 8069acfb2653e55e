import { remember, type PeerId } from '../kernel/machine.ts';
import { UsualTime } from '../kernel/usual-time.ts';

const PEER_COUNT_MAX = 1_024;

/** A smaller gain is not worth the messages and disk writes of a proposal. */
const GAIN_MS_MIN = 20;

/** How long each owner usually takes to vote, so that a slow minority does not set the speed of all commits. */
export class VoteTimes {
  readonly #usual = new Map<PeerId, UsualTime>();

  measure(owner: PeerId, tookMs: number): void {
    const usual = this.#usual.get(owner) ?? new UsualTime();
    usual.measure(tookMs);
    remember(this.#usual, owner, usual, PEER_COUNT_MAX);
  }

  /**
   * Whether the owner's vote would probably come after the acceptance of a proposal. A majority that has voted within
   * `majorityMs` needs as long again to accept.
   */
  isSlow(owner: PeerId, majorityMs: number): boolean {
    return (this.#usual.get(owner)?.meanMs ?? 0) > 2 * majorityMs + GAIN_MS_MIN;
  }
}
