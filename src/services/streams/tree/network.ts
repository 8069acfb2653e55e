import type { Address, Message, PlacesReply, PlacesRequest } from './messages.ts';

/** Receives the events of a link. */
export interface LinkListener {
  onMessage(message: Message): void;
  /** The other side has closed the link, or it has failed. */
  onClose(): void;
}

/** A reliable, ordered connection between two nodes. */
export interface Link {
  /** Set by the link's current owner. It is not called after `close`, nor from inside a call. */
  listener: LinkListener | null;
  /** Whether the link stays inside one browser, and so uses no uplink. */
  readonly isLocal: boolean;
  /** How long the oldest undelivered message has been in queues. */
  readonly queuedMs: number;
  /** Does nothing once the link has ended. The message must not be changed afterwards. */
  send(message: Message): void;
  /** Ends the link after the messages that have been sent. */
  close(): void;
}

/** All that the tree's logic needs from outside, besides a call of `tick` every `TICK_MS`. */
export interface Network {
  readonly address: Address;
  /** The same for all tabs of one browser. */
  readonly browser: string;
  now(): number;
  random(): number;
  /** Calls back later, with null if no link could be made. */
  connect(to: Address, done: (link: Link | null) => void): void;
  /** Calls back later, with null if the source did not answer. */
  ask(source: Address, request: PlacesRequest, done: (reply: PlacesReply | null) => void): void;
}
