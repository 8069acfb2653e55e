import { TraceEvent, type PeerId, type TraceEntry } from 'tabring';
import { findRings, SimulatedRing, type RingsFound } from 'tabring/elements/simulation';
import { Random, Simulation, type PeerEvent, type SimulatedPeer } from 'tabring/simulation';
import { counted } from '../frame/words.ts';
import { Crowd } from './crowd.ts';

export const PEER_COUNT_MAX = 500;

/** Interval at which the first peers join. */
const JOIN_MS = 10;
/** Intervals of virtual time at which rings are counted, and events are summed up for the log. */
const LOOK_MS = 50;
const SUM_UP_MS = 500;
/** A number of rings is logged once it has lasted this long. */
const LAST_MS = 300;
/** Messages are counted over this much virtual time. */
const RATE_MS = 2_000;
/** The share of peers that a fault affects. */
const FAULT_SHARE = 0.1;
/** Each transaction writes two or three of these keys. */
const KEYS = ['apple', 'cherry', 'fig', 'lemon', 'pear', 'plum', 'quince'];
/** How long a frozen peer sleeps. */
const FREEZE_MS = 8_000;

export interface WorldOptions {
  /** The same seed and the same actions at the same times give the same run. */
  readonly seed: number;
  /** 1 to `PEER_COUNT_MAX`. */
  readonly peerCount: number;
}

/** The figures that the page shows. Times are virtual. */
export interface Figures {
  readonly nowMs: number;
  readonly peerCount: number;
  /** Of these, peers that have no place yet, or none any more. */
  readonly waitingCount: number;
  /** Found by following successors. */
  readonly ringCount: number;
  /** A ring that goes round the circle more often than once before it closes. */
  readonly isLoopy: boolean;
  readonly branchCount: number;
  /** Pairs of peers of which one suspects the other. */
  readonly suspicionCount: number;
  readonly messagesPerPeerAndSecond: number;
  /**
   * From the first pointer that a merge moved, or from the healing when none was needed, until all
   * were on one ring; null before that.
   */
  readonly lastMergeMs: number | null;
}

/** A simulated ring with its faults and an event log. */
export class World extends EventTarget {
  readonly simulation: Simulation;
  readonly ring: SimulatedRing;
  readonly crowd: Crowd;
  /** Picks the victims of faults, independently of the simulation's own randomness. */
  readonly #random: Random;
  readonly #rates: { readonly atMs: number; readonly messageCount: number }[] = [];
  readonly #sums = new Map<PeerEvent['type'], number>();
  readonly #summedUp = new Set<PeerId>();
  #found: RingsFound = { rings: [], standings: new Map(), branchCount: 0 };
  #waiting: number;
  #lookMs = 0;
  #sumUpMs = 0;
  #ringCount = 0;
  #ringCountSinceMs = 0;
  #toldCount = 0;
  #mergeMs: number | null = null;
  #lastMergeMs: number | null = null;
  /** When the network was last healed. */
  #healMs: number | null = null;

  constructor({ seed, peerCount }: WorldOptions) {
    super();
    this.simulation = new Simulation({ seed, hasCodec: false, slotCount: 16 });
    this.ring = new SimulatedRing(this.simulation);
    this.#random = new Random(seed ^ 0x5eed);
    this.crowd = new Crowd(this.simulation, new Random(seed ^ 0xc0de), text => {
      this.#tell('lifecycle', text);
    });
    this.#waiting = peerCount;
    this.simulation.onEvent.push((host, event) => this.#onEvent(host, event));
  }

  get figures(): Figures {
    const { simulation } = this;
    const { rings, branchCount } = findRings(this.ring.snapshot());
    const peers = simulation.livePeers;
    const suspicions = peers.map(host => host.peer?.detector.suspected.length ?? 0);
    return {
      nowMs: simulation.nowMs,
      peerCount: peers.length,
      waitingCount: peers.length - simulation.memberCount,
      ringCount: rings.length,
      isLoopy: rings.some(({ turnCount }) => turnCount > 1),
      branchCount,
      suspicionCount: suspicions.reduce((sum, count) => sum + count, 0),
      messagesPerPeerAndSecond: this.#messageRate(),
      lastMergeMs: this.#lastMergeMs,
    };
  }

  /** Initial peers that have not been added yet. */
  get expectedCount(): number {
    return this.#waiting;
  }

  /** Whether the network has no partition and no one-way link. */
  get isWhole(): boolean {
    return this.simulation.isWhole;
  }

  /** Lets virtual time pass. */
  run(durationMs: number): void {
    const endMs = this.simulation.nowMs + durationMs;
    while (this.simulation.nowMs < endMs) {
      const stepMs = Math.min(this.#waiting > 0 ? JOIN_MS : LOOK_MS, endMs - this.simulation.nowMs);
      if (this.#waiting > 0) {
        this.#waiting -= 1;
        this.simulation.addPeer();
        if (this.#waiting === 0) this.crowd.start();
      }
      this.simulation.run(stepMs);
      this.#look();
    }
  }

  /** Adds peers all at once, up to `PEER_COUNT_MAX` in total. */
  addPeers(count: number): void {
    const { liveCount } = this.simulation;
    const room = PEER_COUNT_MAX - liveCount - this.#waiting;
    const added = Math.max(0, Math.min(count, room));
    for (let i = 0; i < added; i++) this.simulation.addPeer();
    this.#tell('lifecycle', `${peersThat(added, 'joins', 'join')} at once`);
  }

  /** Crashes a peer without notice; by default a random one. */
  crashOne(peer?: PeerId): void {
    const chosen = peer === undefined ? undefined : this.simulation.hosts.get(peer);
    const [host] = chosen?.peer ? [chosen] : this.#random.sample(this.simulation.livePeers, 1);
    if (!host) return;
    this.simulation.crash(host);
    this.#tell('lifecycle', `peer ${host.number} crashes`);
    this.ring.changed();
  }

  crashMany(): void {
    const hosts = this.#someOf(this.simulation.livePeers);
    for (const host of hosts) this.simulation.crash(host);
    this.#tell('lifecycle', `${peersThat(hosts.length, 'crashes', 'crash')} at once`);
    this.ring.changed();
  }

  /** Partitions the peers at random. */
  cut(partCount: number): void {
    const hosts = this.#random.sample(this.simulation.livePeers, PEER_COUNT_MAX);
    const parts = Array.from({ length: partCount }, (_, part) =>
      hosts.filter((__, i) => i % partCount === part).map(host => host.id),
    );
    this.simulation.partition(parts);
    this.#tell(
      'lifecycle',
      `the network is cut into ${parts.map(part => part.length).join(' + ')}`,
    );
    this.ring.changed();
  }

  /** Ends every cut and every one-way link. */
  heal(): void {
    this.#healMs = this.simulation.nowMs;
    this.simulation.heal();
    this.#tell('lifecycle', 'the network is healed');
    this.ring.changed();
  }

  /** Makes some peers suspect a healthy neighbour. */
  suspectFalsely(): void {
    const fooled = this.#someOf(this.simulation.members).filter(host => {
      const state = host.peer?.ring.state;
      const other = this.#random.next() < 0.5 ? state?.succ : state?.pred;
      return other !== undefined && this.simulation.suspect(host, other.peer);
    });
    this.#tell('lifecycle', `${peers(fooled.length)} will suspect a healthy neighbour`);
  }

  /** Pauses some peers like frozen tabs; they resume with their old state. */
  freeze(): void {
    const hosts = this.#someOf(this.simulation.livePeers);
    for (const host of hosts) this.simulation.pause(host, FREEZE_MS);
    this.#tell(
      'lifecycle',
      `${peersThat(hosts.length, 'freezes', 'freeze')} for ${FREEZE_MS / 1_000} s`,
    );
    this.ring.changed();
  }

  /** Drops the messages of some peers to their successors, but not those in the other direction. */
  makeOneWay(): void {
    const hosts = this.#someOf(this.simulation.members);
    for (const host of hosts) {
      const succ = host.peer?.ring.state.succ;
      if (succ && succ.peer !== host.id) this.simulation.block(host.id, succ.peer);
    }
    this.#tell('lifecycle', `${peers(hosts.length)} can no longer send to the next peer`);
  }

  /** Calls the listener with every line of the log; its times are virtual. */
  on(type: 'trace', listener: (event: TraceEvent) => void): () => void {
    const untyped = listener as (event: Event) => void;
    this.addEventListener(type, untyped);
    return () => this.removeEventListener(type, untyped);
  }

  /** Writes two or three keys in one transaction; by default from a random peer. */
  transact(peer?: PeerId): void {
    const chosen = peer === undefined ? undefined : this.simulation.hosts.get(peer);
    const host = chosen?.peer ? chosen : this.simulation.anyMember(this.#random);
    if (!host) return;
    const keys = this.#random.sample(KEYS, 2 + this.#random.below(2));
    const value = new Uint8Array([this.#random.below(256)]);
    const items = keys.map(key => ({ key, base: null, value }));
    const list = keys.join(' and ').replace(' and ', keys.length > 2 ? ', ' : ' and ');
    this.#tell('store', `peer ${host.number} writes ${list} in one transaction`);
    this.#readAll(host, keys, () => {
      this.simulation.call(host, { type: 'commit', items, attempt: 0 }, ({ type }) => {
        this.#tell('store', `peer ${host.number}: ${ENDS[type] ?? 'timed out'}`);
      });
    });
  }

  /** A read tells a peer the present owners of a key. With outdated ones, the first attempt of a commit would abort. */
  #readAll(host: SimulatedPeer, keys: readonly string[], onEnd: () => void): void {
    let waitingCount = keys.length;
    for (const key of keys) {
      this.simulation.call(host, { type: 'get', key, isLocal: false }, () => {
        waitingCount -= 1;
        if (waitingCount === 0) onEnd();
      });
    }
  }

  #someOf(hosts: readonly SimulatedPeer[]): SimulatedPeer[] {
    return this.#random.sample(hosts, Math.max(1, Math.round(hosts.length * FAULT_SHARE)));
  }

  #onEvent(host: SimulatedPeer, event: PeerEvent): void {
    switch (event.type) {
      case 'ring.mergeStarted':
        // Former neighbours may already lead all successors into one cycle, so the count in the log applies too.
        if (Math.max(this.#ringCount, this.#toldCount) > 1 && this.#mergeMs === null) {
          this.#mergeMs = this.simulation.nowMs;
          const met = this.simulation.hosts.get(event.with.peer)?.number;
          this.#tell('ring', `peer ${host.number} meets peer ${met} of another ring: they merge`);
        }
        break;
      case 'detector.suspect':
        this.#summedUp.add(event.peer);
        break;
      case 'detector.alive':
      case 'ring.joined':
      case 'ring.isolated':
        break;
      default:
        return;
    }
    this.#sums.set(event.type, (this.#sums.get(event.type) ?? 0) + 1);
  }

  #look(): void {
    const { nowMs, messageCount } = this.simulation;
    if (nowMs - this.#lookMs < LOOK_MS && this.#found.rings.length > 0) return;
    this.#lookMs = nowMs;
    this.#rates.push({ atMs: nowMs, messageCount });
    while (this.#rates[0] && this.#rates[0].atMs < nowMs - RATE_MS) this.#rates.shift();
    this.#found = findRings(this.ring.snapshot());
    if (nowMs - this.#sumUpMs >= SUM_UP_MS) this.#sumUp();
    this.#noticeRings(this.#found.rings.length);
    this.#noticeMerge();
  }

  /** The count flickers while pointers move, so only a lasting one is logged. */
  #noticeRings(count: number): void {
    const { nowMs } = this.simulation;
    if (count !== this.#ringCount) {
      this.#ringCount = count;
      this.#ringCountSinceMs = nowMs;
    }
    if (count === this.#toldCount || nowMs - this.#ringCountSinceMs < LAST_MS) return;
    const before = this.#toldCount;
    this.#toldCount = count;
    if (count !== 1) return this.#tell('ring', `${count} rings`);
    if (this.#mergeMs !== null) return;
    this.#tell('ring', before === 0 ? 'one ring' : 'one ring again');
    // Former neighbours that hear each other again close a ring without a merge.
    if (before > 1 && this.#healMs !== null) {
      this.#lastMergeMs = Math.max(0, this.#ringCountSinceMs - this.#healMs);
    }
  }

  /** A merge has finished when all peers are on one ring, or no peer is merging any more. */
  #noticeMerge(): void {
    const { rings, branchCount } = this.#found;
    if (this.#mergeMs === null || rings.length !== 1) return;
    const isQuiet = this.simulation.members.every(host => !host.peer?.ring.merger.merging);
    if (branchCount > 0 && !isQuiet) return;
    this.#lastMergeMs = this.simulation.nowMs - this.#mergeMs;
    this.#mergeMs = null;
    this.#toldCount = 1;
    const seconds = (this.#lastMergeMs / 1_000).toFixed(2);
    this.#tell('ring', `one ring again, ${seconds} s after the merge began`);
  }

  /** Events come in hundreds, so the log gives their counts. */
  #sumUp(): void {
    this.#sumUpMs = this.simulation.nowMs;
    const of = (type: PeerEvent['type']): number => this.#sums.get(type) ?? 0;
    const told = (topic: TraceEntry['topic'], count: number, text: string): void => {
      if (count > 0) this.#tell(topic, text);
    };
    const suspected = this.#summedUp.size;
    told('ring', of('ring.joined'), `${peers(of('ring.joined'))} joined`);
    told('ring', of('ring.isolated'), `${peersThat(of('ring.isolated'), 'is', 'are')} isolated`);
    told(
      'detector',
      of('detector.suspect'),
      `${counted(of('detector.suspect'), 'suspicion')} of ${peers(suspected)}`,
    );
    told('detector', of('detector.alive'), `${counted(of('detector.alive'), 'suspicion')} cleared`);
    this.#sums.clear();
    this.#summedUp.clear();
  }

  #messageRate(): number {
    const first = this.#rates[0];
    const last = this.#rates.at(-1);
    const { liveCount } = this.simulation;
    if (!first || !last || last.atMs === first.atMs || liveCount === 0) return 0;
    const perMs = (last.messageCount - first.messageCount) / (last.atMs - first.atMs);
    return (perMs * 1_000) / liveCount;
  }

  #tell(topic: TraceEntry['topic'], text: string): void {
    this.dispatchEvent(new TraceEvent({ atMs: this.simulation.nowMs, topic, text }));
  }
}

/** How a transaction ended, by the type of its result. */
const ENDS: Readonly<Record<string, string>> = {
  committed: 'committed',
  conflict: 'aborted, conflict with another transaction',
  noMajority: 'aborted, no majority of replicas',
  unknown: 'outcome unknown',
};

/** `1 peer`, `2 peers`. */
function peers(amount: number): string {
  return counted(amount, 'peer');
}

/** `1 peer crashes`, `2 peers crash`. */
function peersThat(amount: number, one: string, many: string): string {
  return `${peers(amount)} ${amount === 1 ? one : many}`;
}
