import type { ReplicaOut } from '../replica-contract.ts';

/**
 * Pauses of slots, each of about the length asked for, that end together where they can. If slots were retried one by
 * one, each would take its own message to every owner for every phase of a change, and overload a network that has just
 * been cut or healed.
 */
export class SharedPauses {
  /** Ends of the pauses to come, milliseconds. */
  #endsMs: number[] = [];

  /** The end of a pause that starts now: after 0.5 to 1.5 times `pauseMs`. */
  endMs(pauseMs: number, out: ReplicaOut): number {
    this.#endsMs = this.#endsMs.filter(ms => ms > out.now);
    const fromMs = out.now + 0.5 * pauseMs;
    const toMs = out.now + 1.5 * pauseMs;
    const known = this.#endsMs.find(ms => ms >= fromMs && ms <= toMs);
    if (known !== undefined) return known;
    const endMs = fromMs + pauseMs * out.random();
    this.#endsMs.push(endMs);
    return endMs;
  }
}
