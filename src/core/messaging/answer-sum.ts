import type { PeerId } from '../kernel/machine.ts';
import {
  ANSWERS_MAX,
  FAILURES_MAX,
  TASKS_MAX,
  type Answer,
  type Answers,
  type Question,
  type Unanswered,
} from './broadcast-message.ts';
import { FAILURE_CHARS_MAX, PAYLOAD_BYTES_MAX } from './mail-message.ts';
import type { HandlerOutcome } from './messaging-contract.ts';

/** Combines two answers to a question for this handler; null when it cannot. */
export type MergeAnswers = (handler: string, a: Uint8Array, b: Uint8Array) => Uint8Array | null;

/**
 * Collects the answers to one question at one peer, and merges them as they come. A peer without that handler
 * cannot merge them: then they are kept unmerged, as far as a report has room, and the answers of the fewest
 * peers are dropped first.
 */
export class AnswerSum {
  /** Whether this peer's own answer is still awaited. */
  isAwaited = false;
  /** The question, with this run at the end of its path. */
  readonly question: Question;
  readonly #merge: MergeAnswers;
  #merged: Answer[] = [];
  readonly #failures: Unanswered[] = [];
  readonly #lost: number[] = [];

  constructor(question: Question, merge: MergeAnswers) {
    this.question = question;
    this.#merge = merge;
  }

  get report(): Answers {
    return { merged: this.#merged, failures: this.#failures, lost: this.#lost };
  }

  /** The question to send along with a task; undefined when its path is too long to send. */
  questionOf(task: number): Question | undefined {
    const { handler, path, instead } = this.question;
    if (path.length + 2 > TASKS_MAX) return undefined; // The next run must fit on it, too.
    const givenUp = [...instead, ...this.#lost].slice(-TASKS_MAX);
    return { handler, path: [...path, task], instead: givenUp };
  }

  /** The report on this task is no longer accepted. */
  lose(task: number): void {
    if (this.#lost.length < TASKS_MAX) this.#lost.push(task);
  }

  add({ merged, failures, lost }: Answers): void {
    for (const answer of merged) this.#addOne(answer);
    for (const failure of failures) this.#fail(failure);
    for (const task of lost) this.lose(task);
  }

  addOwn(peer: PeerId, outcome: HandlerOutcome | null): void {
    this.isAwaited = false;
    if (outcome?.type === 'reply') return this.#addOne({ count: 1, payload: outcome.payload });
    const text = outcome?.type === 'threw' ? outcome.text.slice(0, FAILURE_CHARS_MAX) : '';
    const reason =
      outcome === null ? 'late' : outcome.type === 'noHandler' ? 'noHandler' : 'handler';
    this.#fail({ peer, reason, text: text.toWellFormed() });
  }

  #addOne(answer: Answer): void {
    for (const [i, { count, payload }] of this.#merged.entries()) {
      const both = this.#merge(this.question.handler, payload, answer.payload);
      if (!both) continue;
      this.#merged[i] = { count: count + answer.count, payload: both };
      return;
    }
    let bytes = 0;
    this.#merged = [...this.#merged, answer]
      .sort((a, b) => b.count - a.count)
      .filter(({ payload }) => (bytes += payload.length) <= PAYLOAD_BYTES_MAX)
      .slice(0, ANSWERS_MAX);
  }

  #fail(failure: Unanswered): void {
    if (this.#failures.length < FAILURES_MAX) this.#failures.push(failure);
  }
}
