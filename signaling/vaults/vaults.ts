import { VaultRefusal, type Hello } from '../../src/runtime/vault/frames.ts';
import { VaultServer, type Attendee } from '../../src/runtime/vault/vault-server.ts';
import { FileStorage } from './file-storage.ts';
import { hashOf } from './files.ts';
import type { VaultLimits } from './limits.ts';
import type { Storage, VaultLog } from './storage.ts';

/** How often the storage looks for changes by others. */
const SURVEY_MS = 10_000;

type Options = VaultLimits & {
  readonly onError?: ((error: unknown) => void) | undefined;
  /** Another process has taken this network's vault, so its tabs should connect again. */
  readonly onSuperseded?: ((network: string) => void) | undefined;
};

/** Admits tabs to the vaults of a storage. Each log has one `VaultServer`. */
export class Vaults {
  readonly #storage: Storage;
  readonly #servers = new WeakMap<VaultLog, VaultServer>();
  readonly #visits = new Set<Promise<unknown>>();
  readonly #timer: ReturnType<typeof setInterval>;
  #surveying: Promise<unknown> | null = null;
  #probing: Promise<string | null> | null = null;

  private constructor(storage: Storage, onError: (error: unknown) => void) {
    this.#storage = storage;
    let hasFailed = false;
    this.#timer = setInterval(() => {
      this.#surveying ??= storage
        .survey()
        .then(() => (hasFailed = false))
        .catch((error: unknown) => {
          if (!hasFailed) onError(error);
          hasFailed = true;
        })
        .finally(() => (this.#surveying = null));
    }, SURVEY_MS);
  }

  /** Creates the folder if necessary. Rejects if it cannot be read and written, or if another server uses it. */
  static async open(place: string, options: Options): Promise<Vaults> {
    const onError = (error: unknown): void => options.onError?.(error);
    try {
      return new Vaults(await FileStorage.open(place, { ...options, onError }), onError);
    } catch (cause) {
      throw new Error(`Cannot keep vaults in ${place}: ${(cause as Error).message}`, { cause });
    }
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
    return (this.#probing ??= this.#storage.fault().finally(() => (this.#probing = null)));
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
