import { addTo, removeFrom, type PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Courier, Errand } from './courier.ts';
import type { MailFailed, MailRequest } from './mail-message.ts';
import type { MailFailure, MessagingOut, OnResult } from './messaging-contract.ts';
import type { MessagingRouted } from './messaging-message.ts';

type Asked = {
  readonly peer: PeerId;
  readonly number: number;
  readonly handler?: string;
  readonly payload: Uint8Array;
  readonly deadlineMs: number;
  readonly onResult: OnResult;
  /** The run of the other peer that is asked; null before the first try. */
  bound: number | null;
  /** Number of tries that may have reached that run's handler: neither refused nor answered. */
  openCount: number;
  /** Whether the other peer has said that its handler is at work. */
  isRunning: boolean;
};

/**
 * Sends requests to other peers' handlers. A request is bound to one run of the other peer, which remembers it
 * and so executes it at most once. It is bound to a later run only if every try so far is known not to have
 * been executed; otherwise a new run makes the outcome unknown.
 */
export class RequestClient {
  readonly #ring: RingState;
  readonly #courier: Courier;
  /** Numbers of the requests under way to each peer, smallest first. */
  readonly #open = new Map<PeerId, Set<number>>();

  constructor(ring: RingState, courier: Courier) {
    this.#ring = ring;
    this.#courier = courier;
  }

  request(
    request: Pick<Asked, 'peer' | 'handler' | 'payload' | 'number'>,
    timeoutMs: number,
    onResult: OnResult,
    out: MessagingOut,
  ): void {
    const asked: Asked = {
      ...request,
      deadlineMs: out.now + timeoutMs,
      onResult: result => {
        removeFrom(this.#open, asked.peer, asked.number);
        onResult(result);
      },
      bound: null,
      openCount: 0,
      isRunning: false,
    };
    addTo(this.#open, asked.peer, asked.number);
    const errand: Errand = {
      peer: asked.peer,
      deadlineMs: asked.deadlineMs,
      isSingle: true,
      payload: incarnation => this.#bind(asked, incarnation, out),
      onAnswer: answer => this.#onAnswer(asked, answer),
      onNotHere: () => void (asked.openCount -= 1),
      onEnd: reason => this.#onEnd(asked, reason),
    };
    if (!this.#courier.carry(errand, out)) fail(asked, 'busy');
  }

  #bind(asked: Asked, incarnation: number, out: MessagingOut): MailRequest | null {
    if (asked.bound !== null && incarnation > asked.bound && asked.openCount > 0) {
      fail(asked, 'lost');
      return null;
    }
    asked.bound = Math.max(asked.bound ?? 0, incarnation); // A record of an older run is outdated.
    asked.openCount += 1;
    return {
      type: 'mail.request',
      to: asked.peer,
      toIncarnation: asked.bound,
      incarnation: this.#ring.self.incarnation,
      number: asked.number,
      settled: this.#settled(asked),
      withinMs: Math.max(0, asked.deadlineMs - out.now),
      ...(asked.handler !== undefined && { handler: asked.handler }),
      payload: asked.payload,
    };
  }

  #settled({ peer, number }: Asked): number {
    const smallest = this.#open.get(peer)?.values().next().value; // Numbers were added in order.
    return Math.min(number, smallest ?? number);
  }

  #onAnswer(asked: Asked, answer: MessagingRouted): 'done' | 'wait' | { incarnation: number } {
    switch (answer.type) {
      case 'mail.reply':
        asked.onResult({ type: 'replied', payload: answer.payload });
        return 'done';
      case 'mail.failed':
        fail(asked, failureOf(answer, asked), answer.text, answer.error);
        return 'done';
      case 'mail.running':
        asked.isRunning = true;
        return 'wait';
      case 'mail.otherRun':
        asked.openCount -= 1;
        // An older run than the one we asked cannot answer: the sender is at fault.
        if (asked.bound === null || answer.incarnation <= asked.bound) return 'wait';
        return { incarnation: answer.incarnation }; // `#bind` decides whether that run may be asked.
      default:
        return 'wait'; // Not a valid answer to this request: the sender is at fault.
    }
  }

  #onEnd(asked: Asked, reason: 'unknown' | 'absent' | 'silent'): void {
    if (asked.openCount === 0) return fail(asked, reason);
    fail(asked, asked.isRunning && reason === 'silent' ? 'running' : 'lost');
  }
}

function failureOf({ reason }: MailFailed, asked: Asked): MailFailure {
  // The refused try was not executed, but an earlier one may have been.
  if (reason === 'busy') return asked.openCount > 1 ? 'lost' : 'busy';
  return reason === 'stale' ? 'lost' : reason;
}

function fail(asked: Asked, reason: MailFailure, text = '', error?: Uint8Array): void {
  asked.onResult({ type: 'mailFailed', reason, text, ...(error && { error }) });
}
