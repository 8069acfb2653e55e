import { fromBase64, toBase64 } from '../../src/kit/bytes.ts';
import {
  BaseChannel,
  UNPROVED_FRAME_BYTES_MAX,
} from '../../src/services/access/channels/base-channel.ts';
import type { Acceptor, Channel } from '../../src/services/access/channels/channel.ts';
import { Batch, RECORDS, recordsOf, type RecordType } from './client-records.ts';

type Post = (type: RecordType, content?: Uint8Array | number) => void;

/** The tab's end of a WebSocket that the command holds. */
class BridgedChannel extends BaseChannel {
  readonly kind = 'websocket';
  readonly binding: string;
  unsentBytes = 0;
  readonly #post: Post;

  constructor(binding: string, post: Post) {
    super(UNPROVED_FRAME_BYTES_MAX);
    this.binding = binding;
    this.#post = post;
  }

  override get frameBytesMax(): number {
    return super.frameBytesMax;
  }

  override set frameBytesMax(bytes: number) {
    super.frameBytesMax = bytes;
    if (bytes > UNPROVED_FRAME_BYTES_MAX) this.#post(RECORDS.proved);
  }

  /** Takes a record of the command. */
  take(type: RecordType, value: number, chunk: Uint8Array): void {
    if (type === RECORDS.chunk) this.received(chunk);
    else if (type === RECORDS.sent) this.unsentBytes -= value;
    else this.ended();
  }

  protected write(chunk: Uint8Array): void {
    this.unsentBytes += chunk.length;
    this.#post(RECORDS.chunk, chunk);
  }

  protected release(): void {
    this.#post(RECORDS.close);
  }
}

/** The tab's side of `--serve-clients`: turns batches of records into channels for the page's gateway. */
export class TabClients {
  readonly #url: string;
  readonly #send: (batch: string) => void;
  readonly #channels = new Map<number, BridgedChannel>();
  /** The gateway that began to accept last gets the new clients. */
  #gateways: readonly { readonly onChannel: (channel: Channel) => void }[] = [];
  #batch: Batch | null = null;

  /** `send` passes a batch in Base64 to the command. */
  constructor(url: string, send: (batch: string) => void) {
    this.#url = url;
    this.#send = send;
    this.#post(RECORDS.reset, 0);
  }

  readonly acceptor: Acceptor = onChannel => {
    const gateway = { onChannel };
    this.#gateways = [...this.#gateways, gateway];
    this.#post(RECORDS.accepting, 0, this.#gateways.length);
    return () => {
      this.#gateways = this.#gateways.filter(other => other !== gateway);
      this.#post(RECORDS.accepting, 0, this.#gateways.length);
    };
  };

  /** Takes a batch in Base64 from the command. */
  take(batch: string): void {
    for (const { type, link, value, chunk } of recordsOf(fromBase64(batch))) {
      try {
        if (type === RECORDS.open) this.#open(link);
        else this.#channels.get(link)?.take(type, value, chunk);
      } catch (error) {
        // A listener that throws must not cost the other clients their chunks.
        this.#channels.get(link)?.close();
        reportError(error);
      }
    }
  }

  #open(link: number): void {
    const channel = new BridgedChannel(this.#url, (type, content) => {
      if (type === RECORDS.close) this.#channels.delete(link);
      this.#post(type, link, content);
    });
    this.#channels.set(link, channel);
    const gateway = this.#gateways.at(-1);
    if (gateway) gateway.onChannel(channel);
    else channel.close();
  }

  #post(type: RecordType, link: number, content?: Uint8Array | number): void {
    if (this.#batch === null) {
      this.#batch = new Batch();
      // A task, not a microtask: the answers to many clients are separate microtasks.
      setTimeout(() => this.#flush());
    }
    this.#batch.add(type, link, content);
    if (this.#batch.isFull) this.#flush();
  }

  #flush(): void {
    const batch = this.#batch;
    this.#batch = null;
    if (batch !== null) this.#send(toBase64(batch.bytes));
  }
}
