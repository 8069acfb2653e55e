import type { PeerId } from '../core/kernel/machine.ts';
import type { PeerConfig } from '../core/peer/contract.ts';
import { placeIn } from '../core/peer/place.ts';
import { lineageIdOf } from '../core/replication/lineage/lineage-tag.ts';
import type { AdoptedPeer } from './adoption/adopted-peer.ts';
import type { Clock } from './clock.ts';
import type { BrowserStores, OpenedStore, PlacedStore } from './entry-ports.ts';
import { giveHeadStart } from './first-rows.ts';
import type { HolderElection } from './holder/holder-election.ts';
import type { HostedPeer } from './hosted-peer.ts';
import type { Siblings } from './lifecycle/siblings.ts';
import { peerPart } from './peer-part.ts';
import { isNamedHolder, readHolders } from './store/named-holders.ts';
import { readOtherStores } from './store/other-stores.ts';
import type { OwnStore } from './store/own-store.ts';
import type { PeerStore, PortableStore, StoreImage } from './store/peer-store.ts';
import { isSetAside, retire } from './store/set-aside.ts';
import {
  claimPlaced,
  isAnyPlaced,
  listStores,
  placeOf,
  type LockedStoreClaim,
} from './store/store-claims.ts';
import { Deferred, unlessAborted } from './wait.ts';

/** A tab that is suspended in a transaction blocks every read of its store. */
const LOOK_MS = 3_000;

export type PageStoresOptions = {
  readonly network: string;
  readonly config?: Pick<PeerConfig, 'destination'>;
  readonly clock: Clock;
  readonly siblings: Siblings;
  readonly election?: HolderElection;
  readonly store: OwnStore;
  /** Fires when the session is over. */
  readonly ended: AbortSignal;
  /** `join` resolves at `onClaimed`, and the page then reads its offline rows. */
  readonly isEarly?: boolean;
  readHolder(): Promise<StoreImage | null>;
  /** Begins a run of the page's own peer. */
  run(store: PeerStore, image: StoreImage): HostedPeer;
  /** See `PlacedStore.runBeside`. */
  bringBack(claim: LockedStoreClaim, own: HostedPeer): Promise<AdoptedPeer | null>;
  /** The page has claimed the store of this peer. */
  onClaimed?(peer: PeerId): void;
  /** Another page has taken the store of the page's own peer. */
  onStoreTaken(): void;
};

/**
 * The stores of a real browser, for the `Entry` of one session: databases, which Web Locks guard. `OwnStore` claims the
 * page's store, and `Siblings` gets a peer back from a tab that has adopted it.
 */
export class PageStores implements BrowserStores<HostedPeer> {
  /** Resolves when the claim of the page's store has ended, with or without success. */
  claimed: Promise<unknown> | undefined;
  readonly #options: PageStoresOptions;

  constructor(options: PageStoresOptions) {
    this.#options = options;
  }

  async openOwn(signal: AbortSignal): Promise<OpenedStore<HostedPeer>> {
    const { store, siblings, clock, ended, isEarly, onStoreTaken } = this.#options;
    // The peer's code loads during the claim, and is awaited below. An early page shows its offline rows first.
    if (!isEarly) peerPart.load().catch(() => {});

    // The claim may ask a sibling for a peer that it has adopted. Closing `siblings` is the way to abort that wait.
    const stopSeeking = (): void => siblings.close();
    signal.addEventListener('abort', stopSeeking, { once: true });
    const claiming = store
      .acquire((former, held) => siblings.seek(former, held))
      .finally(() => signal.removeEventListener('abort', stopSeeking));
    this.claimed = Promise.allSettled([claiming]);
    const claim = await claiming;
    signal.throwIfAborted();

    // Only a store in IndexedDB is shared among tabs, and names its peer before it is open.
    if (claim.peer) {
      siblings.keep(claim.peer);
      this.#options.election?.add(claim.peer, { isOwn: true });
      this.#options.onClaimed?.(claim.peer);
      // An early `join` has just resolved. The peer's start would compete with the page's first reads.
      if (isEarly) await unlessAborted(giveHeadStart(clock, peerPart), signal);
    }

    const { openStore } = await unlessAborted(peerPart.load(), signal);
    const image = await openStore(claim.store);
    signal.throwIfAborted();

    // The listener ends with the session: the claim outlives it, and must not keep it in memory.
    claim.lost.addEventListener('abort', onStoreTaken, { once: true, signal: ended });
    return {
      image,
      hasPlace: placeIn(image) !== null,
      read: (claim.store as Partial<PortableStore>).read?.bind(claim.store) ?? null,
      run: () => this.#options.run(claim.store, image),
    };
  }

  giveUpOwn({ mayRemove }: { readonly mayRemove: boolean }): Promise<void> {
    const { store } = this.#options;
    store.leaveMemory();
    return mayRemove ? store.destroy() : store.letGo();
  }

  async isAnyPlaced(): Promise<boolean> {
    const { network, store } = this.#options;
    return store.isOnDisk && isAnyPlaced(network);
  }

  async claimPlaced(
    except: ReadonlySet<PeerId>,
  ): Promise<PlacedStore<HostedPeer> | 'inUse' | null> {
    const { network, store, config, bringBack } = this.#options;
    if (!store.isOnDisk) return null;

    // After a merge, a store of the network into which the page's peer has merged is preferred.
    const claim = await claimPlaced({ network, except, destination: config?.destination?.lineage });
    if (claim === null || claim === 'inUse') return claim;

    const { peer } = claim;
    return {
      peer,
      isHolder: () => isNamedHolder(network, peer) && !isSetAside(network, peer),
      release: async () => {
        await claim.store.close().catch(() => {}); // The page has written nothing, so a failure loses nothing.
        claim.release();
      },
      makeOwn: () => store.take(claim),
      runBeside: own => bringBack(claim, own),
    };
  }

  hasHolder(): boolean {
    return readHolders(this.#options.network).size > 0;
  }

  readHolder(): Promise<StoreImage | null> {
    return this.#options.readHolder();
  }

  async readOthers(own: PeerId): Promise<readonly Pick<StoreImage, 'records'>[]> {
    const { network, store } = this.#options;
    return store.isOnDisk ? readOtherStores(network, own) : [];
  }

  async otherLineages(own: PeerId, signal: AbortSignal): Promise<string[]> {
    const { store, clock } = this.#options;
    if (!store.isOnDisk) return [];

    const late = new Deferred<never[]>();
    const cancel = clock.after(LOOK_MS, () => late.reach([]));

    const first = Promise.race([this.#placedStores(own), late.reached]);
    const placed = await unlessAborted(first, signal).finally(cancel);
    return placed.map(({ lineage }) => lineage);
  }

  async retire(lineage: string): Promise<void> {
    const { network, store } = this.#options;
    if (!store.isOnDisk) return; // `giveUpOwn` leaves a store in memory behind.

    for (const placed of await this.#placedStores()) {
      if (placed.lineage === lineage) retire(network, placed.peer);
    }
  }

  async #placedStores(except?: PeerId): Promise<{ peer: PeerId; lineage: string }[]> {
    const { network } = this.#options;
    const peers = (await listStores(network)).filter(peer => peer !== except);
    const places = await Promise.all(peers.map(peer => placeOf(network, peer)));

    return peers.flatMap((peer, i) => {
      const place = places[i];
      return place ? { peer, lineage: lineageIdOf(place.terms) } : [];
    });
  }
}
