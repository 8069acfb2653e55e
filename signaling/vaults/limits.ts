import { BLOB_COST_BYTES, DATA_BYTES_MAX, VaultRefusal } from '../../src/runtime/vault/frames.ts';

export type VaultLimits = {
  /** The limit of one vault's data, in bytes. Default 64 MiB. */
  readonly vaultSize?: number | undefined;
  /** The maximum number of vaults. Default 1,000. */
  readonly vaultCount?: number | undefined;
  /** The limit of all vaults' logs together, in bytes. Default 10 GiB. */
  readonly vaultsSize?: number | undefined;
  /** The maximum number of new vaults in an hour. Default 100. */
  readonly vaultRate?: number | undefined;
  /** The limit of the files that one vault's network shares, in bytes. Default 1 GiB. */
  readonly vaultFilesSize?: number | undefined;
  /** The limit of the shared files of all vaults, in bytes. Default 10 GiB. */
  readonly vaultsFilesSize?: number | undefined;
};

const DEFAULTS = {
  vaultSize: DATA_BYTES_MAX,
  vaultCount: 1_000,
  vaultsSize: 10 * 2 ** 30,
  vaultRate: 100,
  vaultFilesSize: 2 ** 30,
  vaultsFilesSize: 10 * 2 ** 30,
};

/** Even a tiny segment takes a block of the disk and some memory, so each counts this much more. */
const SEGMENT_COST_BYTES = 16 * 1024;

const TOTAL_REACHED = "the server's vaults have reached their total size (--vaults-size)";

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

/** The operator's limits, for any storage. */
export class Limits {
  readonly vaultSize: number;
  readonly vaultRate: number;
  readonly #vaultCount: number;
  readonly #vaultsSize: number;
  readonly #vaultFilesSize: number;
  readonly #vaultsFilesSize: number;

  constructor(limits: VaultLimits) {
    const take = (name: keyof VaultLimits): number => {
      const value = limits[name] ?? DEFAULTS[name];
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
  noRoom(all: { vaults: number; cost: number; isTooFast: boolean }): string | null {
    if (all.vaults >= this.#vaultCount) {
      return `the server has reached its limit of ${this.#vaultCount} vaults (--vault-count)`;
    }
    if (!all.isTooFast) return this.noSpace(all.cost);
    return `the server creates at most ${this.vaultRate} vaults in an hour (--vault-rate)`;
  }

  /** Why runners must accept no more data; null if they may. */
  noSpace(totalCost: number): string | null {
    return totalCost >= this.#vaultsSize ? TOTAL_REACHED : null;
  }

  /** The room for further pieces of files in a vault, and the limit that ends it. */
  fileRoom(cost: { readonly vault: number; readonly total: number }): FileRoom {
    const [own, all] = [this.#vaultFilesSize - cost.vault, this.#vaultsFilesSize - cost.total];
    const limit =
      own <= all
        ? "the vault's files have reached their limit (--vault-files-size)"
        : 'the files of all vaults have reached their limit (--vaults-files-size)';
    return { freeBytes: Math.max(0, Math.min(own, all)), limit };
  }

  /** Throws `full` above the hard stop. That is far above the limits, because deletions and compactions append too. */
  checkRoom(cost: { readonly vault: number; readonly total: number }): void {
    const vaultBytesMax = 6 * this.vaultSize + 64 * 2 ** 20;
    if (cost.vault > vaultBytesMax) {
      throw new VaultRefusal('full', "the vault's log has reached its limit (--vault-size)");
    }
    if (cost.total > this.#vaultsSize + vaultBytesMax) {
      throw new VaultRefusal('full', TOTAL_REACHED);
    }
  }
}
