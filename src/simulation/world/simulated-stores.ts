import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerConfig } from '../../core/peer/contract.ts';
import { byPreference, parsePlace, PLACE_KEY, type PeerPlace } from '../../core/peer/place.ts';
import { lineageIdOf } from '../../core/replication/lineage/lineage-tag.ts';
import type { BrowserStores, OpenedStore, PlacedStore } from '../../runtime/entry-ports.ts';
import { STORE_TABLES } from '../../runtime/store/changes.ts';
import type { StoreImage } from '../../runtime/store/peer-store.ts';
import type { SessionWorld } from './page-world.ts';
import type { Page } from './page.ts';
import type { SimulatedPeer } from './peer-run.ts';
import type { SimulatedOwnPeer } from './simulated-own-peer.ts';
import { SimulatedStore } from './simulated-store.ts';

export type SimulatedStoresOptions = {
  readonly isOnDisk: boolean;
  readonly config: PeerConfig;
  /** Starts a run on the page's store. It runs from the opening on, because the peer of a vault needs it as its address. */
  start(): SimulatedOwnPeer;
  readHolder(): Promise<StoreImage | null>;
};

/**
 * The stores of a simulated browser, for the `Entry` of one session. It stands for `PageStores`.
 *
 * A simulated tab has a store of its own, with which it returns. It takes that of a closed sibling only if no member is
 * online. The sibling's tab then gets the empty one.
 */
export class SimulatedStores implements BrowserStores<SimulatedOwnPeer> {
  readonly #world: SessionWorld;
  readonly #page: Page;
  readonly #options: SimulatedStoresOptions;

  constructor(world: SessionWorld, page: Page, options: SimulatedStoresOptions) {
    this.#world = world;
    this.#page = page;
    this.#options = options;
  }

  async openOwn(signal: AbortSignal): Promise<OpenedStore<SimulatedOwnPeer>> {
    signal.throwIfAborted();
    if (this.#page.host.isRetired) this.#replaceRetired();

    const { host } = this.#page;
    const image = imageOf(host);
    const own = this.#options.start();
    const hasPlace = own.run.peer.formerPlace !== null;
    return { image, hasPlace, read: async () => imageOf(host), run: () => own };
  }

  async giveUpOwn(): Promise<void> {
    this.#world.stop(this.#page.host);
  }

  async isAnyPlaced(): Promise<boolean> {
    return this.#others().some(placeOf);
  }

  async claimPlaced(
    except: ReadonlySet<PeerId>,
  ): Promise<PlacedStore<SimulatedOwnPeer> | 'inUse' | null> {
    const placed = this.#others().flatMap(host => {
      const place = placeOf(host);
      return place && !except.has(host.id) ? { host, ...place } : [];
    });

    // As in `claimPlaced` of a real browser: the holder first, and stores that are set aside only if there is no other.
    const { destination } = this.#options.config;
    const current = placed.filter(({ host }) => !host.isSetAside).map(({ host }) => host);
    const aside = placed.sort(byPreference(destination?.lineage)).map(({ host }) => host);
    const holders = current.filter(host => this.#world.isNamedHolder(host));
    const hosts = current.length > 0 ? [...holders, ...current] : aside;

    const free = hosts.find(host => !host.peer);
    if (free) return this.#claim(free);
    return hosts.length > 0 ? 'inUse' : null;
  }

  hasHolder(): boolean {
    return this.#others().some(host => this.#world.isNamedHolder(host));
  }

  readHolder(): Promise<StoreImage | null> {
    return this.#options.readHolder();
  }

  /** A simulated tab adopts the peers of closed siblings only with automatic placement. */
  async readOthers(): Promise<StoreImage[]> {
    if (this.#page.host.profile.placement !== 'auto') return [];
    return this.#others().flatMap(host => (host.isSetAside ? [] : imageOf(host)));
  }

  async otherLineages(): Promise<string[]> {
    const places = this.#others().map(host => placeOf(host));
    return places.flatMap(place => (place ? lineageIdOf(place.terms) : []));
  }

  async retire(lineage: string): Promise<void> {
    for (const host of [this.#page.host, ...this.#others()]) {
      const place = placeOf(host);
      if (place && lineageIdOf(place.terms) === lineage) this.#world.retire(host);
    }
  }

  /** The stores of the browser's other tabs, and of networks that it has left. */
  #others(): SimulatedPeer[] {
    const { host, formerHosts } = this.#page;
    const onDisk = this.#options.isOnDisk ? this.#world.storesBeside(host) : [];
    return [...new Set([...onDisk, ...formerHosts])].filter(other => !other.isRetired);
  }

  #replaceRetired(): void {
    const { host, formerHosts } = this.#page;
    this.#world.succeed(host, () => new SimulatedStore());
    formerHosts.splice(formerHosts.indexOf(host), 1);
  }

  #claim(host: SimulatedPeer): PlacedStore<SimulatedOwnPeer> {
    const world = this.#world;
    return {
      peer: host.id,
      isHolder: () => world.isNamedHolder(host) && !host.isSetAside,
      release: async () => {},
      makeOwn: () => world.exchange(this.#page.host, host),
      runBeside: async own => {
        if (host.peer) return null; // Its tab has returned meanwhile.

        host.onLineageConflict = this.#options.config.onLineageConflict;
        const run = world.bringBack(host, own.run);
        return {
          get hasEnded() {
            return run.isOver;
          },
          meet: async () => {
            if (!run.isOver) own.meet(run);
            return !run.isOver;
          },
        };
      },
    };
  }
}

/** The content of a simulated disk as it is now. */
export function imageOf({ id, incarnation, store }: SimulatedPeer): StoreImage {
  const records = STORE_TABLES.flatMap(table => [...store.rows(table)]);
  return { peer: id, incarnation, records, damaged: [] };
}

function placeOf({ store }: SimulatedPeer): PeerPlace | null {
  return parsePlace(store.get('meta', PLACE_KEY));
}
