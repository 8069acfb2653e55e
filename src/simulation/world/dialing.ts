import type { PeerId, SessionId } from '../../core/kernel/machine.ts';
import type { PeerInput } from '../../core/peer/contract.ts';
import type { Network } from './network.ts';
import type { PeerRun } from './peer-run.ts';

/** A negotiation of a link; `isOver` once either side has given it up. */
type Dialing = {
  readonly from: PeerRun;
  answer: PeerRun | null;
  /** Whether the first answer has arrived; duplicates change nothing. */
  isAnswered: boolean;
  isOver: boolean;
};

/** How long a browser takes to describe its side of a link. */
const DESCRIBE_MS = 3;

/** How long ICE keeps trying pairs of candidates before it reports a failure. */
const DIAL_PATIENCE_MS = 30_000;

/** Interval of attempts between two peers that cannot reach each other. */
const DIAL_RETRY_MS = 250;

/** What negotiations need of their environment. */
export interface DialingWorld {
  now(): number;
  after(delayMs: number, happening: () => void): void;
  step(run: PeerRun, input: PeerInput): void;
  /** Whether WebRTC between the two is blocked. */
  needsTunnel(a: PeerRun, b: PeerRun): boolean;
  open(a: PeerRun, b: PeerRun, session: SessionId): void;
}

/** Negotiations of links, as browsers carry them out: offer, answer, then candidates are tried. */
export class Dialings {
  readonly #network: Network;
  readonly #world: DialingWorld;
  readonly #sessions = new Map<SessionId, Dialing>();

  constructor(network: Network, world: DialingWorld) {
    this.#network = network;
    this.#world = world;
  }

  dial(run: PeerRun, peer: PeerId, session: SessionId): void {
    this.#sessions.set(session, { from: run, answer: null, isAnswered: false, isOver: false });
    this.#describe(run, { type: 'linkSignal', peer, session, data: 'offer' });
  }

  signal(run: PeerRun, peer: PeerId, session: SessionId, data: string): void {
    const dialing = this.#sessions.get(session);
    if (!dialing) return;
    if (data === 'offer') {
      if (dialing.answer === run) return;
      dialing.answer = run;
      return this.#describe(run, { type: 'linkSignal', peer, session, data: 'answer' });
    }
    const { from, answer } = dialing;
    if (!answer || dialing.isAnswered) return;
    dialing.isAnswered = true;
    // The first check of the candidates and the handshake: a round trip each.
    const delayMs = this.#network.delayMs(from, answer) + this.#network.delayMs(answer, from);
    const world = this.#world;
    world.after(delayMs, () => this.#tryToOpen(session, dialing, world.now() + DIAL_PATIENCE_MS));
  }

  cancel(session: SessionId): void {
    const dialing = this.#sessions.get(session);
    if (dialing) dialing.isOver = true;
    this.#sessions.delete(session);
  }

  #describe(run: PeerRun, signal: PeerInput): void {
    this.#world.after(DESCRIBE_MS, () => {
      if (!run.isOver) this.#world.step(run, signal);
    });
  }

  /** Both sides have each other's candidates: ICE keeps trying until one side gives up. */
  #tryToOpen(session: SessionId, dialing: Dialing, untilMs: number): void {
    const { from, answer } = dialing;
    const isPointless = dialing.isOver || !answer || from.isOver || answer.isOver;
    if (isPointless || this.#world.now() > untilMs) return void this.#sessions.delete(session);
    if (!this.#network.canOpen(from, answer) || this.#world.needsTunnel(from, answer)) {
      return this.#world.after(DIAL_RETRY_MS, () => this.#tryToOpen(session, dialing, untilMs));
    }
    this.#sessions.delete(session);
    this.#world.open(from, answer, session);
  }
}
