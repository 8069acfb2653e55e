import type { PeerId } from '../kernel/machine.ts';
import type { Question } from './broadcast-message.ts';
import type { HandlerOutcome, MessagingEvent, MessagingOut } from './messaging-contract.ts';

type OnOutcome = (outcome: HandlerOutcome) => void;

/** Gets a question answered by a call of `reply` with its token. */
export type OnQuestion = (
  question: Extract<MessagingEvent, { type: 'message.question' }>,
  out: MessagingOut,
) => void;

/** This peer's answer to one question. */
type Own = {
  readonly untilMs: number;
  /** The paths by which the answer is returned, of which at most one counts. */
  paths: (readonly number[])[];
  /** Null while the handler is at work. */
  outcome: HandlerOutcome | null;
  readonly waiting: OnOutcome[];
};

/** A question for the application. */
export type Asked = {
  /** Identifies the question. */
  readonly name: string;
  readonly from: PeerId;
  readonly payload: Uint8Array;
  readonly untilMs: number;
  /** Whether the question reaches this peer for the first time. */
  readonly isNew: boolean;
};

/** Maximum number of paths by which one answer may be returned at a time. */
const PATHS_MAX = 8;

/**
 * This peer's own answers: each is computed once, and counted once. A question may arrive again by another
 * path. It is answered again only if the answers on all other paths cannot count as well: they went by a task
 * that was given up since, or by another run of the same task.
 */
export class OwnAnswers {
  readonly #countMax: number;
  readonly #onQuestion: OnQuestion;
  readonly #own = new Map<string, Own>();
  readonly #running = new Map<number, Own>();
  #nextToken = 1;

  constructor(countMax: number, onQuestion: OnQuestion = (question, out) => out.emit(question)) {
    this.#onQuestion = onQuestion;
    this.#countMax = countMax;
  }

  /** Whether an answer will be returned; `onOutcome` gets it, perhaps at once. */
  want(asked: Asked, question: Question, onOutcome: OnOutcome, out: MessagingOut): boolean {
    const known = this.#own.get(asked.name);
    if (known) {
      const open = known.paths.filter(path => !path.some(task => question.instead.includes(task)));
      if (open.length >= PATHS_MAX) return false;
      if (!open.every(path => isOfOtherRun(path, question.path))) return false;
      known.paths = [...open, question.path];
      if (known.outcome) onOutcome(known.outcome);
      else known.waiting.push(onOutcome);
      return true;
    }
    if (!asked.isNew) return false; // Its answer has been forgotten.
    this.#expire(out.now);
    if (this.#own.size >= this.#countMax) {
      out.count('broadcast.refusedQuestion');
      return false;
    }
    const { name, from, payload, untilMs } = asked;
    const { path, handler } = question;
    const own: Own = { untilMs, paths: [path], outcome: null, waiting: [onOutcome] };
    const token = this.#nextToken++;
    this.#own.set(name, own);
    this.#running.set(token, own);
    const withinMs = untilMs - out.now;
    this.#onQuestion({ type: 'message.question', token, from, handler, payload, withinMs }, out);
    return true;
  }

  /** Takes the handler's outcome. Ignored when it comes twice, or too late for any requester. */
  reply(token: number, outcome: HandlerOutcome, out: MessagingOut): void {
    const own = this.#running.get(token);
    if (!own) return out.count('broadcast.strangeAnswer');
    this.#running.delete(token);
    own.outcome = outcome;
    for (const onOutcome of own.waiting.splice(0)) onOutcome(outcome);
  }

  #expire(nowMs: number): void {
    for (const [name, { untilMs }] of this.#own) if (untilMs <= nowMs) this.#own.delete(name);
    for (const [token, { untilMs }] of this.#running) {
      if (untilMs <= nowMs) this.#running.delete(token);
    }
  }
}

/** Whether two paths part at a task that two peers run: runs have the even places, see the message. */
function isOfOtherRun(a: readonly number[], b: readonly number[]): boolean {
  const parting = a.findIndex((step, i) => step !== b[i]);
  return parting >= 0 && parting % 2 === 0;
}
