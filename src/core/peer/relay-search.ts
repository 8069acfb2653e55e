import type { PeerId } from '../kernel/machine.ts';
import { RELAY_DEPTH_MAX, type RelayHello } from '../ring/relay-message.ts';
import type { PeerOutbox } from './outbox.ts';

const ROUND_MS = 500;

/** The rounds in which peers are asked. Late ones find the links that relays were asked to make. */
const ROUNDS = new Set([0, 1, 2, 3, 4, 6, 9, 12]);
const LAST_ROUND = 12;

/** From this round on two relays are asked to make a link, and the other side searches too. */
const DIAL_ROUND = 2;

/** From this round on a leg may be a relayed link itself. */
const NESTED_ROUND = 3;

/** Maximum number of peers asked in one round. */
const ASKED_COUNT_MAX = 16;

type Way = NonNullable<RelayHello['way']>;

export type RelaySearchPorts = {
  /** Whether the peer has no link that works. */
  isMissing(peer: PeerId): boolean;
  /** The peers that have a working link of less than this depth, the most promising relays first. */
  candidates(depth: number): PeerId[];
  isAlwaysOn(peer: PeerId): boolean;
  sayHello(relay: PeerId, hello: Pick<RelayHello, 'to' | 'depth' | 'way'>): void;
  /** Asks the other side of the negotiation to search among its own links. */
  askOtherSide(peer: PeerId): void;
};

/**
 * Looks for relays, in rounds that cost more and more. The always-on peer is asked alone first. Among the others the
 * fastest wins.
 */
export class RelaySearch {
  readonly #ports: RelaySearchPorts;
  readonly #out: Pick<PeerOutbox, 'setTimer'>;
  readonly #searches = new Map<PeerId, { round: number; readonly way: Way | null }>();

  constructor(ports: RelaySearchPorts, out: Pick<PeerOutbox, 'setTimer'>) {
    this.#ports = ports;
    this.#out = out;
  }

  /** `way`: how signals reach the peer; null if no relay is to make a link for this search. */
  start(peer: PeerId, way: Way | null): void {
    const known = this.#searches.get(peer);
    if (known && (known.way || !way)) return;
    if (this.#searches.size === 0) this.#out.setTimer('relay.search', ROUND_MS);
    this.#searches.set(peer, { round: 0, way });
    this.#ask(peer, 0, way);
  }

  stop(peer: PeerId): void {
    this.#searches.delete(peer);
  }

  onTimer(): void {
    for (const [peer, search] of this.#searches) {
      search.round += 1;
      if (search.round > LAST_ROUND || !this.#ports.isMissing(peer)) this.stop(peer);
      else if (ROUNDS.has(search.round)) this.#ask(peer, search.round, search.way);
    }
    if (this.#searches.size > 0) this.#out.setTimer('relay.search', ROUND_MS);
  }

  #ask(to: PeerId, round: number, way: Way | null): void {
    const { candidates, isAlwaysOn, sayHello, askOtherSide } = this.#ports;
    const depth = round < NESTED_ROUND ? 1 : RELAY_DEPTH_MAX;
    const all = candidates(depth).filter(peer => peer !== to);
    const first = round === 0 ? all.filter(isAlwaysOn) : [];
    const asked = (first.length > 0 ? first : all).slice(0, ASKED_COUNT_MAX);
    if (way && round === DIAL_ROUND) askOtherSide(to);
    for (const [i, relay] of asked.entries()) {
      const isChosen = round >= DIAL_ROUND && (i === 0 || i === round % asked.length);
      sayHello(relay, { to, depth, ...(way && (isChosen || isAlwaysOn(relay)) && { way }) });
    }
  }
}
