import { TabringError } from '../../../kit/errors.ts';
import { Deferred, unlessAborted, withSignals } from '../../../kit/waiting.ts';
import { BaseChannel, FRAME_BYTES_MAX } from './base-channel.ts';
import type { Channel, Dialer } from './channel.ts';
import { checkClientsUrl } from './clients-url.ts';

/** What the browser's `WebSocket` and that of the package `ws` have in common. */
export interface WebSocketLike {
  binaryType: string;
  readonly bufferedAmount: number;
  send(data: Uint8Array<ArrayBuffer>): void;
  close(): void;
  addEventListener(type: 'message', listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: 'open' | 'close' | 'error', listener: () => void): void;
}

export type WebSocketClass = new (url: string) => WebSocketLike;

export type WebSocketDialerOptions = {
  /** The `--clients-url` of an always-on peer. */
  readonly url: string;
  /** Default: the global class. */
  readonly WebSocket?: WebSocketClass | undefined;
};

/**
 * Dials an always-on peer. `dial` rejects with `unreachable` or `aborted`. Closing leaves the open channels open.
 * Throws `invalid-argument` or `unsupported`.
 */
export function webSocketDialer(options: WebSocketDialerOptions): Dialer {
  const url = checkClientsUrl('url', options.url);
  const Socket: WebSocketClass | undefined = options.WebSocket ?? globalThis.WebSocket;
  if (typeof Socket !== 'function') {
    const text = "there is no WebSocket class here: pass that of the package 'ws' as `WebSocket`";
    throw new TabringError('unsupported', text);
  }
  const closing = new AbortController();
  return {
    dial: signal =>
      withSignals([signal, closing.signal], async (either): Promise<Channel> => {
        await unlessAborted(Promise.resolve(), either);
        const channel = new WebSocketChannel(new Socket(url), url);
        await unlessAborted(channel.opened.reached, either).catch((error: unknown) => {
          channel.close();
          throw error;
        });
        return channel;
      }),
    close: () => closing.abort(),
  };
}

/** One binary message is one chunk. */
class WebSocketChannel extends BaseChannel {
  readonly kind = 'websocket';
  readonly binding: string;
  readonly opened = new Deferred<void>();
  readonly #socket: WebSocketLike;

  constructor(socket: WebSocketLike, url: string) {
    super(FRAME_BYTES_MAX);
    this.binding = url;
    this.#socket = socket;
    socket.binaryType = 'arraybuffer';
    socket.addEventListener('open', () => this.opened.reach());
    socket.addEventListener('close', () => this.ended());
    socket.addEventListener('error', () => this.ended());
    socket.addEventListener('message', ({ data }) => {
      if (data instanceof ArrayBuffer) this.received(new Uint8Array(data));
      else this.ended();
    });
  }

  get unsentBytes(): number {
    return this.#socket.bufferedAmount;
  }

  protected write(chunk: Uint8Array<ArrayBuffer>): void {
    this.#socket.send(chunk);
  }

  protected release(): void {
    const text = `no gateway accepts clients at ${this.binding}`;
    this.opened.fail(new TabringError('unreachable', text));
    this.#socket.close();
  }
}
