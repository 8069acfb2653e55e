import { pushTo, type PeerId } from '../../core/kernel/machine.ts';
import { memberProfile, type Profile } from '../../core/ring/traits.ts';
import type { Network } from './network.ts';
import type { SimulatedPeer } from './peer-run.ts';
import { SimulatedStore } from './simulated-store.ts';
import type { PeerOptions } from './simulation-options.ts';

type TabWorld = {
  readonly network: Network;
  readonly isOneBrowser: boolean;
  readonly epochMs: number;
  now(): number;
};

/** All tabs that the simulation ever had, running or not, and their browsers. */
export class Tabs {
  readonly hosts = new Map<PeerId, SimulatedPeer>();
  /** Peers that will not be started again. */
  readonly abandoned = new Set<SimulatedPeer>();
  /** Peers whose store was removed with their page: their tab starts a new peer. */
  readonly discarded = new Set<SimulatedPeer>();
  readonly #browsers = new Map<string, SimulatedPeer[]>();
  readonly #clockOffsets = new Map<string, number>();
  readonly #world: TabWorld;
  #nextNumber = 1;

  constructor(world: TabWorld) {
    this.#world = world;
  }

  get nextId(): PeerId {
    return `peer-${String(this.#nextNumber).padStart(4, '0')}` as PeerId;
  }

  /** Whether a departed peer may return with a store that contains its place. */
  get isPlaceKept(): boolean {
    return [...this.hosts.values()].some(
      host => !host.peer && host.store.recordCount > 0 && !this.abandoned.has(host),
    );
  }

  inBrowser(browser: string): readonly SimulatedPeer[] {
    return this.#browsers.get(browser) ?? [];
  }

  /** The ids of all peers that the tab of this peer has run. A tab gets a new one when it continues. */
  idsInTab(id: PeerId): PeerId[] {
    const host = this.hosts.get(id);
    const all = host ? this.inBrowser(host.profile.browser) : [];
    return all.flatMap(other => (other.serviceData === host?.serviceData ? other.id : []));
  }

  /** Empties the disk of the services, also for the peers that the tab has run before. */
  clearServiceData({ id }: SimulatedPeer): void {
    const empty = new Map<string, unknown>();
    for (const host of this.idsInTab(id).flatMap(one => this.hosts.get(one) ?? [])) {
      host.serviceData = empty;
    }
  }

  /** How far the wall clock of the browser is ahead of the monotonic clocks of its tabs. */
  wallOffsetMs(browser: string): number {
    return this.#world.epochMs + (this.#clockOffsets.get(browser) ?? 0);
  }

  setClockOffset(browser: string, offsetMs: number): void {
    if (!Number.isFinite(offsetMs)) {
      throw new RangeError(`the offset of a clock must be a finite number, got ${offsetMs}`);
    }
    this.#clockOffsets.set(browser, offsetMs);
  }

  /** `beside`: the peer that the same tab ran before. For `joinsRest` see `Network.place`. */
  add(options: PeerOptions, beside?: SimulatedPeer, { joinsRest = false } = {}): SimulatedPeer {
    const { network, isOneBrowser, now } = this.#world;
    const id = this.nextId;
    const number = this.#nextNumber++;
    const { clockOffsetMs, isPhone, ...others } = options;
    const rest = { ...(isPhone && { isLasting: false, isReliable: false }), ...others };
    const { store = new SimulatedStore(), position: _, role = 'member', ...given } = rest;
    const { browser = beside?.profile.browser ?? (isOneBrowser ? 'browser' : id) } = given;
    if (clockOffsetMs !== undefined) this.setClockOffset(browser, clockOffsetMs);
    const sinceMs = Math.max(0, now() + this.wallOffsetMs(browser));
    const fresh = { ...memberProfile(browser), sinceMs, isNewcomer: true };
    const [first] = this.inBrowser(browser);
    const known: Profile =
      first?.profile ?? (role === 'member' ? fresh : { ...fresh, servedMs: 0 });
    const { placement = beside?.profile.placement ?? 'spread' } = given;
    const { isHidden: _isHidden, ...shared } = known;
    const profile = { ...shared, ...given, role, placement };
    const disk = { store, serviceData: beside?.serviceData ?? new Map<string, unknown>() };
    const host: SimulatedPeer = { id, number, ...disk, profile, peer: null, incarnation: 0 };
    this.hosts.set(id, host);
    pushTo(this.#browsers, browser, host);
    if (beside) network.placeBeside(id, beside.id);
    else network.place(id, { joinsRest });
    return host;
  }
}
