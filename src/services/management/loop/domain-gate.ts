import type { Environment } from '../../../index.ts';
import { RANKS, type Rank } from './definition.ts';

/** A loop that wants to act. */
export type Claimant = {
  readonly name: string;
  readonly domain: string;
  readonly rank: Rank;
};

interface DomainClaim {
  readonly claimant: Claimant;
  /** The loop holds its domain until then. */
  holdsUntilMs: number;
  /** The loop keeps its place in the line until then. */
  waitsUntilMs: number;
}

/** Rule 4 in one tab. Every claim expires, because a ring loop's host may vanish. */
export class DomainGate {
  readonly #environment: Environment;
  /** By the name of the loop, in the order of arrival. */
  readonly #turns = new Map<string, DomainClaim>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  /** Takes the domain for `holdMs` and returns null, or returns the loop in the way and waits for `waitMs`. */
  request(
    claimant: Claimant,
    { holdMs, waitMs }: { holdMs: number; waitMs: number },
  ): string | null {
    const nowMs = this.#environment.now();
    for (const [name, { holdsUntilMs, waitsUntilMs }] of this.#turns) {
      if (Math.max(holdsUntilMs, waitsUntilMs) <= nowMs) this.#turns.delete(name);
    }
    const own = this.#turns.get(claimant.name) ?? { claimant, holdsUntilMs: 0, waitsUntilMs: 0 };
    own.waitsUntilMs = nowMs + waitMs;
    this.#turns.set(claimant.name, own);
    const line = [...this.#turns.values()]
      .filter(turn => turn.claimant.domain === own.claimant.domain)
      .sort((a, b) => RANKS.indexOf(a.claimant.rank) - RANKS.indexOf(b.claimant.rank));
    const first = line.find(turn => turn.holdsUntilMs > nowMs) ?? line[0] ?? own;
    if (first !== own) return first.claimant.name;
    own.holdsUntilMs = nowMs + holdMs;
    return null;
  }

  /** The loop could not act after all. It keeps its place in the line. */
  release(name: string): void {
    const turn = this.#turns.get(name);
    if (turn) turn.holdsUntilMs = 0;
  }

  /** The loop leaves the line, and holds the domain while its action settles. */
  settle(claimant: Claimant, settleMs: number): void {
    const holdsUntilMs = this.#environment.now() + settleMs;
    this.#turns.delete(claimant.name);
    this.#turns.set(claimant.name, { claimant, holdsUntilMs, waitsUntilMs: 0 });
  }

  /** The loop no longer wants to act. */
  withdraw(name: string): void {
    const turn = this.#turns.get(name);
    if (turn) turn.waitsUntilMs = 0;
  }
}
