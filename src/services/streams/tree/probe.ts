import type { Address, Message, MessageOf } from './messages.ts';
import type { Link, Network } from './network.ts';

/** Receives the events of a probe. */
export interface ProbeListener {
  /** Called for each message, after `info` has been recorded. */
  onMessage(probe: Probe, message: Message): void;
  /** No link could be made, or it has ended. */
  onClose(probe: Probe): void;
}

/** A viewer's link to another node, from dialling on. Its owner changes as it becomes a spare or the parent. */
export class Probe {
  readonly address: Address;
  readonly sinceMs: number;
  listener: ProbeListener;
  /** The node's answer to the probe. */
  info: MessageOf<'info'> | null = null;
  /** The shortest time that the node has taken to answer. */
  roundTripMs = Infinity;
  readonly #network: Network;
  readonly #epoch: number;
  #link: Link | null = null;
  #askedAtMs: number | null = null;
  #isClosed = false;

  constructor(network: Network, to: { address: Address; epoch: number }, listener: ProbeListener) {
    this.address = to.address;
    this.sinceMs = network.now();
    this.listener = listener;
    this.#network = network;
    this.#epoch = to.epoch;
    network.connect(to.address, link => this.#onLink(link));
  }

  send(message: Message): void {
    this.#link?.send(message);
  }

  /** Sends a message that the node answers at once, and times the answer. */
  ask(message: Message): void {
    this.#askedAtMs = this.#network.now();
    this.send(message);
  }

  askForInfo(): void {
    this.ask({ type: 'probe', epoch: this.#epoch, address: this.#network.address });
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.close();
  }

  #onLink(link: Link | null): void {
    if (this.#isClosed) return link?.close();
    if (!link) return this.listener.onClose(this);
    this.#link = link;
    link.listener = {
      onMessage: message => this.#onMessage(message),
      onClose: () => this.listener.onClose(this),
    };
    this.askForInfo();
  }

  #onMessage(message: Message): void {
    if (message.type === 'info') this.info = message;
    if (this.#askedAtMs !== null && (message.type === 'info' || message.type === 'status')) {
      this.roundTripMs = Math.min(this.roundTripMs, this.#network.now() - this.#askedAtMs);
      this.#askedAtMs = null;
    }
    this.listener.onMessage(this, message);
  }
}
