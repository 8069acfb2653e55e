import { TabringError } from '../../core/kernel/errors.ts';
import { newPageId } from '../bootstrap/page-id.ts';
import type { Clock } from '../clock.ts';
import { openPageChannel } from '../page-channel.ts';
import { aborted } from '../wait.ts';
import { FramedLink } from './framed-link.ts';
import type { Link } from './link.ts';
import { parseLocalMessage, type LocalMessage } from './local-message.ts';
import { LocalPort } from './local-port.ts';
import { portExchange, type PortExchange } from './port-exchange.ts';

/** Timeout for a caller to open the link after the answer: its page may be busy. */
const OPEN_MS = 3_000;

/**
 * Maximum number of links being opened by other pages at once; further calls are ignored, and their callers repeat
 * them.
 */
const INCOMING_COUNT_MAX = 32;

export type LocalInboxOptions = {
  readonly network: string;
  /** The name that other pages call: a peer's id, or a page's id for first contacts. */
  readonly name: string;
  readonly clock: Clock;
  /** Default: that of the page. */
  readonly ports?: PortExchange | null;
  /** Whether calls are accepted now. */
  mayAccept(): boolean;
  onLink(from: string, link: Link): void;
};

/**
 * Opens links to other pages of this browser profile and origin, and accepts their calls. Each name has a channel of
 * its own, so that a call wakes up only the tab that it is for. An answer shows that the other page is in the same
 * browser.
 */
export class LocalInbox {
  readonly #options: LocalInboxOptions;
  readonly #channel: BroadcastChannel;
  /** Functions that cancel links that are being opened. */
  readonly #incoming = new Set<() => void>();

  private constructor(options: LocalInboxOptions, channel: BroadcastChannel) {
    this.#options = options;
    this.#channel = channel;
    channel.onmessage = ({ data }: MessageEvent<unknown>) => {
      const message = parseLocalMessage(data);
      if (message?.type === 'local.call') this.#onCall(message);
    };
  }

  get #ports(): PortExchange | null {
    const { ports = portExchange() } = this.#options;
    return ports;
  }

  /** Opens an inbox; null where pages have no channel to each other. */
  static open(options: LocalInboxOptions): LocalInbox | null {
    const channel = openPageChannel(inboxName(options.network, options.name));
    return channel && new LocalInbox(options, channel);
  }

  /**
   * Opens a link; resolves when the other side has answered. A page in another browser never answers, so only the
   * signal ends the wait. Rejects with `TabringError` `unreachable` or `aborted`.
   */
  call(to: string, signal: AbortSignal): Promise<Link> {
    const { network, name } = this.#options;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(aborted(signal.reason));
      const token = newPageId();
      const channel = openPageChannel(linkName(token));
      const inbox = openPageChannel(inboxName(network, to));
      if (!channel || !inbox) {
        channel?.close();
        inbox?.close();
        return reject(
          new TabringError('unreachable', 'this page cannot reach other tabs of its browser'),
        );
      }
      const abort = (): void => {
        channel.close();
        reject(aborted(signal.reason));
      };
      signal.addEventListener('abort', abort, { once: true });
      channel.onmessage = ({ data }: MessageEvent<unknown>) => {
        const answer = parseLocalMessage(data);
        if (answer?.type !== 'local.accept') return;
        signal.removeEventListener('abort', abort);
        const exchange = answer.hasPorts ? this.#ports : null;
        post(channel, { type: 'local.open', to: answer.by, hasPorts: exchange !== null });
        resolve(this.#openLink(channel, token, exchange));
      };
      post(inbox, { type: 'local.call', from: name, channel: token });
      inbox.close();
    });
  }

  /** Closes the inbox; open links stay. */
  close(): void {
    this.#channel.close();
    for (const end of [...this.#incoming]) end();
  }

  #onCall({ from, channel: token }: LocalMessage & { type: 'local.call' }): void {
    const { clock, mayAccept, onLink } = this.#options;
    if (!mayAccept() || this.#incoming.size >= INCOMING_COUNT_MAX) return;
    const channel = openPageChannel(linkName(token));
    if (!channel) return;
    const by = newPageId();
    const stopWaiting = (): void => {
      cancel();
      this.#incoming.delete(end);
    };
    const end = (): void => {
      stopWaiting();
      channel.close();
    };
    const cancel = clock.after(OPEN_MS, end);
    this.#incoming.add(end);
    channel.onmessage = ({ data }: MessageEvent<unknown>) => {
      const message = parseLocalMessage(data);
      if (message?.type !== 'local.open') return;
      if (message.to !== by) return end(); // The caller chose another page of this name.
      stopWaiting();
      const exchange = message.hasPorts ? this.#ports : null;
      onLink(from, this.#openLink(channel, token, exchange));
    };
    post(channel, { type: 'local.accept', by, hasPorts: this.#ports !== null });
  }

  /** The link begins at once, on the channel, and changes over to a port when both sides have one. */
  #openLink(channel: BroadcastChannel, token: string, exchange: PortExchange | null): Link {
    const port = new LocalPort(channel, this.#options.clock);
    if (exchange) port.changeOver(onPort => exchange.meet(token, onPort));
    return new FramedLink('local', port);
  }
}

function post(channel: BroadcastChannel, message: LocalMessage): void {
  channel.postMessage(message);
}

function inboxName(network: string, name: string): string {
  return `tabring/inbox/${network}/${name}`;
}

function linkName(token: string): string {
  return `tabring/link/${token}`;
}
