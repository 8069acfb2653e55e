import type { Caller } from './edge.ts';
import type { Address, Message, MessageOf } from './messages.ts';
import type { Link, Network } from './network.ts';
import { isOnPath, type Position } from './position.ts';

/** With its children and its own links, a node stays below a tab's limit of 64 pipes. */
const VISITORS_MAX = 36;
const STANDBYS_MAX = 16;
/** A visitor that neither attaches nor stands by is dropped after this time. */
const VISIT_MS_MAX = 5_000;

interface Visitor {
  readonly sinceMs: number;
  caller: Caller | null;
  /** The visitor's parent, if this node is its spare. */
  standbyFor: Address | null;
}

/** What the lobby needs of its node. */
export interface LobbyHost {
  readonly epoch: number;
  readonly position: Position;
  /** The number of children of one failed parent that the node could take. */
  rescueCount(): number;
  info(caller: Caller): MessageOf<'info'>;
  /** Returns true if it has taken the link over. */
  admit(caller: Caller, attach: MessageOf<'attach'>): boolean;
}

/** The incoming links of viewers that are not children: those that probe, and those that keep a spare. */
export class Lobby {
  readonly #network: Network;
  readonly #host: LobbyHost;
  readonly #visitors = new Map<Link, Visitor>();
  #toldPath: readonly Address[] = [];

  constructor(network: Network, host: LobbyHost) {
    this.#network = network;
    this.#host = host;
  }

  accept(link: Link): void {
    if (this.#visitors.size >= VISITORS_MAX) return link.close();
    const visitor: Visitor = { sinceMs: this.#network.now(), caller: null, standbyFor: null };
    this.#visitors.set(link, visitor);
    link.listener = {
      onMessage: message => this.#onMessage(link, visitor, message),
      onClose: () => this.#visitors.delete(link),
    };
  }

  /** Call it each second. */
  update(nowMs: number): void {
    const { path } = this.#host.position;
    for (const [link, { sinceMs, standbyFor }] of this.#visitors) {
      if (standbyFor === null) {
        if (nowMs - sinceMs > VISIT_MS_MAX) this.#drop(link);
      } else if (this.#host.rescueCount() === 0) this.#drop(link);
      else if (path !== this.#toldPath) link.send({ type: 'standing', path });
    }
    this.#toldPath = path;
  }

  close(): void {
    for (const link of this.#visitors.keys()) this.#drop(link);
  }

  #onMessage(link: Link, visitor: Visitor, message: Message): void {
    const { caller } = visitor;
    if (message.type === 'probe' && message.epoch === this.#host.epoch) {
      visitor.caller = { link, address: message.address, isLocal: link.isLocal };
      link.send(this.#host.info(visitor.caller));
    } else if (message.type === 'standby' && caller) {
      this.#onStandby(caller, visitor, message.parent);
    } else if (message.type === 'attach' && caller) {
      if (this.#host.admit(caller, message)) this.#visitors.delete(link);
      else link.send({ type: 'refused' });
    } else {
      this.#drop(link); // The viewer follows another epoch, or breaks the protocol.
    }
  }

  #onStandby({ link, address }: Caller, visitor: Visitor, parent: Address): void {
    const { path } = this.#host.position;
    visitor.standbyFor = null;
    const others = [...this.#visitors.values()].filter(({ standbyFor }) => standbyFor !== null);
    // Siblings are orphaned together, so they must not count on the same place.
    const siblings = others.filter(({ standbyFor }) => standbyFor === parent);
    const isFull = others.length >= STANDBYS_MAX || siblings.length >= this.#host.rescueCount();
    if (isFull || isOnPath(path, address)) return this.#drop(link);
    visitor.standbyFor = parent;
    link.send({ type: 'standing', path });
  }

  #drop(link: Link): void {
    this.#visitors.delete(link);
    link.close();
  }
}
