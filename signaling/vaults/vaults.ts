import { setTimeout as sleep } from 'node:timers/promises';
import { VaultRefusal, type Hello } from '../../src/runtime/vault/frames.ts';
import { VaultServer, type Attendee } from '../../src/runtime/vault/vault-server.ts';
import { FileStorage } from './file-storage.ts';
import { hashOf } from './files.ts';
import type { VaultLimits } from './limits.ts';
import { PgStorage } from './postgres/pg-storage.ts';
import type { Storage, StorageOptions, VaultLog } from './storage.ts';

/** How often the storage looks for changes by others. */
const SURVEY_MS = 10_000;

/** A database that hangs fails the health check after this time. */
const PROBE_MS = 5_000;

type Options = VaultLimits & {
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Another process has taken this network's vault, so its tabs should connect again. */
  readonly onSuperseded?: ((network: string) => void) | undefined;
};

export const isDatabase = (place: string): boolean => /^postgres(ql)?:\/\//.test(place);

/** Opens a folder, or the database at a `postgres://` address. No error contains an address, which may have a password. */
export async function openStorage(place: string, options: StorageOptions): Promise<Storage> {
  if (!isDatabase(place) && place.includes('://')) {
    throw new Error(
      'The place of the vaults must be a folder, or an address that begins with postgres://',
    );
  }
  try {
    return await (isDatabase(place) ? PgStorage : FileStorage).open(place, options);
  } catch (cause) {
    const name = isDatabase(place) ? 'the database' : place;
    throw new Error(`Cannot keep vaults in ${name}: ${(cause as Error).message}`, { cause });
  }
}

/** Admits tabs to the vaults of a storage. Each log has one `VaultServer`. */
export class Vaults {
  readonly #storage: Storage;
  readonly #options: Options;
  readonly #servers = new WeakMap<VaultLog, VaultServer>();
  readonly #visits = new Set<Promise<unknown>>();
  readonly #timer: ReturnType<typeof setInterval>;
  #surveying: Promise<unknown> | null = null;
  #probing: Promise<string | null> | null = null;

  private constructor(storage: Storage, options: Options) {
    this.#options = options;
    this.#storage = storage;
    let hasFailed = false;
    this.#timer = setInterval(() => {
      this.#surveying ??= storage
        .survey()
        .then(() => (hasFailed = false))
        .catch((error: unknown) => {
          if (!hasFailed) options.onError?.(error);
          hasFailed = true;
        })
        .finally(() => (this.#surveying = null));
    }, SURVEY_MS);
  }

  /** Creates the folder or the tables if necessary. Rejects if they cannot be written, or if another server uses the folder. */
  static async open(place: string, options: Options): Promise<Vaults> {
    const onError = (error: unknown): void => options.onError?.(error);
    return new Vaults(await openStorage(place, { ...options, onError }), options);
  }

  /** Whether other processes may serve the same vaults. */
  get isShared(): boolean {
    return this.#storage instanceof PgStorage;
  }

  /** Whether the folder or the tables had to be created. */
  get isNew(): boolean {
    return this.#storage.isNew;
  }

  get status(): Storage['status'] {
    return this.#storage.status;
  }

  /** Whether the network has a log that is not ended. Rejects while the database cannot be reached. */
  async has(network: string): Promise<boolean> {
    return (await this.#storage.vaultOf(hashOf(network)))?.isInUse ?? false;
  }

  /** Why the server cannot write; null if it can. Concurrent calls share one trial write. */
  fault(): Promise<string | null> {
    this.#probing ??= this.#storage.fault().finally(() => (this.#probing = null));
    const late = sleep(PROBE_MS, 'the storage does not answer', { ref: false });
    return Promise.race([this.#probing, late]);
  }

  /** Adds the tab to the vault of its token for the duration of `attend`. Rejects with a `VaultRefusal`. */
  visit(
    hello: Hello,
    tab: Attendee,
    attend: (server: VaultServer) => Promise<void>,
  ): Promise<void> {
    const [id, network] = [hashOf(hello.token), hashOf(hello.network)];
    const visit = this.#storage.use(id, async log => {
      const server = this.#servers.get(log) ?? new VaultServer(log, () => performance.now());
      this.#servers.set(log, server);
      const stored = await log.refresh();
      const other = stored === network ? null : await this.#storage.vaultOf(network);
      const own = stored ?? (server.tabCount > 0 ? log.network : network);
      if (own !== network || (other?.id ?? id) !== id) {
        throw new VaultRefusal('wrong-token', "the token does not match the network's vault");
      }
      log.network = network;
      log.onSuperseded = () => this.#options.onSuperseded?.(hello.network);
      server.add(tab);
      await attend(server);
      server.remove(tab);
      await server.idle;
    });
    this.#visits.add(visit);
    return visit.finally(() => this.#visits.delete(visit));
  }

  /** Releases the storage when the requests under way have ended. The tabs must be disconnected first. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.allSettled([...this.#visits, this.#surveying, this.#probing]);
    await this.#storage.close();
  }
}
