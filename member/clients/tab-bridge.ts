import type { WebSocket } from 'ws';
import { UNSENT_BYTES_MAX } from '../../src/services/access/channels/base-channel.ts';
import { Batch, RECORDS, recordsOf, type RecordType } from '../page/client-records.ts';

/** A socket is not read while so many of its bytes wait for the tab. */
const LINK_BACKLOG_BYTES_MAX = 64 * 1024;
/** A tab with so many waiting batches hangs, and gets no new clients. */
const BATCH_COUNT_MAX = 32;
/** How long a closed link may go on sending what is unsent. */
const LINGER_MS = 5_000;

/** Link numbers wrap at the 32 bits of a record. */
const LINK_NUMBER_COUNT = 2 ** 32;

type Link = {
  readonly socket: WebSocket;
  /** Ends a link that has not proved its device in time; null after the proof. */
  proofTimer: NodeJS.Timeout | null;
  backlogBytes: number;
};

/** The sockets of one tab. It passes their chunks to the tab and back, and never looks into a chunk. */
export class TabBridge {
  readonly #deliver: (batch: string) => Promise<unknown>;
  readonly #links = new Map<number, Link>();
  readonly #batches: { readonly batch: Batch; readonly senders: Set<Link> }[] = [];
  #lastLink = 0;
  #unprovedCount = 0;
  #hasGateway = false;
  #isDelivering = false;

  /** `deliver` passes a batch in Base64 to the tab, and settles when the tab has taken it. */
  constructor(deliver: (batch: string) => Promise<unknown>) {
    this.#deliver = deliver;
  }

  get hasGateway(): boolean {
    return this.#hasGateway;
  }

  get isAccepting(): boolean {
    return this.#hasGateway && this.#batches.length < BATCH_COUNT_MAX;
  }

  get linkCount(): number {
    return this.#links.size;
  }

  get unprovedCount(): number {
    return this.#unprovedCount;
  }

  add(socket: WebSocket, proofMs: number): void {
    const number = (this.#lastLink + 1) % LINK_NUMBER_COUNT;
    this.#lastLink = number;
    const link: Link = {
      socket,
      proofTimer: setTimeout(() => socket.terminate(), proofMs),
      backlogBytes: 0,
    };
    this.#links.set(number, link);
    this.#unprovedCount++;
    this.#post(RECORDS.open, number);
    socket.on('message', (chunk: Buffer, isBinary) => {
      if (!this.#links.has(number)) return;
      if (!isBinary) return this.#drop(number);
      this.#post(RECORDS.chunk, number, chunk).add(link);
      link.backlogBytes += Math.max(chunk.length, 64);
      if (link.backlogBytes > LINK_BACKLOG_BYTES_MAX) socket.pause();
    });
    socket.on('ping', () => {
      if (socket.bufferedAmount > UNSENT_BYTES_MAX) this.#drop(number); // It does not read the pongs.
    });
    socket.on('error', () => this.#drop(number));
    socket.on('close', () => this.#drop(number));
  }

  /** Takes a batch in Base64 from the tab. */
  take(batch: string): void {
    for (const { type, link: number, value, chunk } of recordsOf(Buffer.from(batch, 'base64'))) {
      const link = this.#links.get(number);
      if (type === RECORDS.reset) this.close();
      else if (type === RECORDS.accepting) this.#hasGateway = value > 0;
      else if (link === undefined) continue;
      else if (type === RECORDS.chunk) this.#send(number, link, chunk);
      else if (type === RECORDS.proved) this.#endUnproved(link);
      else this.#finish(number, link);
    }
  }

  /** Ends all links, because the page has ended. Their clients dial again. */
  close(): void {
    this.#hasGateway = false;
    this.#dropAll();
    this.#batches.length = 0;
  }

  #send(number: number, { socket }: Link, chunk: Uint8Array): void {
    // A copy: a chunk that waits for a slow client would keep the whole batch in memory.
    socket.send(Buffer.from(chunk), this.#onSent.bind(this, number, chunk.length));
  }

  #onSent(number: number, byteCount: number): void {
    if (this.#links.has(number)) this.#post(RECORDS.sent, number, byteCount);
  }

  #endUnproved(link: Link): void {
    if (link.proofTimer === null) return;
    clearTimeout(link.proofTimer);
    link.proofTimer = null;
    this.#unprovedCount--;
  }

  /** The tab has closed the link. */
  #finish(number: number, link: Link): void {
    this.#links.delete(number);
    this.#endUnproved(link);
    const timer = setTimeout(() => link.socket.terminate(), LINGER_MS);
    link.socket.on('close', () => clearTimeout(timer));
    link.socket.resume();
    link.socket.close(1000);
  }

  #drop(number: number): void {
    const link = this.#links.get(number);
    if (link === undefined) return;
    this.#links.delete(number);
    this.#endUnproved(link);
    link.socket.terminate();
    this.#post(RECORDS.close, number);
  }

  #dropAll(): void {
    for (const number of this.#links.keys()) this.#drop(number);
  }

  /** Returns the links that may be read again when the tab has taken this record. */
  #post(type: RecordType, number: number, content?: Uint8Array | number): Set<Link> {
    let last = this.#batches.at(-1);
    if (last === undefined || last.batch.isFull) {
      last = { batch: new Batch(), senders: new Set() };
      this.#batches.push(last);
    }
    last.batch.add(type, number, content);
    if (!this.#isDelivering) {
      this.#isDelivering = true;
      setImmediate(() => void this.#deliverAll());
    }
    return last.senders;
  }

  /** One batch is under way at a time. Records that arrive meanwhile form the next one. */
  async #deliverAll(): Promise<void> {
    for (let next; (next = this.#batches.shift());) {
      try {
        await this.#deliver(Buffer.from(next.batch.bytes).toString('base64'));
      } catch {
        // The tab has ended or is loading, which the member reports. Its links may have lost chunks.
        this.#dropAll();
      }
      for (const link of next.senders) {
        if (this.#batches.some(({ senders }) => senders.has(link))) continue;
        link.backlogBytes = 0;
        link.socket.resume();
      }
    }
    this.#isDelivering = false;
  }
}
