import { remember } from '../../kernel/machine.ts';

/** How long an answer is remembered, and how long the copy is avoided after it was wrong. */
const TRUST_MS = 5_000;

const NAME_COUNT_MAX = 1_024;

type Answer = { readonly content: number | string; readonly atMs: number };

/**
 * Finds the reads for which a standby copy is too slow, because other tabs keep writing their data. An outdated read
 * costs a transaction an attempt, which is more than a read from a majority costs.
 */
export class CopyTrust {
  /** By read, what this peer has last taken for its answer. */
  readonly #answers = new Map<string, Answer>();
  readonly #doubtedMs = new Map<string, number>();

  isDoubted(name: string, nowMs: number): boolean {
    return nowMs < (this.#doubtedMs.get(name) ?? -Infinity) + TRUST_MS;
  }

  setDoubted(name: string, isDoubted: boolean, nowMs: number): void {
    if (isDoubted) remember(this.#doubtedMs, name, nowMs, NAME_COUNT_MAX);
    else this.#doubtedMs.delete(name);
  }

  /** The last answer to the read, if it is recent. */
  answerOf(name: string, nowMs: number): Answer['content'] | undefined {
    const answer = this.#answers.get(name);
    return answer && nowMs < answer.atMs + TRUST_MS ? answer.content : undefined;
  }

  note(name: string, content: Answer['content'], nowMs: number): void {
    remember(this.#answers, name, { content, atMs: nowMs }, NAME_COUNT_MAX);
  }

  forget(name: string): void {
    this.#answers.delete(name);
  }
}
