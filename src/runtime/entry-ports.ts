// What the `Entry` needs of its surroundings. `PageStores` and `HostedPeer` provide it in a page, and the simulator has its own.
import type { PeerId } from '../core/kernel/machine.ts';
import type { FirstLink } from './bootstrap/bootstrap.ts';
import type { LinkedPeer } from './contact-finder.ts';
import type { HostedPeer } from './hosted-peer.ts';
import type { LazyImage, StoreImage } from './store/peer-store.ts';

/** A run of the page's own peer. */
export type EnteringPeer<L extends FirstLink> = Pick<
  HostedPeer,
  'id' | 'hasPlace' | 'found' | 'foundAgain' | 'join' | 'stop'
> & { readonly driver: LinkedPeer<L> };

/** Another peer that runs in this page. */
export type RunningPeer<Own> = {
  readonly hasEnded: boolean;
  /** Links it to the page's own peer. False while it is restarting. */
  meet(own: Own): Promise<boolean>;
};

/** The page's own store, with its content when it was opened. */
export type OpenedStore<Own> = {
  readonly image: LazyImage;
  /** Whether the store is placed: its peer was on a ring, to which it can return. */
  readonly hasPlace: boolean;
  /** Reads the store with all its values. An application's store may lack that. */
  readonly read: (() => Promise<StoreImage>) | null;
  /** Begins a run of its peer. */
  run(): Own;
};

/** A placed store of this browser that the page has claimed. The page must call one of the last three methods. */
export type PlacedStore<Own> = {
  readonly peer: PeerId;
  /** Whether it has the browser's replicas, in the network that the browser is in. */
  isHolder(): boolean;
  release(): Promise<void>;
  /** Makes it the page's own store, which `openOwn` then opens. The page must have given up its former one. */
  makeOwn(): void;
  /** Runs its peer beside the page's own, which has no place yet. It founds its ring again. Null if it cannot be run. */
  runBeside(own: Own): Promise<RunningPeer<Own> | null>;
};

/** The stores that a browser has of one network. A page whose own store is not on the browser's disk sees no others. */
export interface BrowserStores<Own> {
  /** Claims a store for the page's own peer, unless it has one, and opens it. */
  openOwn(signal: AbortSignal): Promise<OpenedStore<Own>>;
  /** Releases or removes the page's own store, whose peer does not run. */
  giveUpOwn(how: { readonly mayRemove: boolean }): Promise<void>;
  /** Whether any store is placed, in use or not. */
  isAnyPlaced(): Promise<boolean>;
  /** Claims a placed store. `inUse` if other tabs have all of them, and null if there is none. */
  claimPlaced(except: ReadonlySet<PeerId>): Promise<PlacedStore<Own> | 'inUse' | null>;
  /** Whether the browser has ever elected a holder. */
  hasHolder(): boolean;
  /** Reads the store of the browser's holder; null if that is the page's own peer, or there is none. */
  readHolder(): Promise<StoreImage | null>;
  /** The places and cells of the other stores, without those of networks that the browser has left. */
  readOthers(own: PeerId): Promise<readonly Pick<StoreImage, 'records'>[]>;
  /** The lineages in which the other stores are placed. Empty if they cannot be read in time. */
  otherLineages(own: PeerId, signal: AbortSignal): Promise<string[]>;
  /** Keeps pages from running the stores of this lineage, the page's own among them. Deletes none that is on disk. */
  retire(lineage: string): Promise<void>;
}
