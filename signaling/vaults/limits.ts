import {
  BLOB_COST_BYTES,
  DATA_BYTES_MAX,
  FILE_PIECE_BYTES_MAX,
  VaultRefusal,
} from '../../src/runtime/vault/frames.ts';

export type VaultLimits = {
  /** The limit of one vault's data, in bytes. Default 64 MiB. */
  readonly vaultSize?: number | undefined;
  /** The maximum number of vaults. Default 1,000. */
  readonly vaultCount?: number | undefined;
  /** When all vaults' logs reach this size in bytes, each may only grow to its share of it. Default 10 GiB. */
  readonly vaultsSize?: number | undefined;
  /** The maximum number of new vaults in an hour. Default 100. */
  readonly vaultRate?: number | undefined;
  /** The limit of the files that one vault's network shares, in bytes. Default 1 GiB. */
  readonly vaultFilesSize?: number | undefined;
  /** The same total for the shared files of all vaults. Default 10 GiB. */
  readonly vaultsFilesSize?: number | undefined;
};

export const DEFAULT_LIMITS = {
  vaultSize: DATA_BYTES_MAX,
  vaultCount: 1_000,
  vaultsSize: 10 * 2 ** 30,
  vaultRate: 100,
  vaultFilesSize: 2 ** 30,
  vaultsFilesSize: 10 * 2 ** 30,
};

/** Even a tiny segment takes a block of the disk and some memory, so each counts this much more. */
const SEGMENT_COST_BYTES = 16 * 1024;

/** A changed secret or a repair writes the data again beside the log, first as records and then as blocks. */
const RESERVE = { factor: 4, bytes: 2 * 2 ** 20 };

/** A new generation leaves this part of a vault's room, so that the vault can still be opened and compacted afterwards. */
const KEPT_RATIO = 1 / 8;

/** What all vaults of a storage use. */
export type Total = { readonly vaults: number; readonly cost: number; readonly fileCost: number };

/** `base` is the vault's lowest cost since the total was reached, and null below the total. It must outlast a restart. */
export type Standing = { readonly cost: number; readonly base: number | null };

export type Growth = Usage & { readonly isNewLog: boolean };

/** `cost` is what counts towards the limits. */
export type Usage = { readonly bytes: number; readonly cost: number };

export const NO_USAGE: Usage = { bytes: 0, cost: 0 };

export const blobUsage = (bytes: number): Usage => ({ bytes, cost: bytes + BLOB_COST_BYTES });

export const recordUsage = (bytes: number, beginsSegment: boolean): Usage => ({
  bytes,
  cost: bytes + (beginsSegment ? SEGMENT_COST_BYTES : 0),
});

export const sum = (usages: readonly Usage[]): Usage =>
  usages.reduce((a, b) => ({ bytes: a.bytes + b.bytes, cost: a.cost + b.cost }), NO_USAGE);

export type FileRoom = { readonly freeBytes: number; readonly limit: string };

export function checkFileRoom({ freeBytes, limit }: FileRoom, { cost }: Usage): void {
  if (cost > freeBytes) throw new VaultRefusal('full', limit);
}

/**
 * The operator's limits, for any storage.
 *
 * Invariant: above the total, a vault's room depends only on its share and its base, so no other vault can take it. A base
 * rises only below the total. So all bases together stay below the total too, as all shares do.
 */
export class Limits {
  readonly vaultSize: number;
  readonly vaultRate: number;
  readonly #vaultCount: number;
  readonly #vaultsSize: number;
  readonly #vaultFilesSize: number;
  readonly #vaultsFilesSize: number;

  constructor(limits: VaultLimits) {
    const take = (name: keyof VaultLimits): number => {
      const value = limits[name] ?? DEFAULT_LIMITS[name];
      if (Number.isSafeInteger(value) && value >= 0) return value;
      throw new Error(`${name} must be a non-negative integer, got ${value}`);
    };
    this.vaultSize = take('vaultSize');
    this.vaultRate = take('vaultRate');
    this.#vaultCount = take('vaultCount');
    this.#vaultsSize = take('vaultsSize');
    this.#vaultFilesSize = take('vaultFilesSize');
    this.#vaultsFilesSize = take('vaultsFilesSize');
  }

  /** Why no vault can be added to those that exist; null if one can. */
  noRoom(all: { vaults: number; isTooFast: boolean }): string | null {
    if (all.vaults >= this.#vaultCount) {
      return `the server has reached its limit of ${this.#vaultCount} vaults (--vault-count)`;
    }
    if (!all.isTooFast) return null;
    return `the server creates at most ${this.vaultRate} vaults in an hour (--vault-rate)`;
  }

  /** For each limit of all vaults together, whether it is reached. */
  reached({ vaults, cost, fileCost }: Total): Record<string, boolean> {
    return {
      'vault-count': vaults >= this.#vaultCount,
      'vaults-size': cost >= this.#vaultsSize,
      'vaults-files-size': fileCost + blobUsage(FILE_PIECE_BYTES_MAX).cost > this.#vaultsFilesSize,
    };
  }

  /** The size of data up to which runners accept more. */
  dataBytesMax(total: Total): number {
    if (total.cost < this.#vaultsSize) return this.vaultSize;
    return Math.min(this.vaultSize, this.#shareOf(this.#vaultsSize, total));
  }

  /** The room for further pieces in a vault whose files have this cost, and the limit that ends it. */
  fileRoom(cost: number, total: Total): FileRoom {
    const own = this.#vaultFilesSize - cost;
    const ofShare = this.#shareOf(this.#vaultsFilesSize, total) - cost;
    const all = Math.max(this.#vaultsFilesSize - total.fileCost, ofShare);
    const limit =
      own <= all
        ? "the vault's files have reached their limit (--vault-files-size)"
        : 'the files of all vaults have reached their limit (--vaults-files-size)';
    return { freeBytes: Math.max(0, Math.min(own, all)), limit };
  }

  /** The base that the vault has from now on. */
  baseOf({ cost, base }: Standing, total: Total): number | null {
    return total.cost < this.#vaultsSize ? null : Math.min(base ?? cost, cost);
  }

  /** Throws `full` at a hard stop. Those are far above the limits, because deletions and compactions append too. */
  checkRoom({ cost, base }: Standing, added: Growth, total: Total): void {
    const needed = (cost + added.cost) / (added.isNewLog ? 1 - KEPT_RATIO : 1);
    if (needed > 6 * this.vaultSize + 64 * 2 ** 20) {
      throw new VaultRefusal('full', "the vault's logs have reached their limit (--vault-size)");
    }
    const share = this.#shareOf(this.#vaultsSize, total);
    if (base !== null && needed > RESERVE.factor * (base + share) + RESERVE.bytes) {
      const message = 'the server is full, and the vault has used up its reserve (--vaults-size)';
      throw new VaultRefusal('full', message);
    }
  }

  /** There are more vaults than the limit allows after the operator has lowered it. */
  #shareOf(size: number, { vaults }: Total): number {
    return Math.floor(size / Math.max(1, this.#vaultCount, vaults));
  }
}
