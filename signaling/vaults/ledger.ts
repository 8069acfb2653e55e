import { VaultRefusal } from '../../src/runtime/vault/frames.ts';
import { Budget } from '../budget.ts';
import { Limits, NO_USAGE, sum, type Usage, type VaultLimits } from './limits.ts';
import { OTHER_TOKEN } from './storage.ts';

export type { VaultLimits };

/** The rest of the disk is left for deletions and compactions. */
const FREE_BYTES_MIN = 256 * 2 ** 20;

/** A vault is `new` while its first generation is being written. */
export type Entry = Usage & {
  /** The hash of the network's name. */
  readonly network: string | null;
  readonly state: 'new' | 'used' | 'ended';
};

/** Knows which vaults a folder has and how large they are, and applies the operator's limits. Vaults are named by their folders. */
export class Ledger {
  /** The free space on the disk, as last measured. */
  freeBytes = Infinity;

  readonly #limits: Limits;
  readonly #creations: Budget;
  readonly #entries = new Map<string, Entry>();
  readonly #vaultOfNetwork = new Map<string | null, string>();
  #cost = 0;

  constructor(limits: VaultLimits) {
    this.#limits = new Limits(limits);
    const burst = this.#limits.vaultRate;
    this.#creations = new Budget({ burst, perSecond: burst / 3_600 }, performance.now());
  }

  get status(): { readonly vaults: number; readonly vaultBytes: number } {
    return { vaults: this.#entries.size, vaultBytes: sum([...this.#entries.values()]).bytes };
  }

  get dataBytesMax(): number {
    return (this.#limits.noSpace(this.#cost) ?? this.#noDisk()) ? 0 : this.#limits.vaultSize;
  }

  entryOf(vault: string): Entry | undefined {
    return this.#entries.get(vault);
  }

  vaultOf(network: string): string | undefined {
    return this.#vaultOfNetwork.get(network);
  }

  enter(vault: string, entry: Entry | null): void {
    const former = this.#entries.get(vault);
    this.#cost += (entry?.cost ?? 0) - (former?.cost ?? 0);
    if (former && this.#vaultOfNetwork.get(former.network) === vault) {
      this.#vaultOfNetwork.delete(former.network);
    }
    if (!entry) return void this.#entries.delete(vault);
    this.#entries.set(vault, entry);
    this.#vaultOfNetwork.set(entry.network, vault);
  }

  /** Why this network cannot get a vault now; null if it can. */
  noRoom(network: string): string | null {
    if (this.#vaultOfNetwork.has(network)) return OTHER_TOKEN;
    const isTooFast = !this.#creations.has(1, performance.now());
    const all = { vaults: this.#entries.size, cost: this.#cost, isTooFast };
    return this.#limits.noRoom(all) ?? this.#noDisk();
  }

  /** Enters a new vault before it is written, so that concurrent ones cannot exceed a limit. Throws `full`. */
  admit(vault: string, network: string): void {
    const noRoom = this.noRoom(network);
    if (noRoom !== null) throw new VaultRefusal('full', noRoom);
    this.#creations.take(1, performance.now());
    this.enter(vault, { network, state: 'new', ...NO_USAGE });
  }

  /** Enters a record or a blob before it is written. Throws `full` at the hard stop. */
  grow(vault: string, added: Usage): void {
    const entry = this.#entries.get(vault);
    const total = this.#cost + added.cost;
    this.#limits.checkRoom({ vault: (entry?.cost ?? 0) + added.cost, total });
    if (entry) this.enter(vault, { ...entry, ...sum([entry, added]) });
  }

  #noDisk(): string | null {
    return this.freeBytes < FREE_BYTES_MIN ? "the server's disk is nearly full" : null;
  }
}
