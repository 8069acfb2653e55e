import { VAULT_FORMAT, VaultRefusal } from '../../src/runtime/vault/frames.ts';
import type { Generation, StoredLog } from '../../src/runtime/vault/stored-log.ts';
import type { VaultLimits } from './limits.ts';

export type StorageOptions = VaultLimits & { readonly onError: (error: unknown) => void };

/** How a staged generation begins. Only a copy of another log differs from `NEW_LOG`. */
export type Origin = { readonly first: number; readonly format: number; readonly isEnd: boolean };

export const NEW_LOG: Origin = { first: 1, format: VAULT_FORMAT, isEnd: false };

/** A vault that this process uses. */
export interface VaultLog extends StoredLog {
  /** Set before the first call of `StoredLog`. A new log belongs to this network. */
  network: string;
  /** Called when a call finds that another process has taken the vault. */
  onSuperseded: () => void;
  /** Brings up to date what is known before `open`. Resolves with the network of the stored vault, or null. */
  refresh(): Promise<string | null>;
  stage(origin?: Origin): Promise<Generation>;
}

/** A folder or a database of vaults. A vault's id is the hash of its token, and a network is the hash of its name. */
export interface Storage {
  /** Whether the folder or the tables had to be created. */
  readonly isNew: boolean;
  readonly status: { readonly vaults: number; readonly vaultBytes: number };
  /** The network's vault; null if it has none. `isInUse` says that it has a log that is not ended. */
  vaultOf(network: string): Promise<{ readonly id: string; readonly isInUse: boolean } | null>;
  /** The vaults that have a log, or cannot be read. */
  list(): Promise<string[]>;
  /** Concurrent uses of one vault get the same log. */
  use<Result>(id: string, use: (log: VaultLog) => Promise<Result>): Promise<Result>;
  /** Why the server cannot write; null if it can. */
  fault(): Promise<string | null>;
  /** Looks for what the operator or other processes have changed, and removes abandoned generations. */
  survey(): Promise<void>;
  /** No call may be under way. */
  close(): Promise<void>;
}

/** Gives concurrent uses of a vault the same log, and forgets it after the last one unless `isKept`. */
export class LogsInUse<Log> {
  readonly all = new Map<string, Log>();
  readonly #userCounts = new Map<string, number>();
  readonly #create: (id: string) => Log;
  readonly #isKept: (log: Log, id: string) => boolean;

  constructor(create: (id: string) => Log, isKept = (_log: Log, _id: string) => false) {
    this.#create = create;
    this.#isKept = isKept;
  }

  async use<Result>(id: string, use: (log: Log) => Promise<Result>): Promise<Result> {
    const log = this.all.get(id) ?? this.#create(id);
    this.all.set(id, log);
    this.#userCounts.set(id, (this.#userCounts.get(id) ?? 0) + 1);
    try {
      return await use(log);
    } finally {
      const userCount = (this.#userCounts.get(id) ?? 1) - 1;
      if (userCount > 0) this.#userCounts.set(id, userCount);
      else this.#userCounts.delete(id);
      if (userCount === 0 && !this.#isKept(log, id)) this.all.delete(id);
    }
  }
}

export function checkFormat(format: number): void {
  if (format <= VAULT_FORMAT) return;
  // This is not `damaged`, because people may replace a damaged log.
  const message = `the vault has format ${format}, but this server reads up to format ${VAULT_FORMAT}`;
  throw new VaultRefusal('failed', message);
}

export const OTHER_TOKEN = 'the network has a vault with another token';

export const notOpen = (): VaultRefusal =>
  new VaultRefusal('failed', 'the log must be opened again after a failure');

export const noLog = (): VaultRefusal => new VaultRefusal('failed', 'the vault has no log');

export const abandoned = (): VaultRefusal =>
  new VaultRefusal('superseded', 'the staged generation has been removed');
