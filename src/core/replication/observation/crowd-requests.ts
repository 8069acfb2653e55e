import type { From } from '../../routing/router.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { answer, type ReplicaParts } from '../replica-parts.ts';
import { KEYS_MAX, type ObserveCheck } from './observe-message.ts';

/** Further requests are not confirmed, so their observers ask another owner. */
const REQUEST_COUNT_MAX = 4_096;

/** The timeout of each step of a check. */
export const STEP_MS = 2_000;

/** The pause after a check, in which the next requests gather. */
export const PAUSE_MS = 100;

type Asked = ObserveCheck['ranges'][number];

export type Subject = Pick<Asked, 'partition' | 'range'>;

/** The requests of a crowd that wait at an owner, so that one check serves them all. */
export class CheckRequests {
  readonly #parts: ReplicaParts;
  /** By observer and number: the router may deliver one twice. */
  readonly #waiting = new Map<string, ObserveCheck>();

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  add(request: ObserveCheck, from: From, out: ReplicaOut): void {
    if (this.#waiting.size >= REQUEST_COUNT_MAX) {
      out.count('observe.tooManyChecks');
      return;
    }

    this.#waiting.set(`${request.observer.peer} ${request.number}`, request);
    answer(this.#parts.router, from, { type: 'observe.checkOk' });
  }

  /** Takes the waiting requests, and adds their ranges to `ranges` by `textOf`, while that has room. */
  take(ranges: { readonly size: number; set(text: string, one: Asked): void }): ObserveCheck[] {
    const taken: ObserveCheck[] = [];
    for (const [name, request] of this.#waiting) {
      if (ranges.size >= KEYS_MAX) break;
      this.#waiting.delete(name);
      taken.push(request);
      // The latest request is the most likely to have the present digest.
      for (const one of request.ranges) ranges.set(textOf(one), { ...one });
    }
    return taken;
  }

  /** Takes the waiting requests that need no other ranges than these. */
  takeWithin(ranges: ReadonlyMap<string, unknown>): ObserveCheck[] {
    const taken: ObserveCheck[] = [];
    for (const [name, request] of this.#waiting) {
      if (!request.ranges.every(one => ranges.has(textOf(one)))) continue;
      this.#waiting.delete(name);
      taken.push(request);
    }
    return taken;
  }

  answer(
    requests: readonly ObserveCheck[],
    digestOf: (one: Subject) => string | null,
    isLocked = false,
  ): void {
    for (const { observer, number, ranges } of requests) {
      const digests = ranges.map(digestOf);
      const result = {
        type: 'observe.checked',
        number,
        digests,
        ...(isLocked && { isLocked }),
      } as const;
      this.#parts.router.send(observer.position, result, observer.peer);
    }
  }
}

export function textOf({ partition, range }: Subject): string {
  return JSON.stringify([partition, range.from, range.to]);
}
