import { packetBytes } from '../../../src/services/streams/frame.ts';
import { newAddress } from '../../../src/services/streams/tree/address.ts';
import { TICK_MS } from '../../../src/services/streams/tree/limits.ts';
import type {
  Address,
  Message,
  PlacesReply,
  PlacesRequest,
} from '../../../src/services/streams/tree/messages.ts';
import type { Link, LinkListener, Network } from '../../../src/services/streams/tree/network.ts';
import type { Node } from '../../../src/services/streams/tree/ring-network.ts';
import { PART_BYTES, partBytesOf, pieceBytes } from '../../../src/services/streams/tree/wire.ts';
import type { PeerId } from '../../../src/index.ts';
import { Clock, type Task } from './clock.ts';
import { UploadCheck } from './upload-check.ts';

/*
 * A light model of pipes. Each tab has an uplink and a downlink that send one message at a time, and
 * a latency to the middle of the network. Messages are passed as objects, and only their size counts.
 */
const PIPES_MAX = 64;
/** The unused links that the ring keeps open. */
const LINKS_KEPT = 8;
/** The ring suspects a silent peer after this time, which ends its pipes. */
const DETECTION_MS = 1_800;
const FAILED_CONNECT_MS = 4_000;
const FAILED_REQUEST_MS = 2_000;
const JITTER_MS = 8;
/** The share of messages that need a retransmission, which holds up the pipe for a round trip or more. */
const LOSS_RATIO = 0.002;
/** The share of pairs of tabs that cannot link. */
const UNLINKABLE_RATIO = 0.02;
/** The headers of SCTP, DTLS, UDP and IP. */
const WIRE_FACTOR = 1.08;
const CONTROL_BYTES: Partial<Record<Message['type'], number>> = {
  beat: 20,
  report: 900,
  info: 900,
};

const SLOW_KBPS = 1_000;

function bytesOf(message: Message): number {
  if (message.type === 'packet') return packetBytes(message);
  return message.type === 'piece' ? pieceBytes(message) : (CONTROL_BYTES[message.type] ?? 400);
}

export interface Line {
  uplinkKbps: number;
  downlinkKbps: number;
  /** Tabs with the same name have local pipes. */
  readonly browser?: string;
}

/** All tabs of one run. */
export class Internet {
  readonly clock = new Clock();
  readonly tabs = new Map<Address, Tab>();
  readonly random: () => number;
  connects = 0;
  requests = 0;
  /** The longest queue of a pipe whose ends both run. */
  queuedMsMax = 0;

  constructor(random: () => number) {
    this.random = random;
  }

  between(min: number, max: number): number {
    return min + (max - min) * this.random();
  }
}

/** One tab, and the network as its node sees it. */
export class Tab implements Network {
  readonly peer: PeerId;
  readonly address: Address;
  readonly browser: string;
  readonly internet: Internet;
  readonly line: Line;
  readonly latencyMs: number;
  readonly upload: UploadCheck;
  readonly ends = new Set<End>();
  isRunning = true;
  uplinkFreeAtMs = 0;
  downlinkFreeAtMs = 0;
  readonly #index: number;
  readonly #clockOffsetMs: number;
  #node: Node | null = null;
  #linked: Tab[] = [];
  /** What happens while the tab is stopped waits here. */
  #deferred: (() => void)[] = [];

  constructor(internet: Internet, line: Line, budgetKbps: number) {
    this.upload = new UploadCheck(budgetKbps);
    this.internet = internet;
    this.line = line;
    this.#index = internet.tabs.size;
    this.peer = `tab-${this.#index}` as PeerId;
    this.address = newAddress(this.peer, internet);
    this.browser = line.browser ?? this.address;
    this.latencyMs = Math.round(internet.between(5, 30));
    this.#clockOffsetMs = Math.round(internet.between(0, 1e6));
    internet.tabs.set(this.address, this);
  }

  start(node: Node): void {
    this.#node = node;
    this.internet.clock.every(TICK_MS, this.internet.between(1, TICK_MS), () => {
      if (this.isRunning) this.#node?.tick();
      return this.#node !== null;
    });
  }

  /** Stops the tab without notice, for good or for a time. */
  halt(durationMs = Infinity): void {
    const { clock } = this.internet;
    this.isRunning = false;
    if (durationMs === Infinity) this.#node = null;
    else clock.after(durationMs, () => this.#resume());
    if (durationMs <= DETECTION_MS) return;
    clock.after(DETECTION_MS, () => {
      for (const end of this.ends) for (const side of [end, end.other]) side.run(null);
    });
  }

  /** Runs the callback now, or when the tab resumes. */
  whenRunning(callback: () => void): void {
    if (this.isRunning) callback();
    else if (this.#node) this.#deferred.push(callback);
  }

  now(): number {
    return this.internet.clock.nowMs + this.#clockOffsetMs;
  }

  random(): number {
    return this.internet.random();
  }

  /** Signalling over the ring, ICE and DTLS take 250 to 650 ms. Over a recent link, a pipe takes two round trips. */
  connect(to: Address, done: (link: Link | null) => void): void {
    const { internet } = this;
    const target = internet.tabs.get(to)!;
    const isLocal = target.browser === this.browser;
    internet.connects++;
    const isLinked = this.#linked.includes(target) && target.#linked.includes(this);
    const setupMs = isLinked ? 4 * (this.latencyMs + target.latencyMs) : internet.between(250, 650);
    internet.clock.after(isLocal ? 10 : setupMs, () => {
      const isBusy = Math.max(this.ends.size, target.ends.size) >= PIPES_MAX;
      if (isBusy || !this.isRunning || !target.isRunning || !(isLocal || this.#canLink(target))) {
        return this.#later(isBusy ? 1 : FAILED_CONNECT_MS, () => done(null));
      }
      this.#linked = [...this.#linked.slice(1 - LINKS_KEPT), target];
      target.#linked = [...target.#linked.slice(1 - LINKS_KEPT), this];
      const near = new End(this, target, null);
      target.#node!.accept(near.other);
      done(near);
    });
  }

  /** A request and its reply each take several hops of the ring. */
  ask(source: Address, request: PlacesRequest, done: (reply: PlacesReply | null) => void): void {
    const { internet } = this;
    const target = internet.tabs.get(source)!;
    internet.requests++;
    internet.clock.after(internet.between(60, 180), () => {
      const reply = (target.isRunning && target.#node?.answer?.(request)) || null;
      this.#later(reply ? internet.between(60, 180) : FAILED_REQUEST_MS, () => done(reply));
    });
  }

  #later(delayMs: number, callback: () => void): void {
    this.internet.clock.after(delayMs, () => this.whenRunning(callback));
  }

  #resume(): void {
    this.isRunning = true;
    this.#node?.tick(); // The worst order: the timer fires before the waiting messages are read.
    for (const callback of this.#deferred.splice(0)) callback();
  }

  #canLink(other: Tab): boolean {
    const [low, high] = [Math.min(this.#index, other.#index), Math.max(this.#index, other.#index)];
    const hash = Math.imul(Math.imul(low + 1, 0x9e3779b1) ^ (high * 7919), 0x85ebca6b) >>> 0;
    return hash / 2 ** 32 >= UNLINKABLE_RATIO;
  }
}

/** One end of a pipe. As a task it receives a message, or null for the end of the pipe. */
class End implements Link, Task<Message | null> {
  listener: LinkListener | null = null;
  readonly isLocal: boolean;
  readonly other: End;
  readonly #from: Tab;
  readonly #to: Tab;
  readonly #clock: Clock;
  readonly #latencyMs: number;
  #isOpen = true;
  #arrivesAtMs = 0;
  /** For each unconfirmed message: when it was sent, and when its confirmation is back. */
  readonly #flight: number[] = [];
  /** The part of `#flight` that is in use. Reusing the array spares the garbage collector. */
  #head = 0;
  #tail = 0;
  /** The bitrate in the latest status sent. Only a parent sends one. */
  #kbps: number | null = null;

  constructor(from: Tab, to: Tab, other: End | null) {
    this.#from = from;
    this.#to = to;
    this.#clock = from.internet.clock;
    this.isLocal = from.browser === to.browser;
    this.#latencyMs = this.isLocal ? 1 : from.latencyMs + to.latencyMs;
    this.other = other ?? new End(to, from, this);
    from.ends.add(this);
  }

  get queuedMs(): number {
    const sentAtMs = this.#oldestInFlight();
    if (sentAtMs === undefined) return 0;
    return Math.max(0, this.#clock.nowMs - sentAtMs - 2 * this.#latencyMs);
  }

  send(message: Message): void {
    if (!this.#isOpen) return;
    const bytes = bytesOf(message);
    const isMedia = message.type === 'packet' || message.type === 'piece';
    if (isMedia && !this.isLocal) this.#from.upload.add(bytes, this.#clock.nowMs);
    if (message.type === 'status' && !this.isLocal && message.kbps !== this.#kbps) {
      this.#from.upload.update(this.#kbps === null ? 1 : 0, message.kbps, this.#clock.nowMs);
      this.#kbps = message.kbps;
    }
    // Small parts matter only on a slow line, and each costs the model time.
    const kbps = Math.min(this.#from.line.uplinkKbps, this.#to.line.downlinkKbps);
    const partBytes = kbps < SLOW_KBPS ? partBytesOf(message) : PART_BYTES;
    let rest = bytes;
    for (; rest > partBytes; rest -= partBytes) this.#sendPart({ type: 'beat' }, partBytes);
    this.#sendPart(message, rest);
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#end();
    this.#clock.at(this.#transmit(20), this.other, null);
  }

  run(message: Message | null): void {
    if (!this.#isOpen) return;
    if (!this.#from.isRunning) return this.#from.whenRunning(() => this.run(message));
    if (message) return this.listener?.onMessage(message);
    this.#end();
    this.listener?.onClose();
  }

  #end(): void {
    this.#isOpen = false;
    this.#from.ends.delete(this);
    if (this.#kbps !== null) this.#from.upload.update(-1, this.#kbps, this.#clock.nowMs);
  }

  /** Forgets the confirmed messages, and returns when the oldest other one was sent. */
  #oldestInFlight(): number | undefined {
    const flight = this.#flight;
    while (this.#head < this.#tail && flight[this.#head + 1]! <= this.#clock.nowMs) this.#head += 2;
    if (this.#head === this.#tail) this.#head = this.#tail = 0;
    return this.#tail > 0 ? flight[this.#head] : undefined;
  }

  #sendPart(message: Message, bytes: number): void {
    const { nowMs } = this.#clock;
    const arrivesAtMs = this.#transmit(bytes);
    const confirmedAtMs = this.#to.isRunning ? arrivesAtMs : nowMs + DETECTION_MS;
    this.#oldestInFlight();
    this.#flight[this.#tail++] = nowMs;
    this.#flight[this.#tail++] = (Math.ceil(confirmedAtMs) + this.#latencyMs) | 0;
    const { internet } = this.#from;
    if (this.#to.isRunning && arrivesAtMs - nowMs > internet.queuedMsMax) {
      internet.queuedMsMax = arrivesAtMs - nowMs;
    }
    this.#clock.at(arrivesAtMs, this.other, message);
  }

  #transmit(bytes: number): number {
    const [from, to, { nowMs }] = [this.#from, this.#to, this.#clock];
    if (this.isLocal) return nowMs + 1;
    const bits = bytes * 8 * WIRE_FACTOR;
    from.uplinkFreeAtMs = Math.max(from.uplinkFreeAtMs, nowMs) + bits / from.line.uplinkKbps;
    to.downlinkFreeAtMs = Math.max(to.downlinkFreeAtMs, nowMs) + bits / to.line.downlinkKbps;
    const luck = from.internet.random();
    const extraMs = luck < LOSS_RATIO ? 2 * this.#latencyMs + 50 : luck * JITTER_MS;
    const leftAtMs = Math.max(from.uplinkFreeAtMs, to.downlinkFreeAtMs);
    this.#arrivesAtMs = Math.max(this.#arrivesAtMs, leftAtMs + this.#latencyMs + extraMs);
    return this.#arrivesAtMs;
  }
}
