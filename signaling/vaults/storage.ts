import { VaultRefusal } from '../../src/runtime/vault/frames.ts';
import type { StoredLog } from '../../src/runtime/vault/stored-log.ts';
import type { VaultLimits } from './limits.ts';

export type StorageOptions = VaultLimits & { readonly onError: (error: unknown) => void };

/** A vault is named by the hash of its token, and a network by the hash of its name. */
export type VaultName = { readonly id: string; readonly network: string };

/** A vault that this process uses. */
export interface VaultLog extends StoredLog {
  /** Set before the first call of `StoredLog`. A new log belongs to this network. */
  network: string;
  /** Brings up to date what is known before `open`. Resolves with the network of the stored vault, or null. */
  refresh(): Promise<string | null>;
}

/** A folder or a database of vaults. */
export interface Storage {
  /** Whether the folder or the tables had to be created. */
  readonly isNew: boolean;
  readonly status: { readonly vaults: number; readonly vaultBytes: number };
  /** The network's vault; null if it has none. `isInUse` says that it has a log that is not ended. */
  vaultOf(network: string): Promise<{ readonly id: string; readonly isInUse: boolean } | null>;
  /** The vaults that have a log. Rejects if one of them cannot be read. */
  list(): Promise<VaultName[]>;
  /** Concurrent uses of one vault get the same log. `onSuperseded` says that another process has taken it. */
  use<Result>(id: string, use: (log: VaultLog) => Promise<Result>): Promise<Result>;
  /** Why the server cannot write; null if it can. */
  fault(): Promise<string | null>;
  /** Looks for what the operator or other processes have changed, and removes abandoned generations. */
  survey(): Promise<void>;
  /** No call may be under way. */
  close(): Promise<void>;
}

export const notOpen = (): VaultRefusal =>
  new VaultRefusal('failed', 'the log must be opened again after a failure');

export const noLog = (): VaultRefusal => new VaultRefusal('failed', 'the vault has no log');

export const abandoned = (): VaultRefusal =>
  new VaultRefusal('superseded', 'the staged generation has been removed');
