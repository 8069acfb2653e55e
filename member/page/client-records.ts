/**
 * What the command and a tab tell each other about WebSocket clients. Records travel in batches over the DevTools
 * pipe, because a call for each chunk would be too slow for a change that goes to 2,000 clients.
 */
export const RECORDS = {
  /** To the tab: a client has connected. */
  open: 0,
  /** Both ways: a chunk of `value` bytes follows. */
  chunk: 1,
  /** Both ways: the link has ended. */
  close: 2,
  /** To the tab: the network has taken `value` bytes. */
  sent: 3,
  /** To the command: the client has proved its device. */
  proved: 4,
  /** To the command: the tab has `value` gateways that accept clients. */
  accepting: 5,
  /** To the command: the page has loaded anew, and knows no links. */
  reset: 6,
} as const;

export type RecordType = (typeof RECORDS)[keyof typeof RECORDS];

export type ClientRecord = {
  readonly type: RecordType;
  readonly link: number;
  readonly value: number;
  readonly chunk: Uint8Array;
};

/** A type, and two unsigned integers of 32 bits: the link and the value. */
const HEADER_BYTES = 9;

/** A batch of this size takes no further record. */
const BATCH_BYTES_FULL = 2 ** 20;

/** Collects records into one batch. */
export class Batch {
  #bytes = new Uint8Array(4_096);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  get isFull(): boolean {
    return this.#length >= BATCH_BYTES_FULL;
  }

  /** `content`: the chunk, or the value of any other record. */
  add(type: RecordType, link: number, content: Uint8Array | number = 0): void {
    const isFrame = typeof content !== 'number';
    const start = this.#length;
    this.#length += HEADER_BYTES + (isFrame ? content.length : 0);
    if (this.#length > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(this.#length, 2 * this.#bytes.length));
      larger.set(this.#bytes);
      this.#bytes = larger;
      this.#view = new DataView(larger.buffer);
    }
    this.#view.setUint8(start, type);
    this.#view.setUint32(start + 1, link);
    this.#view.setUint32(start + 5, isFrame ? content.length : content);
    if (isFrame) this.#bytes.set(content, start + HEADER_BYTES);
  }
}

/** The records of a batch. Their chunks share its memory. Clients never write a batch, only the chunks in it. */
export function* recordsOf(batch: Uint8Array): Generator<ClientRecord> {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.length);
  for (let start = 0; start < batch.length;) {
    const type = view.getUint8(start) as RecordType;
    const link = view.getUint32(start + 1);
    const value = view.getUint32(start + 5);
    const end = start + HEADER_BYTES + (type === RECORDS.chunk ? value : 0);
    yield { type, link, value, chunk: batch.subarray(start + HEADER_BYTES, end) };
    start = end;
  }
}
