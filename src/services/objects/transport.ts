import * as v from 'valibot';
import { TabringError, type PeerId, type Tabring, type Value } from '../../index.ts';
import { sizeOf } from '../../kit/value-size.ts';
import { onAbort } from '../../kit/waiting.ts';
import { ObjectsError, toErrorData } from './errors.ts';
import {
  answerSchema,
  HANDLER,
  refusal,
  requestSchema,
  type Answer,
  type Request,
} from './messages.ts';

/** Callers end a request earlier, when its host makes no progress. */
const REQUEST_TIMEOUT_MS = 60_000;
/** A message has 64 KiB. The caller reads larger replies from its row. */
const ANSWER_BYTES_MAX = 60 * 1024;

type Handler = (request: Request, from: PeerId, deadlineMs: number) => Promise<Answer>;

/** Carries requests between spaces, and validates what arrives. */
export class Transport {
  readonly close: () => void;
  readonly #ring: Tabring;
  readonly #handler: Handler;

  constructor(ring: Tabring, handler: Handler) {
    this.#ring = ring;
    this.#handler = handler;
    this.close = ring.handle(
      HANDLER,
      async (payload: Value, from, { deadlineMs }): Promise<Value> => {
        const request = v.safeParse(requestSchema, payload, { abortEarly: true });
        if (!request.success) return malformed('request', false);
        const answer = await handler(request.output, from, deadlineMs);
        return sizeOf(answer) <= ANSWER_BYTES_MAX
          ? answer
          : { kind: 'done', location: answer.location ?? null };
      },
    );
  }

  /** Never rejects. When the signal fires, the answer is `lost`. */
  async send(peer: PeerId, request: Request, signal: AbortSignal): Promise<Answer> {
    if (signal.aborted) return refusal('lost');
    if (peer === this.#ring.id) return this.#sendHere(request, signal);
    try {
      const options = { handler: HANDLER, timeoutMs: REQUEST_TIMEOUT_MS, signal };
      const answer = v.safeParse(answerSchema, await this.#ring.request(peer, request, options), {
        abortEarly: true,
      });
      return answer.success ? answer.output : malformed('answer', true);
    } catch (error) {
      const code = error instanceof TabringError ? error.code : null;
      if (code === 'no-handler') return refusal('vacant');
      if (code === 'unreachable') return refusal('failing');
      // An interceptor's own error says nothing about the request, so it counts as a lost answer.
      return refusal('lost', code !== 'busy' && code !== 'invalid-argument');
    }
  }

  #sendHere(request: Request, signal: AbortSignal): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const stop = onAbort(signal, () => resolve(refusal('lost', true)));
      this.#handler(request, this.#ring.id, this.#ring.environment.now() + REQUEST_TIMEOUT_MS)
        .finally(stop)
        .then(resolve, reject);
    });
  }
}

function malformed(what: string, mayHaveRun: boolean): Answer {
  const error = new ObjectsError(
    'corrupt',
    `the ${what} of another tab does not have the expected form`,
  );
  return { kind: 'failed', error: toErrorData(error), mayHaveRun };
}
