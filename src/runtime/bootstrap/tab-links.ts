import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../clock.ts';
import { LocalLinks, type LocalLinksChoice } from '../link/local-links.ts';
import type { Link, LinkNegotiation } from '../link/link.ts';
import type { BroadcastMessage } from './broadcast-message.ts';
import { newPageId } from './page-id.ts';
import type { TabChannel } from './tab-channel.ts';
import { pageLocks } from '../page-locks.ts';
import { aborted, throwIfAborted } from '../wait.ts';

export type TabLinksConfig = {
  /** Timeout from the first signal to an open link. */
  readonly linkMs: number;
  /** A page that does not answer for this long is frozen, or gone. */
  readonly answerMs: number;
  /** Maximum number of newcomers' links being opened at once; further ones are refused, and ask again. */
  readonly incomingCountMax: number;
};

export type TabLinksOptions = {
  readonly network: string;
  readonly page: string;
  readonly localLinks: LocalLinksChoice;
  readonly channel: TabChannel;
  readonly clock: Clock;
  readonly config: TabLinksConfig;
  /** Whether links of newcomers are accepted. */
  readonly mayAccept: () => boolean;
  readonly onLink: (link: Link) => void;
};

/** A link that is being opened. */
type Call = { readonly negotiation: LinkNegotiation; readonly onAnswer: () => void };

/** Two pages on one machine need no ICE servers. */
const NO_ICE_SERVERS: readonly RTCIceServer[] = [];

/**
 * Opens links between pages of one browser, with signals over their channel. Every attempt has a session of its own,
 * so that late signals of an older one do no harm.
 */
export class TabLinks {
  readonly #options: TabLinksOptions;
  readonly #local: LocalLinks;
  /** Links that are being opened, by the other page and the session. */
  readonly #calls = new Map<string, Call>();
  readonly #stop: () => void;
  #incomingCount = 0;
  #isClosed = false;

  constructor(options: TabLinksOptions) {
    this.#options = options;
    const { network, page, localLinks, clock, mayAccept, onLink } = options;
    this.#local = new LocalLinks({
      network,
      name: page,
      mode: localLinks,
      clock,
      mayAccept,
      isLocalFirst: () => false,
      isHere: () => (pageLocks() ? Promise.resolve(true) : null), // The channel never leaves this browser.
      onLink,
    });
    this.#stop = options.channel.listen(message => this.#take(message));
  }

  /** Rejects with `TabringError` `unreachable` or `aborted`. */
  async call(to: string, signal: AbortSignal): Promise<Link> {
    throwIfAborted(signal);
    if (this.#isClosed) throw aborted();
    const { channel, clock, config } = this.#options;
    const session = newPageId();
    let type: 'call' | 'signal' = 'call';
    const negotiation = this.#local.negotiate(to, {
      isInitiator: true,
      iceServers: NO_ICE_SERVERS,
      timeoutMs: config.linkMs,
      onSignal: data => {
        channel.post({ type, to, session, data });
        type = 'signal';
      },
    });
    const cancel = (): void => negotiation.cancel();
    signal.addEventListener('abort', cancel, { once: true });
    const stopWaiting = clock.after(config.answerMs, cancel);
    this.#calls.set(keyOf(to, session), { negotiation, onAnswer: stopWaiting });
    try {
      return await negotiation.link;
    } catch (cause) {
      throwIfAborted(signal);
      if (this.#isClosed) throw aborted();
      if (cause instanceof TabringError && cause.code !== 'aborted') throw cause;
      const text = 'no link could be opened: the other tab did not answer, or refused';
      throw new TabringError('unreachable', text, { cause });
    } finally {
      stopWaiting();
      signal.removeEventListener('abort', cancel);
      this.#calls.delete(keyOf(to, session));
    }
  }

  /** Cancels links that are being opened. Open links stay. */
  close(): void {
    this.#isClosed = true;
    this.#stop();
    this.#local.close();
    for (const { negotiation } of this.#calls.values()) negotiation.cancel();
  }

  #take(message: BroadcastMessage): void {
    if (message.type === 'call') return this.#onCall(message);
    if (message.type !== 'signal' && message.type !== 'refuse') return;
    const call = this.#calls.get(keyOf(message.from, message.session));
    if (call === undefined) return; // Late: its session has ended.
    call.onAnswer();
    if (message.type === 'refuse') call.negotiation.cancel();
    else call.negotiation.signal(message.data);
  }

  #onCall({ from, session, data }: BroadcastMessage & { type: 'call' }): void {
    const { channel, config, mayAccept } = this.#options;
    const key = keyOf(from, session);
    if (this.#calls.has(key)) return;
    if (!mayAccept() || this.#incomingCount >= config.incomingCountMax) {
      return channel.post({ type: 'refuse', to: from, session });
    }
    const negotiation = this.#local.negotiate(from, {
      isInitiator: false,
      iceServers: NO_ICE_SERVERS,
      timeoutMs: config.linkMs,
      onSignal: answer => channel.post({ type: 'signal', to: from, session, data: answer }),
    });
    this.#calls.set(key, { negotiation, onAnswer: () => {} });
    this.#incomingCount++;
    negotiation.signal(data);
    void this.#finishIncoming(key, negotiation);
  }

  async #finishIncoming(key: string, negotiation: LinkNegotiation): Promise<void> {
    try {
      const link = await negotiation.link;
      if (this.#isClosed) link.close();
      else this.#options.onLink(link);
    } catch {
      // The newcomer sees the failure, and tries another member.
    } finally {
      this.#incomingCount--;
      this.#calls.delete(key);
    }
  }
}

function keyOf(page: string, session: string): string {
  return `${page}/${session}`;
}
