import type { JoinOptions } from '../../api/options.ts';
import type { Tabring } from '../../api/tabring.ts';
import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId, PeerRef, SessionId } from '../../core/kernel/machine.ts';
import {
  decodeMessage,
  encodeMessage,
  isOfLaterRelease,
  isStrange,
  type PeerMessage,
  isBulk,
} from '../../core/peer/protocol.ts';
import * as keeping from '../../core/peer/keeping.ts';
import { Peer } from '../../core/peer/peer.ts';
import type {
  PeerConfig,
  PeerEffect,
  PeerEvent,
  PeerInput,
  PeerOp,
  PeerResult,
} from '../../core/peer/contract.ts';
import { memberProfile, type Profile, type Role, type Tenure } from '../../core/ring/traits.ts';
import { Bandwidth, type BandwidthOptions } from './bandwidth.ts';
import { BusyPages } from './busy-pages.ts';
import { Dialings } from './dialing.ts';
import { EventLoop } from './event-loop.ts';
import { EventQueue } from './event-queue.ts';
import { FirstContacts } from './first-contacts.ts';
import { IndexedSet } from './indexed-set.ts';
import { LinkLayer } from './link-layer.ts';
import { LAN, Network } from './network.ts';
import { OpenPages } from './open-pages.ts';
import { never, type Page } from './page.ts';
import type { PeerRun, RunOwner, SimulatedPeer } from './peer-run.ts';
import { Random } from './random.ts';
import { SimulatedDisk, type CrashedWrites } from './simulated-disk.ts';
import { pipeLinkOf } from './simulated-pipe-link.ts';
import { SimulatedSignaling } from './simulated-signaling.ts';
import { SimulatedStore, type SimulatedImage } from './simulated-store.ts';
import type {
  DriveOptions,
  PeerOptions,
  SimulatedJoinOptions,
  SimulationOptions,
  TabRef,
} from './simulation-options.ts';
import { TraceHash } from './trace-hash.ts';
import { TrafficMeter } from './traffic-meter.ts';

export type { SimulatedPeer } from './peer-run.ts';

export type { DriveOptions, PeerOptions, SimulatedJoinOptions, SimulationOptions, TabRef };

/** Default time limit of `drive`. */
const DRIVE_MS = 600_000;

/** A clock that may run fast or slow: since `sinceMs` it runs `rate` times as fast as virtual time. */
type Clock = { readonly rate: number; readonly sinceMs: number; readonly shownMs: number };

type Happening = () => void;

/** Minimum delay of timers that are not due at once; those of a page are a thousand times coarser. */
const TIMER_MS_MIN = 0.001;

/** The minimum advance of a peer's clock between two readings, even at the same virtual time. */
const CLOCK_STEP_MS = 0.001;

/** Delay until tabs of the same profile notice that one is gone. */
const LOCK_MS = 24;

/** Delay until a tab of the same profile adopts the peer of a closed one. */
const ADOPTION_MS = 500;

/**
 * Simulates tabs in virtual time on a seeded network: the same seed gives the same run, event for event. `join` opens
 * a tab with a real `Tabring`; `addPeer` starts a bare peer, which has the protocols but no API.
 */
export class Simulation {
  readonly random: Random;
  readonly hosts = new Map<PeerId, SimulatedPeer>();
  /** Called after every step of every peer, to check invariants. */
  readonly onStep: ((host: SimulatedPeer) => void)[] = [];
  /** Called with every message sent over a link, and its sender. */
  readonly onSend: ((host: SimulatedPeer, message: PeerMessage) => void)[] = [];
  /** Called when a peer is down: it crashed, closed or left. */
  readonly onDown: ((host: SimulatedPeer) => void)[] = [];
  /** Called when a link has failed, before its ends notice; not when one of them has closed it. */
  readonly onLinkFailed: (() => void)[] = [];
  /** Called when a peer starts, with the damaged records of its store. */
  readonly onUp: ((host: SimulatedPeer, damaged: SimulatedImage['damaged']) => void)[] = [];
  readonly onEvent: ((host: SimulatedPeer, event: PeerEvent) => void)[] = [];
  /**
   * The code of the page. If set, `addPeer` and `restart` call it instead of starting a bare peer, so the tabs of a
   * `FaultPlayer` run it too. It starts the tab's peer with `join(options, { tab })`. If it rejects, `drive` does.
   */
  application: ((tab: SimulatedPeer) => Promise<void>) | null = null;
  /** The terms of the next network to be founded. */
  terms: { readonly degree: number; readonly slotCount: number };
  messageCount = 0;
  messageBytes = 0;
  readonly #network: Network;
  readonly #links: LinkLayer;
  readonly #writeMsMax: number;
  readonly #layout: SimulationOptions['layout'];
  readonly #hasCodec: boolean;
  readonly #isOneBrowser: boolean;
  readonly #config: PeerConfig;
  readonly #tamper: SimulationOptions['tamper'];
  /** Null if processors are infinitely fast. */
  readonly #busy: BusyPages | null;
  readonly #dialings: Dialings;
  readonly #signaling: SimulatedSignaling;
  readonly #contacts: FirstContacts;
  readonly #queue = new EventQueue<Happening>();
  readonly #loop = new EventLoop({
    after: (delayMs, happening) => this.after(delayMs, happening),
    happen: () => this.#happen(),
  });
  readonly #bandwidth = new Bandwidth({
    now: () => this.#nowMs,
    at: (atMs, happening) => this.#queue.push(atMs, happening),
    isLocal: (a, b) => this.hosts.get(a)?.profile.browser === this.hosts.get(b)?.profile.browser,
  });
  readonly #pages: OpenPages;
  readonly #abandoned = new Set<SimulatedPeer>();
  /** Peers whose store was removed with their page: their tab starts a new peer. */
  readonly #discarded = new Set<SimulatedPeer>();
  /** The tabs of each browser. */
  readonly #browsers = new Map<string, readonly SimulatedPeer[]>();
  readonly #runs = new Map<PeerId, PeerRun>();
  readonly #members = new IndexedSet<PeerRun>();
  readonly #clocks = new Map<PeerId, Clock>();
  readonly #timerGrains = new Map<PeerId, number>();
  /** Stalls of messages that make a peer suspect another: by the suspecting peer, then by the suspected one. */
  readonly #stalls = new Map<PeerId, Map<PeerId, number>>();
  readonly #trace = new TraceHash();
  #nowMs = 0;
  #eventCount = 0;
  #nextTimer = 1;
  #nextCall = 1;
  #nextPeer = 1;

  /** Throws `RangeError` when the options of the network are invalid. */
  constructor(options: SimulationOptions) {
    this.random = new Random(options.seed);
    const network = new Network(options.network ?? LAN, this.random.fork().below(2 ** 32));
    this.#network = network;
    this.#writeMsMax = options.writeMsMax ?? 4;
    this.#layout = options.layout;
    this.#hasCodec = options.hasCodec ?? true;
    this.#isOneBrowser = options.isOneBrowser ?? false;
    this.#config = options.config ?? {};
    this.#tamper = options.tamper;
    const now = () => this.#nowMs;
    const after = (delayMs: number, happening: Happening) => this.after(delayMs, happening);
    this.#links = new LinkLayer(network, {
      get nowMs() {
        return now();
      },
      at: (atMs, happening) => this.#queue.push(atMs, happening),
      bandwidth: this.#bandwidth,
      // All link ends are `PeerRun`s, because this simulation has created them.
      step: (end, input) => this.#stepRun(end as PeerRun, input),
      onLinkFailed: () => this.onLinkFailed.forEach(listener => listener()),
    });
    this.#busy = options.processors
      ? new BusyPages(options.processors, {
          now,
          after,
          take: (run, input) => this.#take(run, input),
          carryOut: (run, effects) => this.#end(run, effects),
          send: (run, to, frame) => this.#links.send(run, to, frame),
        })
      : null;
    this.#dialings = new Dialings(network, {
      now,
      after,
      step: (run, input) => this.#stepRun(run, input),
      open: (a, b, session) => this.#open(a, b, session),
    });
    this.terms = { degree: options.degree ?? 4, slotCount: options.slotCount ?? 1_024 };
    this.#signaling = new SimulatedSignaling(now, options.alwaysOn ?? []);
    this.#contacts = new FirstContacts({
      now,
      after,
      network,
      random: this.random,
      signaling: this.#signaling,
      isMarked: () => this.#signaling.isMarked(this.#pages.network),
      terms: () => this.terms,
      hasManyFounders: options.hasManyFounders ?? false,
      hasOneNetwork: options.hasOneNetwork ?? false,
      runs: this.#runs,
      members: this.#members,
      isPlaceKept: () =>
        [...this.hosts.values()].some(
          host => !host.peer && host.store.recordCount > 0 && !this.#abandoned.has(host),
        ),
      command: (run, command) => this.#stepRun(run, { type: 'command', command }),
      open: (a, b) => this.#open(a, b, null),
      restart: run => this.#restartRun(run, 'no peer of the ring answers'),
    });
    this.#pages = new OpenPages({
      loop: this.#loop,
      random: this.random,
      after,
      clockMs: ({ id }) => this.#clockMs(id),
      clockRate: ({ id }) => this.#clocks.get(id)?.rate ?? 1,
      isPaused: host => this.isPaused(host),
      start: (host, owner) => this.#start(host, null, owner),
      stop: host => {
        this.#sayGoodbye(host);
        this.#kill(host);
      },
      kill: host => this.#kill(host),
      leave: host => this.leave(host),
      step: (run, input) => this.#stepRun(run, input),
      nextCall: () => this.#nextCall++,
      sendMedia: (run, to, bytes) =>
        this.#links.sendLossy(run, to, end => (end as PeerRun).owner?.onMedia(run.id, bytes)),
      pipeLink: (run, peer) => pipeLinkOf({ network, bandwidth: this.#bandwidth }, run, peer),
      setProfile: (host, profile) => this.#setProfile(host, profile),
      discard: host => {
        this.#discarded.add(host);
        this.abandon(host);
      },
      succeed: (host, make) => this.#succeed(host, make),
    });
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Number of steps so far. */
  get eventCount(): number {
    return this.#eventCount;
  }

  /** A hash of all steps with their peers and times. */
  get traceHash(): string {
    return this.#trace.text;
  }

  get livePeers(): SimulatedPeer[] {
    return Array.from(this.#runs.values(), run => run.host);
  }

  /** Number of future events: messages on their way, and timers, including cancelled ones. */
  get pendingCount(): number {
    return this.#queue.size;
  }

  get liveCount(): number {
    return this.#runs.size;
  }

  /** Peers that have a place on a ring. */
  get members(): SimulatedPeer[] {
    return this.livePeers.filter(host => host.peer?.ring.state.standing === 'member');
  }

  /** Number of peers that have a place on a ring; cheap at any size. */
  get memberCount(): number {
    return this.#members.size;
  }

  /** A random peer that has a place on a ring; null when there is none. */
  anyMember(random: Random = this.random): SimulatedPeer | null {
    return this.#members.size === 0
      ? null
      : this.#members.at(random.below(this.#members.size)).host;
  }

  /** Whether there is no partition and no block. Lost links are ignored. */
  get isWhole(): boolean {
    return this.#network.isWhole;
  }

  /** The number of the peer's part in a partitioned network. */
  sideOf(host: SimulatedPeer): number {
    return this.#network.sideOf(host.id);
  }

  /** Whether two peers could have a link without partitions and blocks. */
  canLink(a: SimulatedPeer, b: SimulatedPeer): boolean {
    return this.#network.canLink(a, b);
  }

  isPaused(host: SimulatedPeer): boolean {
    return (this.#runs.get(host.id)?.pausedUntilMs ?? 0) > this.#nowMs;
  }

  /**
   * Opens a tab with a real `Tabring` in virtual time. Takes the options of `Tabring.join`, and rejects as it does.
   * All tabs join one network. Use the ring inside `drive`; `join` itself also works outside.
   */
  async join(options: JoinOptions, { tab, ...peer }: SimulatedJoinOptions = {}): Promise<Tabring> {
    const known = tab && this.tabOf(tab);
    if (known) this.close(known);
    const isKept = known && !this.#discarded.has(known);
    const host = isKept ? known : this.#addHost({ ...peer, role: options?.role ?? 'auto' }, known);
    const page = this.#pages.open(host);
    const join = (): Promise<Tabring> => this.#pages.join(page, options);
    if (this.#loop.isDriven) return join();
    // Outside `drive`, time advances until the tab has joined or is gone.
    return (await this.#loop.advance(() => page.whileOpen(join()))) ?? never();
  }

  /** Closes the tab's page if it is open, and joins again with the same disk and options. */
  async reload(tab: TabRef): Promise<Tabring> {
    const options = this.#pages.optionsOf(this.tabOf(tab));
    if (!options) throw new RangeError(`${tab.id} is a bare peer: use restart instead of reload`);
    return this.join(options, { tab });
  }

  /**
   * Runs the simulation until `work` has finished, and settles like it. Promises settle between simulated events, so
   * the same seed gives the same run. Also rejects with an error that a page reports, and after `withinMs`.
   */
  async drive<T>(
    work: () => Promise<T> | T,
    { withinMs = DRIVE_MS }: DriveOptions = {},
  ): Promise<T> {
    if (typeof work !== 'function') {
      throw new TypeError(`drive must be given a function, got ${typeof work}`);
    }
    checkDuration('withinMs', withinMs);
    return this.#loop.drive(work, withinMs);
  }

  /** Resolves after this much virtual time. For use inside `drive`. */
  async sleep(durationMs: number): Promise<void> {
    checkDuration('durationMs', durationMs);
    if (!this.#loop.isRunning) await this.#loop.checkRunning();
    await this.#loop.sleep(durationMs);
  }

  /** Stops virtual time until real work, such as reading a file, has finished. Settles like the work. */
  external<T>(work: Promise<T>): Promise<T> {
    return this.#loop.external(work);
  }

  /** Whether the page of this ring still runs: it has not crashed, closed or been reloaded. */
  isOpen(ring: Tabring): boolean {
    return !this.#pageOf(ring).isOver;
  }

  /**
   * Settles like the promise, or resolves to undefined when the page of the ring ends first. The calls of a page that
   * has ended never settle.
   */
  whileOpen<T>(ring: Tabring, promise: Promise<T>): Promise<T | undefined> {
    return this.#pageOf(ring).whileOpen(promise);
  }

  /** The simulated peer of a ring, with its store and its state. Throws `RangeError` for one of another simulation. */
  tabOf(tab: TabRef): SimulatedPeer {
    const host = this.#pages.of(tab)?.host ?? this.hosts.get(tab?.id);
    if (!host) throw new RangeError(`${tab?.id} is not a tab of this simulation`);
    return host;
  }

  #pageOf(ring: Tabring): Page {
    const page = this.#pages.of(ring);
    if (!page) throw new RangeError('the ring must be one that join of this simulation returned');
    return page;
  }

  /** Adds a new tab, whose peer joins the ring, or founds one if there is no other member. */
  addPeer(options: PeerOptions = {}): SimulatedPeer {
    const host = this.#addHost(options);
    this.#load(host, options.position ?? null);
    return host;
  }

  #nextId(): PeerId {
    return `peer-${String(this.#nextPeer).padStart(4, '0')}` as PeerId;
  }

  /** `beside`: the peer that the same tab ran before. */
  #addHost(options: PeerOptions, beside?: SimulatedPeer): SimulatedPeer {
    const id = this.#nextId();
    const number = this.#nextPeer++;
    const {
      store = new SimulatedStore(),
      position: _position,
      role = 'member',
      ...given
    } = options;
    const { browser = beside?.profile.browser ?? (this.#isOneBrowser ? 'browser' : id) } = given;
    const tabs = this.#browsers.get(browser) ?? [];
    const fresh = { ...memberProfile(browser), sinceMs: this.#nowMs };
    const known = tabs[0]?.profile ?? (role === 'member' ? fresh : { ...fresh, servedMs: 0 });
    const profile = { ...known, ...given, role };
    const disk = { store, serviceData: beside?.serviceData ?? new Map<string, unknown>() };
    const host: SimulatedPeer = { id, number, ...disk, profile, peer: null, incarnation: 0 };
    this.hosts.set(id, host);
    this.#browsers.set(browser, [...tabs, host]);
    if (beside) this.#network.placeBeside(id, beside.id);
    else this.#network.place(id);
    return host;
  }

  /** Starts the application in the tab, or a bare peer if there is none. */
  #load(host: SimulatedPeer, position: Id | null): void {
    if (!this.application) return void this.#start(host, position, null);
    this.#loop.wake();
    this.application(host).catch((error: unknown) => this.#loop.fail(error));
  }

  #succeed(host: SimulatedPeer, make: (peer: PeerId) => SimulatedStore | null): boolean {
    const store = make(this.#nextId());
    if (!store) return false;
    const next = this.#addHost({ store }, host);
    next.profile = host.profile;
    const clock = this.#clocks.get(host.id);
    if (clock) this.#clocks.set(next.id, clock);
    this.#pages.move(host, next);
    return true;
  }

  /** Changes the role of a tab, like `Tabring.setRole`. */
  setRole(host: SimulatedPeer, role: Role): void {
    this.#setProfile(host, { ...host.profile, role });
  }

  #setProfile(host: SimulatedPeer, profile: Profile): void {
    host.profile = profile;
    this.#step(host.id, { type: 'command', command: { type: 'profile', profile } });
  }

  /** Crashes the tab, without notice to other peers. Writes that are not durable are lost: see `CrashedWrites`. */
  crash(tab: TabRef, writes: CrashedWrites = 'lost'): void {
    const host = this.tabOf(tab);
    this.#pages.end(host);
    this.#kill(host, writes);
  }

  /** Ends the peer's run, but not its page. */
  #kill(host: SimulatedPeer, writes: CrashedWrites = 'lost'): void {
    const run = this.#runs.get(host.id);
    if (!run) return;
    run.isOver = true;
    run.disk.crash(writes);
    this.#runs.delete(host.id);
    this.#members.delete(run);
    this.#stalls.delete(host.id);
    // The other peers keep their ends of the links, which are dead.
    run.links.clear();
    run.timers.clear();
    host.peer = null;
    if (this.#isOneBrowser) {
      const { id, incarnation } = host;
      this.after(LOCK_MS, () => this.releaseLock({ id, incarnation }));
    }
    for (const listener of this.onDown) listener(host);
  }

  /**
   * Releases the lock of the peer's last run, by which tabs of the same browser profile notice at once that it is
   * gone. Informs all peers that have a link to it.
   */
  releaseLock({ id: peer, incarnation }: Pick<SimulatedPeer, 'id' | 'incarnation'>): void {
    for (const run of [...this.#runs.values()]) {
      if (!run.links.has(peer)) continue;
      this.#stepRun(run, { type: 'evidence', peer, incarnation, evidence: 'lockReleased' });
    }
  }

  /**
   * Another tab of the profile adopts the peer of a closed one: runs it with its store at its former place, and makes
   * it leave, which hands everything over.
   */
  adopt(host: SimulatedPeer): void {
    this.crash(host);
    this.#start(host, null, null);
    this.#leaveOnceThere(host);
  }

  /** Closes the tab, after a goodbye on every link. */
  close(tab: TabRef): void {
    this.#sayGoodbye(this.tabOf(tab));
    this.crash(tab);
  }

  #sayGoodbye(host: SimulatedPeer): void {
    const run = this.#runs.get(host.id);
    if (!run) return;
    const isAsleep = run.pausedUntilMs > this.#nowMs || run.backlog.length > 0;
    if (!isAsleep) {
      // A closing page sends its goodbye at once, however busy it is.
      this.#stepAwake(run, { type: 'command', command: { type: 'goodbye' } });
      this.#busy?.sendAll(run);
    }
  }

  /** Crashes the tab and starts it again with its store: the `application`, or else a bare peer. See also `reload`. */
  restart(host: SimulatedPeer): void {
    this.crash(host);
    this.#load(host, null);
  }

  /** Restarts a peer that cannot continue its run. The page, if it has one, continues. */
  #restartRun(run: PeerRun, why: string): void {
    if (run.owner) return run.owner.onRestart(why);
    this.#kill(run.host);
    this.#start(run.host, null, null);
  }

  /**
   * Removes the tab and its browser profile, which contained its id and place. Returns the new peer that replaces it.
   */
  wipe(host: SimulatedPeer): SimulatedPeer {
    this.destroy(host);
    return this.addPeer();
  }

  /** Marks a peer that will not be started again once it is gone, whatever its store still contains. */
  abandon(host: SimulatedPeer): void {
    this.#abandoned.add(host);
  }

  /** Removes the tab and its store for good. */
  destroy(tab: TabRef): void {
    const host = this.tabOf(tab);
    this.crash(host);
    host.store.wipe();
    host.serviceData = new Map();
  }

  /** Whether the peer's store is writing. */
  isWriting(host: SimulatedPeer): boolean {
    return this.#runs.get(host.id)?.disk.isWriting ?? false;
  }

  /** Calls `happening` once all writes of the peer so far are durable; never if it crashes before. */
  whenDurable(host: SimulatedPeer, happening: () => void): void {
    this.#runs.get(host.id)?.disk.whenDurable(happening);
  }

  /**
   * Partitions the network into groups that cannot reach each other; peers in none of them form another group. Later
   * peers are assigned to a random one. Replaces an existing partition; `heal` ends it.
   */
  partition(groups: readonly (readonly PeerId[])[]): void {
    this.#network.partition(groups, this.hosts.keys());
    this.#links.refresh(this.#runs.values());
  }

  /** Ends the partition and every block. Links that have failed meanwhile stay down. */
  heal(): void {
    this.#network.heal();
    this.#links.refresh(this.#runs.values());
  }

  /**
   * Blocks messages from one peer to the other, but not in the reverse direction. No new link between them can open.
   * ICE needs both directions, so an existing link fails at both ends if this lasts.
   */
  block(from: PeerId, to: PeerId): void {
    this.#network.block(from, to);
    this.#refreshLinksOf(from);
    this.#refreshLinksOf(to);
  }

  unblock(from: PeerId, to: PeerId): void {
    this.#network.unblock(from, to);
    this.#refreshLinksOf(from);
    this.#refreshLinksOf(to);
  }

  /** Stops the signaling server. Links stay, but tabs of different browsers make no first contact. */
  stopSignaling(): void {
    this.#signaling.stop();
  }

  /** Starts the signaling server again, with its marks. It lists members after 1.5 s, and names founders after 3 s. */
  startSignaling(): void {
    this.#signaling.start();
  }

  /** Closes the channel between two peers; both notice. Returns false when there was none. */
  dropLink(a: TabRef, b: TabRef): boolean {
    const [aRun, bRun] = [this.#runs.get(a.id), this.#runs.get(b.id)];
    return aRun !== undefined && bRun !== undefined && this.#links.drop(aRun, bRun);
  }

  /**
   * Makes the link between two peers drop all messages; neither notices until it fails. A new one may open meanwhile.
   * Returns false when there was none.
   */
  loseLink(a: TabRef, b: TabRef): boolean {
    const [aRun, bRun] = [this.#runs.get(a.id), this.#runs.get(b.id)];
    return aRun !== undefined && bRun !== undefined && this.#links.lose(aRun, bRun);
  }

  /**
   * Makes `host` suspect a live peer: messages of that peer are delayed until `host` suspects it, and for `forMs`
   * after that; then all of them arrive. Returns false when there is no link.
   */
  suspect(host: SimulatedPeer, peer: PeerId, forMs = 500): boolean {
    const [run, from] = [this.#runs.get(host.id), this.#runs.get(peer)];
    if (!run || !from || !this.#links.stall(from, host.id, true)) return false;
    const stalls = this.#stalls.get(host.id) ?? new Map<PeerId, number>();
    this.#stalls.set(host.id, stalls.set(peer, forMs));
    // Ends the stall even if the peer is never suspected.
    this.after(this.#network.linkFailureMs, () => this.#links.stall(from, host.id, false));
    return true;
  }

  /** Sets the factor for the delay of every message from now on; 1 is normal. */
  setSlowness(factor: number): void {
    this.#network.slowness = factor;
  }

  /**
   * Limits the tab's uplink and downlink from now on, for its pipes and the small messages of the ring. The rates
   * outlast a reload. Throws `RangeError` unless each is above zero or null.
   */
  setBandwidth(tab: TabRef, rates: BandwidthOptions): void {
    this.#bandwidth.set(this.tabOf(tab).id, rates);
  }

  /**
   * Makes the peer's clock, and the timers that it sets, run `rate` times as fast as those of other peers from now
   * on. Throws `RangeError` unless `rate` is above zero.
   */
  setClockRate(host: TabRef, rate: number): void {
    if (!(rate > 0) || !Number.isFinite(rate)) {
      throw new RangeError(`rate must be a finite number above 0, got ${rate}`);
    }
    const shownMs = this.#clockMs(host.id);
    this.#clocks.set(host.id, { rate, sinceMs: this.#nowMs, shownMs });
  }

  /** Sets the factor by which all work of the page takes longer than that of others, from now on. */
  setPageSlowness(host: SimulatedPeer, factor: number): void {
    const run = this.#runs.get(host.id);
    if (run) run.slowness = factor;
  }

  /**
   * Makes the peer's timers fire only at multiples of `grainMs` from now on, as browsers throttle those of hidden
   * tabs: 1,000, and 60,000 after some minutes. Messages still arrive at once, and timers that are already set are
   * not changed. Throws `RangeError` unless `grainMs` is above zero.
   */
  throttleTimers(host: SimulatedPeer, grainMs: number): void {
    if (!(grainMs > 0) || !Number.isFinite(grainMs)) {
      throw new RangeError(`grainMs must be a finite number above 0, got ${grainMs}`);
    }
    this.#timerGrains.set(host.id, grainMs);
  }

  /**
   * Pauses the tab, like one that is frozen or starved; its inputs wait. Other peers cannot distinguish this from a
   * crash.
   */
  pause(tab: TabRef, forMs: number): void {
    const run = this.#runs.get(tab.id);
    if (!run) return;
    run.pausedUntilMs = this.#nowMs + forMs;
    this.#queue.push(run.pausedUntilMs, () => {
      this.#wake(run);
      this.#pages.at(run.host)?.runTasks();
    });
  }

  /** Freezes the page with notice, as mobile browsers do: its status is `'paused'`, and it rejoins afterwards. */
  freeze(ring: Tabring, forMs: number): void {
    checkDuration('forMs', forMs);
    this.#pageOf(ring).freeze(forMs);
  }

  /** Makes the tab leave gracefully; it is gone once everything has been handed over. */
  leave(host: SimulatedPeer): void {
    this.#step(host.id, { type: 'command', command: { type: 'leave' } });
  }

  /** Merges this peer's ring with that of `ref`. */
  merge(host: SimulatedPeer, ref: PeerRef): void {
    this.#step(host.id, { type: 'command', command: { type: 'merge', ref } });
  }

  /** Makes one call of the API, and calls back with its result in virtual time. */
  call(
    host: SimulatedPeer,
    op: PeerOp,
    onResult: (result: PeerResult) => void,
    timeoutMs = 10_000,
  ): void {
    const run = this.#runs.get(host.id);
    if (!run) return onResult({ type: 'nothing' });
    const call = this.#nextCall++;
    run.calls.set(call, onResult);
    this.#step(host.id, { type: 'command', command: { type: 'call', call, timeoutMs, op } });
  }

  /** Makes a call, and runs the simulation until there is an answer. */
  await(host: SimulatedPeer, op: PeerOp, timeoutMs = 10_000): PeerResult {
    let result: PeerResult | null = null;
    this.call(host, op, answer => (result = answer), timeoutMs);
    this.runUntil(() => result !== null, timeoutMs + 1_000);
    return result ?? { type: 'nothing' };
  }

  /** Delivers bytes to a peer as if `from` had sent them. */
  inject(host: SimulatedPeer, from: PeerId, bytes: Uint8Array): void {
    this.#step(host.id, { type: 'message', from, bytes });
  }

  /** Runs the simulation for this much virtual time. */
  run(durationMs: number): void {
    this.#checkSynchronous();
    const endMs = this.#nowMs + durationMs;
    while (this.#queue.nextMs <= endMs) this.#happen();
    this.#nowMs = endMs;
  }

  /** Runs the simulation until the condition holds; returns false at the time limit. */
  runUntil(isDone: () => boolean, withinMs: number): boolean {
    this.#checkSynchronous();
    const endMs = this.#nowMs + withinMs;
    while (!isDone()) {
      if (this.#queue.nextMs > endMs) return false;
      this.#happen();
    }
    return true;
  }

  #checkSynchronous(): void {
    if (this.#pages.count === 0) return;
    const text = 'run, runUntil and await cannot run the promises of joined tabs';
    throw new Error(`${text}: use await simulation.sleep(ms) inside simulation.drive`);
  }

  /** Schedules an action at a later virtual time. */
  after(delayMs: number, happening: () => void): void {
    this.#queue.push(this.#nowMs + delayMs, happening);
  }

  #happen(): void {
    const next = this.#queue.pop();
    if (!next) return;
    this.#nowMs = next.atMs;
    next.item();
  }

  #start(host: SimulatedPeer, position: Id | null, owner: RunOwner | null): PeerRun {
    const { incarnation, records, damaged } = host.store.open(this.#layout);
    const random = this.random.fork();
    let readMs = 0;
    const peer = new Peer({
      peer: host.id,
      incarnation,
      records,
      damaged,
      ...(this.#layout && { onDisk: this.#layout }),
      // The clock advances while the peer works.
      now: () => (readMs = Math.max(this.#clockMs(host.id), readMs + CLOCK_STEP_MS)),
      random: () => random.next(),
      config: this.#configOf(owner),
      ...(owner?.version && { version: owner.version }),
      profile: host.profile,
      keeping: () => keeping,
    });
    const process = this.#busy?.processOf(host.number) ?? null;
    const run: PeerRun = {
      id: host.id,
      process,
      outgoing: new Map(),
      slowness: 1,
      number: host.number,
      links: new Map(),
      peer,
      host,
      owner,
      timers: new Map(),
      disk: new SimulatedDisk(
        { store: host.store, incarnation, writeMsMax: this.#writeMsMax },
        {
          random: this.random,
          after: (delayMs, happening) => this.after(delayMs, happening),
          send: (to, message) => this.#deliver(run, to, message),
          placement: () => peer.keeper?.placement ?? null,
          count: name => void peer.counters.set(name, (peer.counters.get(name) ?? 0) + 1),
          lose: () =>
            this.after(0, () => run.isOver || this.#restartRun(run, 'its store has failed')),
          ...(owner && { onFull: owner.onStoreFull, onRoom: owner.onStoreRoom }),
          ...(process && { write: (go: () => void) => this.#busy?.write(process, go) }),
        },
      ),
      calls: new Map(),
      pausedUntilMs: 0,
      backlog: [],
      isOver: false,
    };
    host.peer = peer;
    host.incarnation = incarnation;
    this.#runs.set(host.id, run);
    for (const listener of this.onUp) listener(host, damaged);
    this.#carryOut(run, peer.start());
    this.#contacts.enter(run, position ?? peer.formerPlace?.position ?? null);
    return run;
  }

  #configOf(owner: RunOwner | null): PeerConfig {
    const base = this.#config;
    if (this.#pages.count === 0) return base;
    // Among pages, a bare peer is like an adopted one: it has no handlers.
    const own = owner?.config ?? { messaging: { isAttended: false } };
    const broadcast = { ...base.messaging?.broadcast, ...own.messaging?.broadcast };
    return { ...base, ...own, messaging: { ...base.messaging, ...own.messaging, broadcast } };
  }

  #step(id: PeerId, input: PeerInput): void {
    const run = this.#runs.get(id);
    if (!run || run.isOver) return;
    this.#stepRun(run, input);
  }

  #stepRun(run: PeerRun, input: PeerInput): void {
    if (run.isOver) return;
    if (run.pausedUntilMs > this.#nowMs || run.backlog.length > 0) {
      run.backlog.push(input);
      return;
    }
    this.#stepSoon(run, input);
  }

  /** Makes a step: at once if processors are infinitely fast, otherwise when the page is free. */
  #stepSoon(run: PeerRun, input: PeerInput): void {
    if (this.#busy && run.process) this.#busy.step(run, run.process, input);
    else this.#stepAwake(run, input);
  }

  #wake(run: PeerRun): void {
    if (run.pausedUntilMs > this.#nowMs) return; // The peer was paused again, for longer.
    const backlog = run.backlog;
    // Inputs caused by the peer's own steps come after those that wait.
    for (let i = 0; i < backlog.length; i++) {
      if (run.isOver || run.pausedUntilMs > this.#nowMs) {
        run.backlog = backlog.slice(i);
        return;
      }
      this.#stepSoon(run, backlog[i] as PeerInput);
    }
    run.backlog = [];
  }

  #stepAwake(run: PeerRun, input: PeerInput): void {
    this.#end(run, this.#begin(run, input));
  }

  /** Passes an input to the peer; null when the page has been paused since: then the input waits. */
  #take(run: PeerRun, input: PeerInput): readonly PeerEffect[] | null {
    if (run.pausedUntilMs <= this.#nowMs) return this.#begin(run, input);
    run.backlog.push(input);
    return null;
  }

  #begin(run: PeerRun, input: PeerInput): readonly PeerEffect[] {
    this.#eventCount += 1;
    this.#trace.add(this.#nowMs, run.number, input);
    run.owner?.meter.onInput(input);
    return run.peer.step(input);
  }

  #end(run: PeerRun, effects: readonly PeerEffect[]): void {
    if (run.isOver) return;
    this.#carryOut(run, effects);
    if (!run.isOver && run.peer.ring.state.standing === 'member') this.#members.add(run);
    else this.#members.delete(run);
    for (const check of this.onStep) check(run.host);
  }

  #carryOut(run: PeerRun, effects: readonly PeerEffect[]): void {
    for (const effect of effects) this.#apply(run, effect);
  }

  #apply(run: PeerRun, effect: PeerEffect): void {
    switch (effect.type) {
      case 'send':
        return run.disk.send(effect.to, effect.message, effect.hold);
      case 'setTimer':
        return this.#setTimer(run, effect.name, effect.delayMs);
      case 'clearTimer':
        return void run.timers.delete(effect.name);
      case 'persist':
        return run.disk.persist(effect.changes, effect.durability);
      case 'read':
        return run.disk.readValue(effect.of, bytes => this.#stepRun(run, { ...effect, bytes }));
      case 'emit':
        return this.#onEvent(run, effect.event);
      case 'dial':
        return this.#dialings.dial(run, effect.peer, effect.session);
      case 'signal':
        return this.#dialings.signal(run, effect.peer, effect.session, effect.data);
      case 'cancel':
        return this.#dialings.cancel(effect.session);
      case 'hangUp':
        return this.#links.hangUp(run, effect.peer);
    }
  }

  #setTimer(run: PeerRun, name: string, delayMs: number): void {
    const token = this.#nextTimer++;
    run.timers.set(name, token);
    const dueMs = delayMs / (this.#clocks.get(run.id)?.rate ?? 1);
    // A drifting clock is rounded: a timer with a tiny remaining delay would be set again and again.
    const soonMs = dueMs > 0 ? Math.max(dueMs, TIMER_MS_MIN) : 0;
    const grainMs = this.#timerGrains.get(run.id);
    const waitMs = grainMs
      ? Math.ceil((this.#nowMs + soonMs) / grainMs) * grainMs - this.#nowMs
      : soonMs;
    this.after(waitMs, () => {
      if (run.isOver || run.timers.get(name) !== token) return;
      run.timers.delete(name);
      this.#stepRun(run, { type: 'timer', name });
    });
  }

  #deliver(run: PeerRun, to: PeerId, original: PeerMessage): void {
    const message = this.#tamper ? this.#tamper(run.host, to, original) : original;
    if (!message) return;
    const from = run.host.id;
    if (to === from) {
      this.after(0, () => {
        if (!run.isOver) this.#stepRun(run, { type: 'plainMessage', from, message });
      });
      return;
    }
    if (!run.links.has(to)) return;
    this.messageCount += 1;
    for (const listener of this.onSend) listener(run.host, message);
    const sentBytes = this.messageBytes;
    const received = this.#onTheWire(message);
    if (this.#pages.count > 0) TrafficMeter.weigh(received, this.messageBytes - sentBytes);
    run.owner?.meter.onSend(to, received);
    if (this.#busy && run.process) {
      this.#busy.send(run, run.process, to, received, this.messageBytes - sentBytes);
    } else if (!this.#links.transfer(run, to, received)) {
      const input = { type: 'plainMessage', from, message: received } as const;
      this.#links.send(run, to, input, isBulk(received));
    }
  }

  #onTheWire(message: PeerMessage): PeerMessage {
    if (!this.#hasCodec) return message;
    const bytes = encodeMessage(message);
    this.messageBytes += bytes.length;
    // Checked here and not by the receiver, which would only count malformed messages.
    const decoded = decodeMessage(bytes);
    const payload = decoded && 'payload' in decoded ? decoded.payload : null;
    const isOurs = decoded && !(payload && isStrange(payload) && !isOfLaterRelease(payload));
    if (!isOurs) {
      throw new Error(`a message that a peer sent cannot be decoded: ${JSON.stringify(message)}`);
    }
    return decoded;
  }

  #open(a: PeerRun, b: PeerRun, session: SessionId | null): void {
    this.#links.open(a, b);
    this.#up(a, b, session);
    this.#up(b, a, session);
  }

  #up(run: PeerRun, other: PeerRun, session: SessionId | null): void {
    this.#stepRun(run, {
      type: 'linkUp',
      peer: other.host.id,
      session,
      incarnation: other.host.incarnation,
      kind: 'simulated',
      ...(other.owner?.version && { version: other.owner.version }),
    });
    if (!this.#isOneBrowser) return;
    const { id: peer, incarnation } = other.host;
    this.#stepRun(run, { type: 'evidence', peer, incarnation, evidence: 'lockHeld' });
  }

  #clockMs(peer: PeerId): number {
    const clock = this.#clocks.get(peer);
    return clock ? clock.shownMs + (this.#nowMs - clock.sinceMs) * clock.rate : this.#nowMs;
  }

  #refreshLinksOf(peer: PeerId): void {
    const run = this.#runs.get(peer);
    if (run) this.#links.refresh([run]);
  }

  #onEvent(run: PeerRun, event: PeerEvent): void {
    for (const listener of this.onEvent) listener(run.host, event);
    run.owner?.onEvent(event);
    switch (event.type) {
      case 'call.done':
        run.calls.get(event.call)?.(event.result);
        return void run.calls.delete(event.call);
      case 'roster.tenure':
        return this.#shareTenure(run.host, event.tenure);
      case 'ring.joinFailed':
        return this.after(200, () => {
          if (!run.isOver) this.#contacts.enter(run, run.peer.formerPlace?.position ?? null);
        });
      case 'ring.isolated':
        return this.#contacts.onIsolated(run);
      case 'detector.suspect':
        return this.#onSuspect(run, event.peer);
      case 'ring.probe':
        return this.#contacts.onProbe(run, event.peers);
      case 'lineage.over':
        return this.whenDurable(run.host, () => {
          if (!run.owner) this.#sayGoodbye(run.host);
          this.#restartRun(run, 'its network was merged into another one');
        });
      case 'replica.drained':
        return this.after(0, () => this.#onDrained(run, event.isComplete));
      default:
        return;
    }
  }

  /** All tabs of a browser share its tenure. */
  #shareTenure({ profile: { browser } }: SimulatedPeer, { servedMs, founder }: Tenure): void {
    for (const tab of this.#browsers.get(browser) ?? []) {
      const known = tab.profile;
      tab.profile = {
        ...known,
        servedMs: Math.max(known.servedMs ?? 0, servedMs ?? 0),
        founder: founder ?? known.founder,
      };
      if (known.role === 'auto') this.after(0, () => this.#setProfile(tab, tab.profile));
    }
  }

  /** Closes the tab. If data is left in its store, another tab of its profile adopts its peer. */
  #onDrained(run: PeerRun, isComplete: boolean): void {
    if (run.isOver || run.owner?.isLeaving) return;
    const { host } = run;
    this.close(host);
    if (isComplete) return;
    this.after(ADOPTION_MS, () => {
      if (!host.peer) this.adopt(host);
    });
  }

  #leaveOnceThere(host: SimulatedPeer): void {
    const { peer } = host;
    if (!peer) return;
    if (peer.ring.state.standing === 'member') return this.leave(host);
    this.after(ADOPTION_MS, () => {
      if (host.peer === peer) this.#leaveOnceThere(host);
    });
  }

  /** The peer is suspected, as intended: releases the delayed messages some time later. */
  #onSuspect(run: PeerRun, peer: PeerId): void {
    const stalls = this.#stalls.get(run.id);
    const forMs = stalls?.get(peer);
    if (forMs === undefined) return;
    stalls?.delete(peer);
    this.after(forMs, () => {
      const from = this.#runs.get(peer);
      if (from) this.#links.stall(from, run.id, false);
    });
  }
}

function checkDuration(name: string, value: number): void {
  if (Number.isFinite(value) && value >= 0) return;
  throw new RangeError(`${name} must be a finite number of at least 0, got ${value}`);
}
