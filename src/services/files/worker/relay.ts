import type { Head, Offer, TabMessage } from './messages.ts';
import { openPages, type WorkerClient, type WorkerFetchEvent } from './scope.ts';
import { TabLine } from './tab-line.ts';

/** A response is given up after this many tabs in a row have delivered nothing. */
const ATTEMPTS_MAX = 3;

/** A tab accepts at once, unless it is busy, frozen or has nothing for the topic. */
const ACCEPT_MS = 5_000;

/** Options of `relay`. */
export interface RelayOptions {
  /** Selects the code in a tab that answers. */
  readonly topic: string;
  /** The pages to ask, the preferred one first. Default: all pages of the origin, the requesting one first. */
  readonly tabs?: () => Promise<WorkerClient[]>;
  /** How long to wait for a tab that accepts. Default 5,000. */
  readonly acceptMs?: number;
}

/**
 * In a service worker: has a tab answer a request. The body is pulled from the tab as it is read. If the tab dies,
 * another continues at the same offset. Resolves to null if no tab answers.
 */
export async function relay(
  event: WorkerFetchEvent,
  options: RelayOptions,
): Promise<Response | null> {
  const { url, method, destination, integrity, headers } = event.request;
  const range = headers.get('range');
  const accept = headers.get('accept');
  const request = { url, method, destination, integrity, range, accept };
  const { topic, tabs = () => requesterFirst(event.clientId), acceptMs = ACCEPT_MS } = options;
  const offer: Offer = { type: 'tabring.request', topic, request };
  const transfer = new Transfer(async () => TabLine.open(await tabs(), offer, acceptMs));
  const head = await transfer.start();
  if (!head?.hasBody) {
    transfer.close();
    return head && new Response(null, head);
  }
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const bytes = await transfer.next(head);
      if (transfer.isClosed) return;
      if (bytes) return controller.enqueue(bytes);
      transfer.close();
      controller.close();
    },
    cancel: () => transfer.close(),
  });
  return new Response(body, head);
}

async function requesterFirst(clientId: string): Promise<WorkerClient[]> {
  const pages = await openPages();
  return pages.sort((a, b) => Number(b.id === clientId) - Number(a.id === clientId));
}

/** One response, from as many tabs as it takes. */
class Transfer {
  isClosed = false;
  readonly #connect: () => Promise<TabLine | null>;
  #line: TabLine | null = null;
  #receivedBytes = 0;

  constructor(connect: () => Promise<TabLine | null>) {
    this.#connect = connect;
  }

  /** Finds a tab that sends the response from the present offset on. */
  async start(): Promise<Extract<TabMessage, { type: 'head' }> | null> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.isClosed; attempt++) {
      this.#line?.close();
      this.#line = await this.#connect();
      if (!this.#line) return null;
      const answer = await this.#line.ask({ type: 'start', skip: this.#receivedBytes });
      if (answer?.type === 'head') return answer;
    }
    return null;
  }

  /** The next bytes of the response with this head; null at its end. */
  async next(head: Head): Promise<Uint8Array | null> {
    let reason = 'no tab answers';
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.isClosed; attempt++) {
      if (attempt > 0 && !isSameBody(head, await this.start())) break;
      const answer = await this.#line?.ask({ type: 'pull' });
      if (answer?.type === 'end') return null;
      if (answer?.type === 'failed') reason = answer.message;
      if (answer?.type !== 'chunk') continue;
      this.#receivedBytes += answer.bytes.length;
      return answer.bytes;
    }
    this.close();
    throw new TypeError(`the response ends after ${this.#receivedBytes} bytes: ${reason}`);
  }

  close(): void {
    this.isClosed = true;
    this.#line?.close();
  }
}

function isSameBody(first: Head, second: Head | null): boolean {
  const { etag } = first.headers;
  return etag !== undefined && second?.status === first.status && second.headers['etag'] === etag;
}
