import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { isVaultPeer } from '../../core/kernel/vault-peer.ts';
import type { PeerCommand, PeerEvent } from '../../core/peer/contract.ts';
import type { Peer } from '../../core/peer/peer.ts';
import type { Card, Profile } from '../../core/ring/traits.ts';
import { Deferred, pause, throwIfAborted, unlessAborted } from '../wait.ts';
import { fence } from './fence.ts';
import type { Note, ServerState } from './frames.ts';
import { whenSlow } from './progress.ts';
import { isUnusable, readLog, type Log } from './read-log.ts';
import type { Ask } from './vault-connection.ts';
import type { VaultPeer, VaultSite } from './vault-contract.ts';
import { isAtLimit, wouldFill } from './vault-size.ts';
import { replaceLog, VaultStore } from './vault-store.ts';

/** Interval of the checks whether the network can take a new vault. */
const LOOK_MS = 100;
const READ_TIMEOUT_MS = 5_000;

/** The peer learns the roles of those who have just joined within this time. */
const ROSTER_MS = 3_000;

const PROFILE: Omit<Profile, 'browser'> = {
  role: 'always-on',
  placement: 'auto',
  label: 'Vault',
  sinceMs: 0,
  servedMs: Infinity,
  founder: null,
  isReliable: true,
  isLasting: true,
};

type Ports = {
  readonly ask: Ask;
  server(): ServerState;
  /** `note` or `isLoading` has changed. */
  onChanged(): void;
  /** The run cannot go on. Without an error, another one should follow at once. */
  onEnd(error?: unknown): void;
};

/** One term of this tab as the runner: reads or creates the log, and runs its peer beside the tab's own. */
export class VaultRunner {
  /** True until the peer is on a ring, or the runner has found that it must wait for the tab's own peer. */
  isLoading = true;
  readonly #site: VaultSite;
  readonly #ports: Ports;
  readonly #stopped = new AbortController();
  readonly #peerStopped = new AbortController();
  readonly #drained = new Deferred<boolean>();
  #state: Pick<Note, 'status' | 'cause'> = { status: 'starting', cause: null };
  #store: VaultStore | null = null;
  #run: VaultPeer | null = null;
  #isEnding = false;
  #progress: number | null = null;

  constructor(site: VaultSite, ports: Ports) {
    this.#site = site;
    this.#ports = ports;
    this.#watch(this.#start());
  }

  get note(): Note {
    const { status, cause } = this.#state;
    return {
      status: status === 'running' && this.#isFull(this.#run?.peer) ? 'full' : status,
      cause,
      ...(status === 'starting' && this.#progress !== null && { progress: this.#progress }),
      runner: this.#site.own()?.peer.ring.state.self.peer ?? null,
      log: this.#store?.state ?? null,
    };
  }

  /** The vault's peer, while it is on a ring. */
  get run(): VaultPeer | null {
    return this.#state.status === 'running' && !this.#isEnding ? this.#run : null;
  }

  /** Whether the vault's peer has most cells of every slot, in the lineage of the tab. */
  get hasMajority(): boolean {
    const peer = this.run?.peer;
    if (!peer?.keeper || !isKin(peer, this.#site.own()?.peer)) return false;
    const { majority, slotCount } = peer.keeper.placement;
    return peer.keeper.cellsIn('active').length >= majority * slotCount;
  }

  stop(): void {
    this.#peerStopped.abort();
    this.#stopped.abort();
  }

  /** Called every second. */
  tick(): void {
    const [{ run }, own] = [this, this.#site.own()?.peer];
    if (!run) return;
    void this.#store?.compact();
    // The peer has no bootstrap of its own, so it meets other rings and lineages through the tab's peer.
    const isApart = run.peer.ring.state.isAlone || own?.ring.state.isAlone || !isKin(run.peer, own);
    const isLinked = own && run.peer.links.isOpen(own.ring.state.self.peer);
    if (own?.ring.state.isOnRing && isApart && !isLinked) this.#watch(run.meet());
  }

  /** Hands all cells over and ends the log. If that fails, the peer's next run takes its cells back. */
  async remove(run: VaultPeer, givenUp: Promise<never>): Promise<void> {
    const text = 'the vault stays, because no member with a disk has taken all its data';
    const refusal = new TabringError(
      'unreachable',
      `${text}. A new browser is a member after a minute`,
    );
    const isHeir = ({ traits }: Card): boolean => traits.role !== 'probation' && !traits.isInMemory;
    const { environment } = this.#site;
    for (const endMs = environment.now() + ROSTER_MS; !othersOf(run.peer).some(isHeir);) {
      if (environment.now() >= endMs) throw refusal;
      await Promise.race([pause(environment, LOOK_MS), givenUp]);
    }
    this.#isEnding = true;
    try {
      command(run, { type: 'leave', keeps: 'atRisk' });
      const drained = unlessAborted(this.#drained.reached, this.#stopped.signal, () => refusal);
      const isComplete = await Promise.race([drained, givenUp]);
      if (!isComplete || run.peer.keeper?.lastCopies?.isNeeded) throw refusal;
      this.#peerStopped.abort();
      await this.#store?.destroy();
      this.#store = null;
      this.#become('removed');
    } catch (error) {
      this.#end();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { ask } = this.#ports;
    let log: Log | null;
    try {
      log = await readLog(this.#site, ask, { onProgress: this.#reporter() });
    } catch (error) {
      if (!isUnusable(error)) throw error;
      this.#become('unusable', error.message);
      await this.#untilServed(own => !own.ring.state.terms?.continues && !namesVault(own));
      // The operator may have put the right folder back meanwhile.
      log = await readLog(this.#site, ask).catch((again: unknown) =>
        isUnusable(again) ? this.#replace() : Promise.reject(again),
      );
    }
    if (log?.head.isEnd) return this.#become('removed');
    if (!log) await this.#untilServed(own => this.#isNeeded(own));
    log ??= await replaceLog(this.#site, ask, { generation: 1, isEnd: false });
    const store = (this.#store = new VaultStore(this.#site, ask, log));
    if (!store.hasPlace) await this.#untilServed(own => this.#isNeeded(own));
    this.#run = await this.#startPeer(store, log.head.peer);
    await this.#enter(this.#run);
  }

  /** The generation of a damaged log may be unknown here, so the time stands in for it. */
  #replace(): Promise<Log> {
    const { environment, memory } = this.#site;
    const generation = Math.max((memory.mark?.generation ?? 1) + 1, environment.wallMs());
    return replaceLog(this.#site, this.#ports.ask, { generation, isEnd: false });
  }

  /** Waits until the tab's lineage is fit, and answers a read although no tab runs a vault's peer. */
  async #untilServed(isFit: (own: Peer) => boolean): Promise<void> {
    const read = { type: 'get', key: 'any key', isLocal: false } as const;
    this.isLoading = false;
    this.#ports.onChanged();
    for (;;) {
      const own = this.#site.own();
      if (own?.peer.lineages.own && !own.peer.lineages.heir && isFit(own.peer)) {
        const result = await own.call(read, READ_TIMEOUT_MS);
        throwIfAborted(this.#stopped.signal);
        if (result !== 'notBegun' && result?.type === 'value' && isFit(own.peer)) return;
      }
      await pause(this.#site.environment, LOOK_MS, this.#stopped.signal);
    }
  }

  /** Whether the tab's network should get a new peer of a vault. If not, the note says why. */
  #isNeeded(own: Peer): boolean {
    const { hasLog, isWanted, noRoom } = this.#ports.server();
    const ofSize = this.#isFull(own) ? 'the network has more data than the server allows' : null;
    const cause = knowsAlwaysOn(own) ? 'the network has an always-on peer' : (noRoom ?? ofSize);
    const isNeeded = cause === null && (hasLog || isWanted);
    this.#become(isNeeded ? 'starting' : 'needless', cause);
    return isNeeded;
  }

  #isFull(peer: Peer | undefined): boolean {
    const [items, { dataBytesMax }] = [peer?.keeper?.items, this.#ports.server()];
    if (!items) return dataBytesMax === 0;
    return this.#store && peer === this.#run?.peer
      ? isAtLimit(items, this.#store.blockTotals, dataBytesMax)
      : wouldFill(items, dataBytesMax, this.#ports.ask.hasBlobs);
  }

  #startPeer(store: VaultStore, id: PeerId): Promise<VaultPeer> {
    const { config } = this.#site;
    return this.#site.run({
      store,
      // Its own id as the browser makes it a failure domain of its own.
      profile: { ...PROFILE, browser: id },
      config: {
        ...config,
        messaging: { ...config.messaging, isAttended: false },
        replicas: {
          ...config.replicas,
          reachedVaultLimit: () =>
            this.#isFull(this.#run?.peer) ? this.#ports.server().dataBytesMax : undefined,
        },
        fence: effects => fence(id, effects),
      },
      signal: this.#peerStopped.signal,
      onEvent: event => this.#onEvent(event),
      onFailed: error => this.#end(error),
    });
  }

  /** Joins the ring of the tab's peer. If that has no place yet, or one in another lineage, the log's ring is founded again. */
  async #enter(run: VaultPeer): Promise<void> {
    const [own, place] = [this.#site.own(), run.peer.formerPlace];
    // The former runner has vanished with both neighbours of this tab.
    if (own) command(own, { type: 'actAlone' });
    if (place && !(own?.peer.ring.state.isOnRing && isKin(run.peer, own.peer))) {
      command(run, { type: 'found', ...place });
    } else {
      await run.meet();
      command(run, { type: 'join', position: place?.position ?? null });
    }
  }

  #onEvent(event: PeerEvent): void {
    const run = this.#run;
    if (event.type === 'replica.drained') this.#drained.reach(event.isComplete);
    if (!run || this.#isEnding) return;
    if (event.type === 'ring.joined') {
      this.#become('running');
      this.tick();
    }
    if (event.type === 'ring.joinFailed') this.#watch(this.#enter(run));
    if (event.type === 'ring.isolated') command(run, { type: 'actAlone' });
    if (event.type === 'lineage.over') this.#watch(this.#leaveLineage(run, event.isSetAside));
    // The peer had no majority yet, so its lineage cannot merge. The browsers that have the other cells deliver its data.
    if (event.type === 'lineage.replaced' && run.peer.keeper?.awaited().reason === 'majority') {
      this.#watch(this.#leaveLineage(run, true));
    }
  }

  /** After a merge the peer has emptied its store. After a restore the log is set aside instead. */
  async #leaveLineage(run: VaultPeer, isSetAside = false): Promise<void> {
    this.#isEnding = true;
    await run.flush();
    this.#peerStopped.abort();
    await this.#store?.close();
    if (isSetAside) await this.#replace();
    this.#end();
  }

  #become(status: Note['status'], cause: string | null = null): void {
    if (status === this.#state.status && cause === this.#state.cause) return;
    this.#state = { status, cause };
    this.isLoading = false;
    this.#ports.onChanged();
  }

  /** Puts the progress of a transfer that begins now into the note. */
  #reporter(): (share: number) => void {
    return whenSlow(this.#site.environment, share => {
      this.#progress = share;
      this.#ports.onChanged();
    });
  }

  #watch(work: Promise<void>): void {
    work.catch((error: unknown) => this.#end(error));
  }

  #end(error?: unknown): void {
    if (!this.#stopped.signal.aborted) this.#ports.onEnd(error);
  }
}

function command(driver: Pick<VaultPeer, 'step'>, given: PeerCommand): void {
  driver.step({ type: 'command', command: given });
}

function isKin(vault: Peer, own: Peer | undefined): boolean {
  const [ours, theirs] = [vault.ring.state.terms ?? vault.ring.state.former, own?.ring.state.terms];
  return !!ours && ours.founder === theirs?.founder && ours.foundedAtMs === theirs.foundedAtMs;
}

/** The peers known to this one that take replicas, itself included, except those of vaults. */
function othersOf({ roster }: Peer): Card[] {
  const cards = [roster.own, ...roster.linked, ...roster.candidates];
  return cards.filter(
    ({ ref, traits }) => !isVaultPeer(ref.peer) && traits.role !== 'guest' && !traits.isLeaving,
  );
}

export function knowsAlwaysOn(peer: Peer | undefined): boolean {
  return !!peer && othersOf(peer).some(({ traits }) => traits.role === 'always-on');
}

/** Whether the peer knows a view in which a vault has a cell. */
export function namesVault({ keeper }: Peer): boolean {
  return [...(keeper?.parts.slots.all() ?? [])].some(({ view }) => view.owners.some(isVaultPeer));
}
