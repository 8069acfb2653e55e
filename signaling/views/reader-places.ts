import type { ServerResponse } from 'node:http';
import type { Holding, Holdings } from '../holdings.ts';

/** About what the connection and the request of a browser hold in transit. No request counts less. */
const PLACE_BYTES = 20 * 1024;

/** The parts of the server's totals that all readers together may use. The rest stays for members. */
const PARTS = { transitOfRequests: 1 / 2, transitOfAnswers: 1 / 8, files: 1 / 4 };

/** One address may use this part of what readers have. */
const ADDRESS_PART = 2 / 5;

/** Waiting readers may take this part of the places, so that a new reader still gets its first answer. */
const WAITING_PART = 7 / 8;

/** An amount that readers use, in total and by address. The address null has no limit of its own. */
class Usage {
  #total = 0;
  readonly #byAddress = new Map<string | null, number>();

  /** Whether the limit has room for more. One use may exceed it, so that a small limit refuses no view for good. */
  hasRoom(address: string | null, limit: number): boolean {
    const own = this.#byAddress.get(address) ?? 0;
    return this.#total < limit && (address === null || own < limit * ADDRESS_PART);
  }

  add(address: string | null, amount: number): void {
    const own = (this.#byAddress.get(address) ?? 0) + amount;
    if (own > 0) this.#byAddress.set(address, own);
    else this.#byAddress.delete(address);
    this.#total += amount;
  }
}

/** A view or a piece that is being sent. All its responses share one buffer, which counts once. */
type Sending = { readonly responses: Set<ServerResponse>; readonly holding: Holding };

/** Keeps the readers of views within a part of the server's totals, and one address within a part of that. */
export class ReaderPlaces {
  readonly #holdings: Holdings;
  readonly #requestBytes = new Usage();
  readonly #answerBytes = new Usage();
  readonly #sendings = new Map<Uint8Array, Sending>();
  #requestCount = 0;

  constructor(holdings: Holdings) {
    this.#holdings = holdings;
  }

  /** The number of readers' requests that are open. */
  get requestCount(): number {
    return this.#requestCount;
  }

  /** Counts a request until its response closes. Null if there is no room for it. */
  enter({ address, amounts }: Holding, response: ServerResponse): { mayWait: boolean } | null {
    const { transit, files } = this.#holdings.totals;
    const limit = Math.min(transit * PARTS.transitOfRequests, files * PARTS.files * PLACE_BYTES);
    if (!this.#requestBytes.hasRoom(address, limit)) return null;

    const mayWait = this.#requestBytes.hasRoom(address, limit * WAITING_PART);
    const bytes = Math.max(amounts.transit, PLACE_BYTES);
    this.#requestBytes.add(address, bytes);
    this.#requestCount += 1;
    response.once('close', () => {
      this.#requestBytes.add(address, -bytes);
      this.#requestCount -= 1;
    });
    return { mayWait };
  }

  /** Counts the body of an answer until its response closes. False if there is no room for it. */
  hold({ address }: Holding, response: ServerResponse, bytes: Uint8Array): boolean {
    const known = this.#sendings.get(bytes);
    const limit = this.#holdings.totals.transit * PARTS.transitOfAnswers;
    if (!known && !this.#answerBytes.hasRoom(address, limit)) return false;

    const { responses, holding } = known ?? this.#begin(address, bytes);
    responses.add(response);
    response.once('close', () => {
      responses.delete(response);
      if (responses.size === 0) holding.end();
    });
    if (!known) holding.hold(bytes.length);
    return true;
  }

  #begin(address: string | null, bytes: Uint8Array): Sending {
    const responses = new Set<ServerResponse>();
    const holding = this.#holdings.add(address, () => {
      for (const response of responses) response.destroy();
    });
    this.#sendings.set(bytes, { responses, holding });
    this.#answerBytes.add(address, bytes.length);
    holding.onEnd(() => {
      this.#sendings.delete(bytes);
      this.#answerBytes.add(address, -bytes.length);
    });
    return { responses, holding };
  }
}
