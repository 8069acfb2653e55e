import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type {
  PeerCommand,
  PeerConfig,
  PeerEnvironment,
  PeerEvent,
} from '../../core/peer/contract.ts';
import * as upkeep from '../../core/peer/upkeep.ts';
import type { FindLogCopies } from '../../core/replication/standby/log-copies.ts';
import { Peer } from '../../core/peer/peer.ts';
import type { Profile, Tenure } from '../../core/ring/traits.ts';
import * as former from '../../core/transaction/former/code.ts';
import { FirstContacts } from './first-contacts.ts';
import { Holders } from './holders.ts';
import type { Page } from './page.ts';
import type { PeerRun, RunOwner, SimulatedPeer } from './peer-run.ts';
import { SimulatedDisk, type CrashedWrites } from './simulated-disk.ts';
import { Stepper } from './stepper.ts';
import type { WorldParts } from './world-parts.ts';

/** The minimum advance of a peer's clock between two readings, even at the same virtual time. */
const CLOCK_STEP_MS = 0.001;

/** Delay until tabs of the same profile notice that one is gone. */
const LOCK_MS = 24;

/** Delay until a tab of the same profile adopts the peer of a closed one. */
const ADOPTION_MS = 500;

/** Starts and ends the runs of peers, and reacts to their events as a page does. */
export class PeerRuns {
  readonly byId = new Map<PeerId, PeerRun>();
  readonly steps: Stepper;
  readonly holders: Holders;
  readonly contacts: FirstContacts;
  readonly #parts: WorldParts;
  /** For each store of a former lineage, the page that has last brought it back. `Holders` knows the other adopted peers. */
  readonly #formerPages = new Map<SimulatedPeer, Page>();

  constructor(parts: WorldParts) {
    const { sim, options, time, network, signaling, tabs, pages } = parts;
    this.#parts = parts;
    this.steps = new Stepper(parts, this.byId, (run, event) => this.#onEvent(run, event));
    this.holders = new Holders(parts, this);
    this.contacts = new FirstContacts({
      now: time.now,
      epochMs: options.epochMs ?? 0,
      after: time.after,
      network,
      random: sim.random,
      signaling,
      isReserved: () => signaling.isReserved(pages.network),
      terms: () => sim.terms,
      hasManyFounders: options.hasManyFounders ?? false,
      hasOneNetwork: options.hasOneNetwork ?? false,
      runs: this.byId,
      members: this.steps.members,
      isPlaceKept: () => tabs.isPlaceKept,
      command: (run, command) => this.steps.step(run, { type: 'command', command }),
      open: (a, b) => this.steps.open(a, b, null),
      needsTunnel: (a, b) => this.steps.tunnels.areNeeded(a, b),
      restart: run => this.#restartRun(run, 'no peer of the ring answers'),
    });
  }

  /** Starts a run of the peer. Without an owner, it then looks for members. */
  start(host: SimulatedPeer, position: Id | null, owner: RunOwner | null): PeerRun {
    const run = this.#begin(host, owner);
    if (!owner) this.contacts.enter(run, position ?? run.peer.formerPlace?.position ?? null);
    return run;
  }

  /** Starts a run that does not look for the ring yet. */
  #begin(host: SimulatedPeer, owner: RunOwner | null): PeerRun {
    const { sim, options, time, clocks } = this.#parts;
    const { layout, writeMsMax = 4 } = options;
    if (host.peer && this.holders.isAdopted(host)) {
      this.sayGoodbye(host); // Its tab is back, and asks for it.
      this.kill(host);
    }
    const { incarnation, records, damaged } = host.store.open(layout);
    const random = sim.random.fork();
    let readMs = 0;
    const environment: PeerEnvironment = {
      peer: host.id,
      incarnation,
      records,
      damaged,
      ...(layout && { onDisk: layout }),
      // The clock advances while the peer works.
      now: () => (readMs = Math.max(clocks.uptimeMs(host.id), readMs + CLOCK_STEP_MS)),
      wallMs: () => clocks.readMs(host.id),
      random: () => random.next(),
      config: this.#configOf(owner, host),
      ...(owner?.version && { version: owner.version }),
      profile: host.profile,
      takeBackVotes: (id): boolean => run.disk.takeBackVotes(id),
      upkeep,
      former,
    };
    const peer = options.coreOf?.(host, environment) ?? new Peer(environment);
    const process = this.steps.busy?.processOf(host.number) ?? null;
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
        { store: host.store, incarnation, writeMsMax },
        {
          random: sim.random,
          after: time.after,
          send: (to, message) => this.steps.deliver(run, to, message),
          placement: () => peer.keeper?.placement ?? null,
          count: name => void peer.counters.set(name, (peer.counters.get(name) ?? 0) + 1),
          lose: () =>
            time.after(0, () => {
              if (!run.isOver) this.#restartRun(run, 'its store has failed');
            }),
          onRefused: () => this.steps.step(run, { type: 'storeFull' }),
          onFull: error => this.#ownersOf(run).forEach(one => one.onStoreFull(error)),
          onRoom: () => this.#ownersOf(run).forEach(one => one.onStoreRoom()),
          ...(process && { write: (go: () => void) => this.steps.busy?.write(process, go) }),
        },
      ),
      calls: new Map(),
      stalls: new Map(),
      pausedUntilMs: owner && this.#parts.pages.at(host)?.isStopped ? Infinity : 0,
      backlog: [],
      isOver: false,
    };
    host.peer = peer;
    host.incarnation = incarnation;
    this.byId.set(host.id, run);
    for (const listener of sim.onUp) listener(host, damaged);
    this.steps.carryOut(run, peer.start());
    this.holders.onStart(run);
    return run;
  }

  /** The sessions that rely on the run's store. */
  #ownersOf(run: PeerRun): RunOwner[] {
    return [run, ...this.holders.siblingsOf(run)].flatMap(({ owner }) => owner ?? []);
  }

  #configOf(owner: RunOwner | null, host: SimulatedPeer): PeerConfig {
    const { onLineageConflict } = host;
    const { config: base = {} } = this.#parts.options;
    if (this.#parts.pages.count === 0) return base;
    // Among pages, a bare peer is like an adopted one: it has no handlers.
    const own = owner?.config ?? {
      messaging: { isAttended: false },
      ...(onLineageConflict && { onLineageConflict }),
    };
    const broadcast = { ...base.messaging?.broadcast, ...own.messaging?.broadcast };
    const { replicas } = { ...base, ...own };
    const logCopies: FindLogCopies = isNeeded => {
      const page = owner ?? this.#ownerIn(host.profile.browser);
      return page ? page.logCopies(isNeeded) : null;
    };
    const messaging = { ...base.messaging, ...own.messaging, broadcast };
    return { ...base, ...own, messaging, replicas: { ...replicas, logCopies } };
  }

  #ownerIn(browser: string): RunOwner | null {
    for (const { owner, host } of this.byId.values()) {
      if (owner && host.profile.browser === browser) return owner;
    }
    return null;
  }

  /** Ends the peer's run, but not its page. */
  kill(host: SimulatedPeer, writes: CrashedWrites = 'lost'): void {
    const run = this.byId.get(host.id);
    if (!run) return;
    run.isOver = true;
    run.disk.crash(writes);
    if (run.vault) run.vault.isOver = true;
    this.byId.delete(host.id);
    this.steps.members.delete(run);
    // The other peers keep their ends of the links, which are dead.
    run.links.clear();
    run.timers.clear();
    host.peer = null;
    const { id, incarnation } = host;
    const siblings = this.holders.onEnd(run);
    if (this.#parts.options.isOneBrowser) {
      this.#parts.time.after(LOCK_MS, () => this.releaseLock(id, incarnation));
    } else if (siblings.length > 0) {
      this.#parts.time.after(LOCK_MS, () => this.releaseLock(id, incarnation, siblings));
    }
    for (const listener of this.#parts.sim.onDown) listener(host);
  }

  crash(host: SimulatedPeer, writes: CrashedWrites = 'lost'): void {
    const formers = this.#formersIn(host);
    this.#parts.pages.end(host);
    this.holders.onClosed(host);
    for (const one of [host, ...formers]) this.kill(one, writes);
  }

  /** The peers of former lineages that the tab's page runs. They end with it. */
  #formersIn(host: SimulatedPeer): SimulatedPeer[] {
    const page = this.#parts.pages.at(host);
    const own = [...this.#formerPages].filter(([former, one]) => one === page && former.isSetAside);
    return own.map(([former]) => former);
  }

  releaseLock(peer: PeerId, incarnation: number, watchers = [...this.byId.values()]): void {
    for (const run of watchers) {
      if (!run.links.has(peer)) continue;
      this.steps.step(run, { type: 'evidence', peer, incarnation, evidence: 'lockReleased' });
    }
  }

  adopt(host: SimulatedPeer): void {
    this.crash(host);
    this.start(host, null, null);
    this.#leaveOnceThere(host);
  }

  /** Does nothing if the peer is down. */
  command({ id }: SimulatedPeer, command: PeerCommand): void {
    const run = this.byId.get(id);
    if (!run) return;
    if (command.type === 'leave') this.holders.onLeave(run);
    this.steps.step(run, { type: 'command', command });
  }

  setProfile(host: SimulatedPeer, profile: Profile): void {
    host.profile = profile;
    const run = this.byId.get(host.id);
    if (!run) return;
    this.holders.onChanged(run);
    this.tellProfile(run);
  }

  tellProfile(run: PeerRun): void {
    const command = { type: 'profile', profile: this.holders.profileOf(run) } as const;
    this.steps.step(run, { type: 'command', command });
  }

  sayGoodbye(host: SimulatedPeer): void {
    const run = this.byId.get(host.id);
    if (!run) return;
    const hosted = [...this.holders.adoptedBy(run), ...this.#formersIn(host)];
    for (const one of hosted) this.sayGoodbye(one);
    const isAsleep = run.pausedUntilMs > this.#parts.time.now() || run.backlog.length > 0;
    if (!isAsleep) {
      // A closing page sends its goodbye at once, however busy it is.
      this.steps.stepAwake(run, { type: 'command', command: { type: 'goodbye' } });
      this.steps.busy?.sendAll(run);
    }
  }

  /** Restarts a peer that cannot continue its run. The page, if it has one, continues. */
  #restartRun(run: PeerRun, why: string): void {
    if (run.owner) return run.owner.onRestart(why);
    const isAdopted = this.holders.isAdopted(run.host);
    this.kill(run.host);
    if (!isAdopted) this.start(run.host, null, null); // Otherwise a tab adopts it again.
  }

  #onEvent(run: PeerRun, event: PeerEvent): void {
    for (const listener of this.#parts.sim.onEvent) listener(run.host, event);
    run.owner?.onEvent(event);
    switch (event.type) {
      case 'call.done':
        run.calls.get(event.call)?.(event.result);
        return void run.calls.delete(event.call);
      case 'roster.tenure':
        return this.#shareTenure(run.host, event.tenure);
      case 'ring.joined':
        return this.holders.onChanged(run);
      case 'ring.joinFailed':
      case 'ring.isolated':
      case 'ring.probe':
        return run.owner ? undefined : this.#findContacts(run, event);
      case 'detector.suspect':
        return this.#onSuspect(run, event.peer);
      case 'lineage.over':
        return this.byId.get(run.id)?.disk.whenDurable(() => {
          if (!run.owner) this.sayGoodbye(run.host);
          this.#restartRun(run, 'its network was merged into another one');
        });
      case 'replica.drained':
        return this.#parts.time.after(0, () => this.#onDrained(run, event.isComplete));
      default:
        return;
    }
  }

  /** Does for a peer without a session what `Entry` and `ContactFinder` do for a page's own. */
  #findContacts(run: PeerRun, event: PeerEvent): void {
    if (event.type === 'ring.isolated') return this.contacts.onIsolated(run);
    if (event.type === 'ring.probe') return this.contacts.onProbe(run, event.peers);

    this.#parts.time.after(200, () => {
      if (!run.isOver) this.contacts.enter(run, run.peer.formerPlace?.position ?? null);
    });
  }

  /** Runs a placed peer in the tab of `own`, which has no place yet. It founds its ring again. */
  bringBack(host: SimulatedPeer, own: PeerRun): PeerRun {
    const isAdopted = !host.isSetAside && this.holders.adopt(host, own);
    const page = this.#parts.pages.at(own.host);
    if (host.isSetAside && page) this.#formerPages.set(host, page);

    const run = this.#begin(host, null);
    this.contacts.found(run, run.peer.formerPlace?.position ?? null);

    // Without a holder, a peer of a closed tab hands its cells over.
    if (!isAdopted && !host.isSetAside) {
      this.#parts.time.after(ADOPTION_MS, () => this.#leaveOnceThere(host));
    }
    return run;
  }

  /** The members that are in no page. */
  get bareMembers(): PeerRun[] {
    const isBare = ({ owner, host }: PeerRun): boolean =>
      !owner && !host.isSetAside && !this.holders.isAdopted(host);
    return this.steps.members.values.filter(isBare);
  }

  /** All tabs of a browser share its tenure. */
  #shareTenure({ profile: { browser } }: SimulatedPeer, tenure: Tenure): void {
    const { servedMs, founder, joinedMs } = tenure;
    for (const tab of this.#parts.tabs.inBrowser(browser)) {
      const known = tab.profile;
      tab.profile = {
        ...known,
        servedMs: Math.max(known.servedMs ?? 0, servedMs ?? 0),
        founder: founder ?? known.founder,
        ...(joinedMs !== undefined && { joinedMs: known.joinedMs ?? joinedMs }),
      };
      if (known.role === 'auto') this.#parts.time.after(0, () => this.setProfile(tab, tab.profile));
    }
  }

  /** Closes the tab. If data is left in its store, another tab of its profile adopts its peer. */
  #onDrained(run: PeerRun, isComplete: boolean): void {
    if (run.isOver || run.owner?.isLeaving) return;
    const { host } = run;
    this.sayGoodbye(host);
    if (this.holders.isAdopted(host)) return this.kill(host);
    this.crash(host);
    if (host.isSetAside) this.#parts.pages.onFormerDrained(host, isComplete);
    if (isComplete) return;
    this.#parts.time.after(ADOPTION_MS, () => {
      // The peer of a former network runs only while its page is open.
      const hasPage = !host.isSetAside || this.#parts.pages.hasFormer(host);
      if (!host.peer && hasPage) this.adopt(host);
    });
  }

  #leaveOnceThere(host: SimulatedPeer): void {
    const { peer } = host;
    if (!peer) return;
    if (peer.ring.state.standing === 'member') return this.command(host, { type: 'leave' });
    this.#parts.time.after(ADOPTION_MS, () => {
      if (host.peer === peer) this.#leaveOnceThere(host);
    });
  }

  /** The peer is suspected, as intended: releases the delayed messages some time later. */
  #onSuspect(run: PeerRun, peer: PeerId): void {
    const forMs = run.stalls.get(peer);
    if (forMs === undefined) return;
    run.stalls.delete(peer);
    this.#parts.time.after(forMs, () => {
      const from = this.byId.get(peer);
      if (from) this.steps.links.stall(from, run.id, false);
    });
  }
}
