import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import { FAILURE_CHARS_MAX, type MailAnswer, type MailRequest } from './mail-message.ts';
import type { HandlerOutcome, MessagingOut, MessagingRouter } from './messaging-contract.ts';
import { originOf } from './origin.ts';
import { Repeats, type RepeatsConfig } from './repeats.ts';

export type RequestServerConfig = {
  /** Maximum number of requests remembered of one origin, running or answered; further ones are refused. */
  readonly recordPerPeerCountMax: number;
  /** Maximum number of requests remembered of all origins. */
  readonly recordCountMax: number;
  /** Maximum size of all replies kept for repetitions; beyond it a reply is sent once. */
  readonly replyBytesMax: number;
  /** How much longer a request is remembered than its origin repeats it. */
  readonly keepMs: number;
  /** The longest time for which an origin may repeat a request. */
  readonly withinMsMax: number;
};

export const REQUEST_SERVER_CONFIG: RequestServerConfig = {
  recordPerPeerCountMax: 1_024,
  recordCountMax: 8_192,
  replyBytesMax: 16 * 2 ** 20,
  keepMs: 60_000,
  withinMsMax: 600_000,
};

/** How often expired requests are removed. */
const EXPIRE_MS = 10_000;

type Record = {
  readonly token: number;
  readonly untilMs: number;
  /** The latest repetition, which gets the reply. */
  waiting: Delivery<MailRequest>;
  /** Null while the handler is at work. */
  answer: MailAnswer | null;
  replyBytes: number;
};

/** The requests of one run of another peer, by their numbers. */
type Origin = { readonly name: string; readonly records: Map<number, Record> };

/**
 * Runs the handler at most once for each request: repetitions join a running handler, or get the stored reply.
 * A reply is kept until its origin says that the request is settled, or can no longer repeat it. A request that
 * is older than this memory is refused.
 */
export class RequestServer {
  readonly #ring: RingState;
  readonly #router: MessagingRouter;
  readonly #config: RequestServerConfig;
  readonly #repeats: Repeats;
  readonly #origins = new Map<string, Origin>();
  readonly #running = new Map<number, Record>();
  #recordCount = 0;
  #replyBytes = 0;
  #nextToken = 1;

  constructor(
    ring: RingState,
    router: MessagingRouter,
    config: RequestServerConfig,
    repeats: RepeatsConfig,
  ) {
    this.#ring = ring;
    this.#router = router;
    this.#config = config;
    this.#repeats = new Repeats(repeats);
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  onDelivery(delivery: Delivery<MailRequest>, out: MessagingOut): void {
    const { payload: mail } = delivery;
    const { self } = this.#ring;
    if (mail.toIncarnation !== self.incarnation) {
      out.count('mail.otherRun');
      return this.#answer(delivery, { type: 'mail.otherRun', incarnation: self.incarnation });
    }
    const from = originOf(delivery, this.#ring);
    const name = `${mail.incarnation} ${from}`;
    const origin = this.#origins.get(name) ?? { name, records: new Map<number, Record>() };
    for (const number of origin.records.keys()) {
      if (number < mail.settled) this.#forget(origin, number);
    }
    const record = origin.records.get(mail.number);
    if (record) return this.#onRepeat(record, delivery, out);
    if (this.#isFull(origin)) {
      out.count('mail.refused');
      return this.#answer(delivery, { type: 'mail.failed', reason: 'busy', text: '' });
    }
    if (this.#repeats.note(from, mail.incarnation, mail.number) !== 'new') {
      out.count('mail.stale');
      return this.#answer(delivery, { type: 'mail.failed', reason: 'stale', text: '' });
    }
    this.#run(origin, from, delivery, out);
  }

  /** Takes the handler's outcome. Ignored when it comes twice, or too late for any requester. */
  reply(token: number, outcome: HandlerOutcome, out: MessagingOut): void {
    const record = this.#running.get(token);
    if (!record) return out.count('mail.strangeReply');
    this.#running.delete(token);
    const answer = answerOf(outcome);
    this.#answer(record.waiting, answer);
    const error = answer.type === 'mail.failed' ? answer.error : undefined;
    const bytes = answer.type === 'mail.reply' ? answer.payload.length : (error?.length ?? 0);
    if (this.#replyBytes + bytes > this.#config.replyBytesMax) {
      out.count('mail.replyNotKept');
      record.answer = { type: 'mail.failed', reason: 'stale', text: '' };
      return;
    }
    record.answer = answer;
    record.replyBytes = bytes;
    this.#replyBytes += bytes;
  }

  onTimer(out: MessagingOut): void {
    for (const origin of this.#origins.values()) {
      for (const [number, { untilMs }] of origin.records) {
        if (untilMs <= out.now) this.#forget(origin, number);
      }
    }
    if (this.#recordCount > 0) out.setTimer('mail.requests', EXPIRE_MS);
  }

  #forget(origin: Origin, number: number): void {
    const record = origin.records.get(number);
    if (!record) return;
    this.#running.delete(record.token); // The handler may still be at work, but no requester waits for it.
    origin.records.delete(number);
    this.#recordCount -= 1;
    this.#replyBytes -= record.replyBytes;
    if (origin.records.size === 0) this.#origins.delete(origin.name);
  }

  #run(origin: Origin, from: PeerId, delivery: Delivery<MailRequest>, out: MessagingOut): void {
    const { number, payload, handler } = delivery.payload;
    const { keepMs, withinMsMax } = this.#config;
    const withinMs = Math.min(delivery.payload.withinMs, withinMsMax);
    const untilMs = out.now + withinMs + keepMs;
    const token = this.#nextToken++;
    const record: Record = { token, untilMs, waiting: delivery, answer: null, replyBytes: 0 };
    this.#origins.set(origin.name, origin);
    origin.records.set(number, record);
    if (this.#recordCount === 0) out.setTimer('mail.requests', EXPIRE_MS);
    this.#recordCount += 1;
    this.#running.set(token, record);
    out.emit({
      type: 'message.request',
      token,
      from,
      ...(handler && { handler }),
      payload,
      withinMs,
    });
  }

  #onRepeat(record: Record, delivery: Delivery<MailRequest>, out: MessagingOut): void {
    out.count('mail.repeat');
    if (record.answer) return this.#answer(delivery, record.answer);
    const former = record.waiting;
    record.waiting = delivery;
    if (former.request === delivery.request) return; // The same message, duplicated on its way.
    this.#answer(former, { type: 'mail.running' });
  }

  #isFull({ records }: Origin): boolean {
    const { recordCountMax, recordPerPeerCountMax } = this.#config;
    return this.#recordCount >= recordCountMax || records.size >= recordPerPeerCountMax;
  }

  #answer({ trail, request }: Delivery<MailRequest>, payload: MailAnswer): void {
    this.#router.answer({ trail, request, payload });
  }
}

function answerOf(outcome: HandlerOutcome): MailAnswer {
  switch (outcome.type) {
    case 'reply':
      return { type: 'mail.reply', payload: outcome.payload };
    case 'threw': {
      const text = outcome.text.slice(0, FAILURE_CHARS_MAX).toWellFormed();
      if (outcome.isBusy) return { type: 'mail.failed', reason: 'busy', text };
      const { error } = outcome;
      return { type: 'mail.failed', reason: 'handler', text, ...(error && { error }) };
    }
    case 'noHandler':
      return { type: 'mail.failed', reason: 'noHandler', text: '' };
  }
}
