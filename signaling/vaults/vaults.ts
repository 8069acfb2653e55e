import { mkdir, readdir, realpath, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { VaultRefusal, type Hello } from '../../src/runtime/vault/frames.ts';
import { VaultServer, type Attendee } from '../../src/runtime/vault/vault-server.ts';
import { FileLog } from './file-log.ts';
import { codeOf, hashOf, unlessMissing } from './files.ts';
import { Ledger, type VaultLimits } from './ledger.ts';
import { lockFolder } from './lock.ts';

/** How often the disk's free space and the operator's changes are looked for. */
const SURVEY_MS = 10_000;

/** How long an error in one vault's files fails the health check, unless that vault is written again. */
const FAILURE_MS = 30_000;

type Options = VaultLimits & { readonly onError?: (error: unknown) => void };
type Vault = { readonly log: FileLog; readonly server: VaultServer; userCount: number };

/** The vaults in the operator's folder. A vault has one `VaultServer`, which stays while the vault has a log or is in use. */
export class Vaults {
  readonly #path: string;
  readonly #ledger: Ledger;
  readonly #onError: (error: unknown) => void;
  readonly #vaults = new Map<string, Vault>();
  #unlock: (() => Promise<unknown>) | undefined;
  #timer: ReturnType<typeof setInterval> | undefined;
  #surveying: Promise<unknown> | null = null;
  #probing: Promise<string | null> | null = null;

  private constructor(path: string, options: Options) {
    this.#path = path;
    this.#ledger = new Ledger(options);
    this.#onError = error => options.onError?.(error);
  }

  /** Creates the folder if necessary. Rejects if it cannot be read and written, or if another server uses it. */
  static async open(path: string, options: Options): Promise<Vaults> {
    let vaults: Vaults | undefined;
    try {
      await mkdir(path, { recursive: true, mode: 0o700 });
      vaults = new Vaults(await realpath(path), options);
      await vaults.#start();
      return vaults;
    } catch (cause) {
      await vaults?.close();
      throw new Error(`Cannot keep vaults in ${path}: ${(cause as Error).message}`, { cause });
    }
  }

  get status(): Ledger['status'] {
    return this.#ledger.status;
  }

  /** Whether the network has a log that is not ended. */
  has(network: string): boolean {
    const folder = this.#ledger.vaultOf(hashOf(network));
    return folder !== undefined && this.#ledger.listingOf(folder).segments.at(-1)?.isEnd === false;
  }

  /** Why the server cannot write; null if it can. Concurrent calls share one trial write. */
  async fault(): Promise<string | null> {
    this.#probing ??= this.#probe()
      .then(() => null, codeOf)
      .finally(() => (this.#probing = null));
    const since = performance.now() - FAILURE_MS;
    const hasFailed = [...this.#vaults.values()].some(({ log }) => log.failedAtMs > since);
    return (await this.#probing) ?? (hasFailed ? "an access to a vault's files has failed" : null);
  }

  /** Adds the tab to the vault of its token for the duration of `attend`. Rejects with a `VaultRefusal`. */
  visit(
    hello: Hello,
    tab: Attendee,
    attend: (server: VaultServer) => Promise<void>,
  ): Promise<void> {
    const folder = join(this.#path, hashOf(hello.token));
    const network = hashOf(hello.network);
    return this.#use(folder, async ({ log, server }) => {
      await log.refresh();
      const own =
        this.#ledger.listingOf(folder).network ?? (server.tabCount > 0 ? log.network : network);
      if (own !== network || (this.#ledger.vaultOf(network) ?? folder) !== folder) {
        throw new VaultRefusal('wrong-token', "the token does not match the network's vault");
      }
      log.network = network;
      server.add(tab);
      await attend(server);
      server.remove(tab);
      await server.idle;
    });
  }

  /** Releases the folder when the requests under way have ended. The tabs must be disconnected first. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    const requests = [...this.#vaults.values()].map(({ server }) => server.idle);
    await Promise.all([...requests, this.#surveying, this.#probing]);
    await this.#unlock?.();
  }

  async #start(): Promise<void> {
    this.#unlock = await lockFolder(this.#path);
    await this.#probe();
    await this.#survey();
    this.#timer = setInterval(() => {
      this.#surveying ??= this.#survey()
        .catch(this.#onError)
        .finally(() => (this.#surveying = null));
    }, SURVEY_MS);
  }

  #probe(): Promise<void> {
    return writeFile(join(this.#path, 'health'), 'ok\n', { flush: true });
  }

  /** Refreshes all vaults, and then rejects if one of them could not be listed. */
  async #survey(): Promise<void> {
    const disk = await unlessMissing(statfs(this.#path));
    if (disk) this.#ledger.freeBytes = disk.bavail * disk.bsize;
    const names = (await unlessMissing(readdir(this.#path))) ?? [];
    const found = names
      .filter(name => /^[\da-f]{64}$/.test(name))
      .map(name => join(this.#path, name));
    let failure: Error | undefined;
    for (const folder of new Set([...this.#vaults.keys(), ...found])) {
      await this.#use(folder, ({ log }) => log.refresh()).catch((cause: Error) => {
        failure ??= new Error(`${cause.message} (${folder})`, { cause });
      });
    }
    if (failure) throw failure;
  }

  async #use(folder: string, use: (vault: Vault) => Promise<void>): Promise<void> {
    let vault = this.#vaults.get(folder);
    if (!vault) {
      const log = new FileLog(folder, this.#ledger, this.#onError);
      vault = { log, server: new VaultServer(log, () => performance.now()), userCount: 0 };
      this.#vaults.set(folder, vault);
    }
    vault.userCount += 1;
    try {
      await use(vault);
    } finally {
      vault.userCount -= 1;
      if (vault.userCount === 0 && !vault.log.exists) this.#vaults.delete(folder);
    }
  }
}
