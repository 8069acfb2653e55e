import { DATA_BYTES_MAX, VaultRefusal } from '../../src/runtime/vault/frames.ts';
import { Budget } from '../budget.ts';
import { NO_FILES, type Listing, type SegmentName } from './files.ts';

export type VaultLimits = {
  /** The limit of one vault's data, in bytes. Default 64 MiB. */
  readonly vaultSize?: number | undefined;
  /** The maximum number of vaults. Default 1,000. */
  readonly vaultCount?: number | undefined;
  /** The limit of all vaults' files together, in bytes. Default 10 GiB. */
  readonly vaultsSize?: number | undefined;
  /** The maximum number of new vaults in an hour. Default 100. */
  readonly vaultRate?: number | undefined;
};

const DEFAULTS = {
  vaultSize: DATA_BYTES_MAX,
  vaultCount: 1_000,
  vaultsSize: 10 * 2 ** 30,
  vaultRate: 100,
};

/** The rest of the disk is left for deletions and compactions. */
const FREE_BYTES_MIN = 256 * 2 ** 20;

/** Even a tiny segment takes a block of the disk and some memory, so each counts this much more. */
const SEGMENT_COST_BYTES = 16 * 1024;

/** Knows which vaults exist and how large they are, and applies the operator's limits. Vaults are named by their folders. */
export class Ledger {
  /** The free space on the disk, as last measured. */
  freeBytes = Infinity;

  readonly #limits = { ...DEFAULTS };
  readonly #creations: Budget;
  readonly #listings = new Map<string, Listing>();
  readonly #vaultOfNetwork = new Map<string | null, string>();
  #cost = 0;

  constructor(limits: VaultLimits) {
    for (const name of Object.keys(DEFAULTS) as (keyof VaultLimits)[]) {
      const value = limits[name] ?? DEFAULTS[name];
      if (!Number.isSafeInteger(value) || value < 0) {
        throw new Error(`${name} must be a non-negative integer, got ${value}`);
      }
      this.#limits[name] = value;
    }
    const burst = this.#limits.vaultRate;
    this.#creations = new Budget({ burst, perSecond: burst / 3_600 }, performance.now());
  }

  get status(): { readonly vaults: number; readonly vaultBytes: number } {
    const vaultBytes = [...this.#listings.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    return { vaults: this.#listings.size, vaultBytes };
  }

  get dataBytesMax(): number {
    return this.#noSpace() === null ? this.#limits.vaultSize : 0;
  }

  listingOf(vault: string): Listing {
    return this.#listings.get(vault) ?? NO_FILES;
  }

  vaultOf(network: string): string | undefined {
    return this.#vaultOfNetwork.get(network);
  }

  enter(vault: string, listing: Listing): void {
    const former = this.listingOf(vault);
    this.#cost += costOf(listing) - costOf(former);
    if (this.#vaultOfNetwork.get(former.network) === vault) {
      this.#vaultOfNetwork.delete(former.network);
    }
    if (listing.segments.length === 0) return void this.#listings.delete(vault);
    this.#listings.set(vault, listing);
    this.#vaultOfNetwork.set(listing.network, vault);
  }

  grow(vault: string, addedBytes: number, ...added: SegmentName[]): void {
    const { network, segments, bytes } = this.listingOf(vault);
    this.enter(vault, { network, segments: segments.concat(added), bytes: bytes + addedBytes });
  }

  /** Why this network cannot get a vault now; null if it can. */
  noRoom(network: string): string | null {
    const { vaultCount, vaultRate } = this.#limits;
    if (this.#vaultOfNetwork.has(network)) return 'the network has a vault with another token';
    if (this.#listings.size >= vaultCount) {
      return `the server has reached its limit of ${vaultCount} vaults (--vault-count)`;
    }
    if (this.#creations.has(1, performance.now())) return this.#noSpace();
    return `the server creates at most ${vaultRate} vaults in an hour (--vault-rate)`;
  }

  /** Enters a new vault before it is written, so that concurrent ones cannot exceed a limit. Throws `full`. */
  admit(vault: string, network: string, segment: SegmentName): void {
    const noRoom = this.noRoom(network);
    if (noRoom !== null) throw new VaultRefusal('full', noRoom);
    this.#creations.take(1, performance.now());
    this.enter(vault, { network, segments: [segment], bytes: 0 });
  }

  /** Throws `full` at the hard stop. That is far above the limits, because deletions and compactions append too. */
  checkRoom(vault: string, addedBytes: number): void {
    const vaultBytesMax = 6 * this.#limits.vaultSize + 64 * 2 ** 20;
    if (costOf(this.listingOf(vault)) + addedBytes > vaultBytesMax) {
      throw new VaultRefusal('full', "the vault's files have reached their limit (--vault-size)");
    }
    if (this.#cost + addedBytes > this.#limits.vaultsSize + vaultBytesMax) {
      throw new VaultRefusal('full', TOTAL_REACHED);
    }
  }

  #noSpace(): string | null {
    if (this.#cost >= this.#limits.vaultsSize) return TOTAL_REACHED;
    return this.freeBytes < FREE_BYTES_MIN ? "the server's disk is nearly full" : null;
  }
}

const TOTAL_REACHED = "the server's vaults have reached their total size (--vaults-size)";

const costOf = ({ bytes, segments }: Listing): number =>
  bytes + segments.length * SEGMENT_COST_BYTES;
