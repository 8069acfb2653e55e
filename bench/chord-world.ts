import type { PeerId } from '../src/core/kernel/machine.ts';
import { EventQueue } from '../src/simulation/world/event-queue.ts';
import { Network, type SimulatedNetwork } from '../src/simulation/world/network.ts';
import { Random } from '../src/simulation/world/random.ts';
import { ChordPeer, type ChordInput, type ChordMessage, type ChordOut } from './chord.ts';
import { ClaimMeter } from './claims.ts';
import type { Happening } from './schedule.ts';

/** From the last word of a peer until a neighbour suspects it, as of tabring's detector. */
const DETECT_MS = [1_400, 1_700] as const;

/** Who sends to somebody dead finds out after this: the patience of tabring's detector. */
const SILENCE_MS = 1_000;

/** What the bootstrap takes to name a contact, and how often it is asked when there is none. */
const CONTACT_MS = 200;
const CONTACT_RETRY_MS = 100;

/**
 * Chord peers in virtual time: the happenings of a schedule, the latencies of `Network`, and a
 * failure detector with the delays of tabring's. The same seed gives the same run.
 */
export class ChordWorld {
  /** What peers claim for themselves; and what lookups are answered with. */
  readonly ranges = new ClaimMeter();
  readonly answers = new ClaimMeter();
  messageCount = 0;
  readonly #peers = new Map<number, ChordPeer>();
  readonly #queue = new EventQueue<() => void>();
  readonly #network: Network;
  readonly #random: Random;
  readonly #timers = new Map<string, number>();
  /** Until when what one says to the other is held back, and what is held. */
  readonly #held = new Map<string, (() => void)[]>();
  readonly #lastArrivalMs = new Map<string, number>();
  #nowMs = 0;
  #nextTimer = 1;

  constructor(seed: number, network: SimulatedNetwork) {
    // As `Simulation` does: so each pair of peers draws the same latency here and there.
    const random = new Random(seed);
    this.#network = new Network(network, random.fork().below(2 ** 32));
    this.#random = random;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  play(happenings: readonly Happening[]): void {
    for (const happening of happenings) {
      this.#queue.push(happening.atMs, () => this.#happen(happening));
    }
  }

  runTo(endMs: number): void {
    while (this.#queue.nextMs <= endMs) {
      const next = this.#queue.pop();
      if (!next) break;
      this.#nowMs = next.atMs;
      next.item();
    }
    this.#nowMs = endMs;
  }

  /** Peers whose successor or predecessor is not the live peer next to it. */
  get misplacedCount(): number {
    const order = [...this.#peers.values()].sort((a, b) => a.self.position - b.self.position);
    if (order.length === 1) return 0; // It has no predecessor until somebody notifies it.
    return order.filter((peer, i) => {
      const next = order[(i + 1) % order.length];
      return peer.succ?.peer !== next?.self.peer || next?.pred?.peer !== peer.self.peer;
    }).length;
  }

  #happen(happening: Happening): void {
    switch (happening.kind) {
      case 'join': {
        const { peer, position } = happening;
        this.#peers.set(peer, new ChordPeer({ peer, position }));
        return this.#findContact(peer);
      }
      case 'crash':
        return this.#crash(happening.peer);
      case 'suspect':
        return this.#suspect(happening.host, happening.peer, happening.forMs);
    }
  }

  #crash(gone: number): void {
    this.#peers.delete(gone);
    this.ranges.set(gone, null, this.#nowMs);
    this.answers.set(gone, null, this.#nowMs);
    for (const [number, peer] of this.#peers) {
      if (peer.watched.has(gone)) this.#suspectLater(number, gone, this.#detectMs());
      this.#account(number, peer); // An answer that names the dead misleads, but names no claimant.
    }
  }

  #suspect(host: number, peer: number, forMs: number): void {
    if (!this.#peers.has(host) || !this.#peers.has(peer)) return;
    const lane = `${peer}>${host}`;
    if (this.#held.has(lane)) return; // As in the other world: one stall at a time.
    this.#held.set(lane, []);
    const detectMs = this.#detectMs();
    this.#suspectLater(host, peer, detectMs);
    this.#after(detectMs + forMs, () => {
      const held = this.#held.get(lane) ?? [];
      this.#held.delete(lane);
      for (const launch of held) launch();
      if (this.#peers.has(peer)) this.#step(host, { type: 'alive', peer });
    });
  }

  #detectMs(): number {
    return this.#random.between(...DETECT_MS);
  }

  #suspectLater(host: number, peer: number, delayMs: number): void {
    this.#after(delayMs, () => this.#step(host, { type: 'suspect', peer }));
  }

  #findContact(peer: number): void {
    const members = [...this.#peers].filter(([, { succ }]) => succ !== null);
    if (members.length === 0 && this.#peers.size === 1) {
      return this.#step(peer, { type: 'join', contact: null });
    }
    if (members.length === 0) return this.#after(CONTACT_RETRY_MS, () => this.#findContact(peer));
    const [contact] = this.#random.pick(members);
    this.#after(CONTACT_MS, () => this.#step(peer, { type: 'join', contact }));
  }

  #step(number: number, input: ChordInput): void {
    const peer = this.#peers.get(number);
    if (!peer) return;
    peer.step(input, this.#outOf(number));
    this.#account(number, peer);
  }

  #account(number: number, { range, answer }: ChordPeer): void {
    this.ranges.set(number, range && { owner: number, ...range }, this.#nowMs);
    const isThere = answer !== null && this.#peers.has(answer.owner);
    this.answers.set(number, isThere ? answer : null, this.#nowMs);
  }

  #outOf(number: number): ChordOut {
    return {
      send: (to, message) => this.#send(number, to, message),
      setTimer: (name, delayMs) => {
        const key = `${number} ${name}`;
        const token = this.#nextTimer++;
        this.#timers.set(key, token);
        this.#after(delayMs, () => {
          if (this.#timers.get(key) === token) this.#step(number, { type: 'timer', name });
        });
      },
      wantContact: () => this.#findContact(number),
    };
  }

  #send(from: number, to: number, message: ChordMessage): void {
    this.messageCount += 1;
    if (!this.#peers.has(to)) return this.#suspectLater(from, to, SILENCE_MS);
    const lane = `${from}>${to}`;
    const launch = () => {
      const delayMs = this.#network.delayMs(nodeOf(from), nodeOf(to));
      // In order, as over a data channel.
      const arrivalMs = Math.max(this.#nowMs + delayMs, this.#lastArrivalMs.get(lane) ?? 0);
      this.#lastArrivalMs.set(lane, arrivalMs);
      this.#queue.push(arrivalMs, () => this.#step(to, { type: 'message', from, message }));
    };
    const held = this.#held.get(lane);
    if (held) held.push(launch);
    else launch();
  }

  #after(delayMs: number, happening: () => void): void {
    this.#queue.push(this.#nowMs + delayMs, happening);
  }
}

function nodeOf(number: number): { readonly id: PeerId; readonly number: number } {
  return { id: String(number) as PeerId, number };
}
