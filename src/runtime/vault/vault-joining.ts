import type { StoreImage } from '../store/peer-store.ts';
import { Deferred, pause, unlessAborted } from '../wait.ts';
import type { ClientState } from './client-state.ts';
import type { BrowserCopy } from './copy/browser-copy.ts';
import { namesVault } from './peer-facts.ts';
import type { VaultSite } from './vault-contract.ts';
import type { VaultOrders } from './vault-orders.ts';
import type { VaultStatus } from './vault-status.ts';

/** A tab with data can show it without the vault, so a long download does not keep it from joining. */
const LOADING_MS = 2_000;

/** How long `join` waits until the tab's lineage has merged with that of the log. */
const REUNION_MS = 10_000;

/** The interval at which `settled` checks its conditions. */
const POLL_MS = 50;

/** What `loaded` needs to know of the tab's own store. */
type OwnState = {
  /** Whether the store has a place on a ring, so that the browser has been in the network before. */
  readonly hasPlace: boolean;
  /** Set if a restore has made the store. */
  readonly readRestored: (() => Promise<StoreImage>) | null;
};

type Ports = {
  readonly state: ClientState;
  readonly status: VaultStatus;
  readonly copy: BrowserCopy;
  readonly orders: VaultOrders;
};

/**
 * The vault's steps in a tab's `join`, in their order:
 *
 * 1. `loaded` waits for the election, and for the log if this tab has won it.
 * 2. `meet` links the tab's own peer to the vault's peer, if this tab runs it.
 * 3. `hasNetwork` decides whether a tab that has found no member may found the network.
 * 4. `settled` waits until a write would reach the log.
 *
 * Invariant: a tab without data founds no network while the server may have a log of it.
 */
export class VaultJoining {
  readonly #site: VaultSite;
  readonly #state: ClientState;
  readonly #status: VaultStatus;
  readonly #ports: Ports;
  /** Whether `hasNetwork` has ordered a repair. It does so only once. */
  #hasOrderedMend = false;
  /** Reached, and replaced, by each `onUpdated`. */
  #updated = new Deferred<void>();

  constructor(site: VaultSite, ports: Ports) {
    this.#site = site;
    this.#state = ports.state;
    this.#status = ports.status;
    this.#ports = ports;
  }

  /** The connection or the runner's note has changed. */
  onUpdated(): void {
    this.#updated.reach();
    this.#updated = new Deferred();
  }

  /**
   * Waits until it is known whether the tab can join through the vault's peer: another tab is the runner, this tab's runner has
   * loaded the log, or the connection has failed. A tab with data waits only briefly.
   *
   * A restored store first becomes the log, so that no tab can write to it earlier. The call rejects if that fails.
   */
  async loaded({ hasPlace, readRestored: read }: OwnState, signal: AbortSignal): Promise<void> {
    if (read) await unlessAborted(this.#ports.orders.carryOut({ type: 'restore', read }), signal);

    const canJoinWithoutLog = hasPlace && !read;
    const limits = canJoinWithoutLog ? [pause(this.#site.environment, LOADING_MS)] : [];
    await unlessAborted(Promise.race([this.untilLoaded(), ...limits]), signal);

    // A new device can show the rows of an existing log before it has joined.
    const isLogServed = this.#status.isNew === false && this.#state.log;
    if (!hasPlace && isLogServed) this.#ports.copy.offerFirst();
  }

  /** The wait of `loaded`, without a limit. */
  async untilLoaded(): Promise<void> {
    while (this.#isLoading) await this.#updated.reached;
  }

  /** Whether this tab's runner is loading the log, or the tab still waits for the answer that may elect it. */
  get #isLoading(): boolean {
    if (this.#state.server) return this.#state.runner?.isLoading ?? false;
    return !this.#state.isOver && this.#status.failureCount === 0;
  }

  /** Links the tab's own peer to the vault's peer that it runs. False if one of the two has ended. */
  async meet(): Promise<boolean> {
    const isMet = await this.#state.runner?.run?.meet().then(
      () => true,
      () => false,
    );
    return isMet ?? false;
  }

  /**
   * For a tab without data that has found no member: whether the network exists, so that the tab must not found it.
   * Throws if the tab would wait in vain, or would found a network without the vault that it wants.
   */
  hasNetwork(): boolean {
    const status = this.#status;
    // A person usually decides on the repair of an unusable vault, but a tab that cannot join cannot show the choice. So
    // it tries the browser's copy unasked. A mended log takes in any other that turns up, so nothing is lost.
    if (status.unusable && this.#site.memory.mark && !this.#hasOrderedMend) {
      this.#hasOrderedMend = true;
      this.#ports.orders.inBackground({ type: 'mend' });
    }
    // The job is about to write a log, through which the tab can then join.
    if (this.#ports.orders.hasJob) return true;

    const error = status.unusable ?? status.rival ?? status.creationError;
    if (error) throw error;

    // While the server does not answer, it may have a log (see the invariant).
    return !this.#state.isRemoved && (this.#state.server?.hasLog ?? true);
  }

  /**
   * The end of `join`. A person may write and leave at once, so this waits until such a write would reach the log:
   *
   * - A new vault must have its majority, however long that takes.
   * - A tab with data outside the vault, such as yesterday's continuation, gets `REUNION_MS` to merge with the log.
   *
   * Both waits end early if keys are blocked, or if the server cannot create the vault. With `mayFail`, the latter rejects.
   */
  async settled(signal: AbortSignal, { mayFail = true } = {}): Promise<void> {
    const { environment } = this.#site;
    const own = this.#site.own()?.peer;
    const hasDataOutside = Boolean(own?.keeper?.cellsIn('active').length && !namesVault(own));
    // A ring that has data without the vault may have removed it, which only the log tells a new browser. If `join`
    // resolved before that, and the server went down, the tab would report a removed vault as away.
    const mayBeRemoved = own !== undefined && !this.#site.memory.mark && !namesVault(own);
    const endMs = environment.now() + REUNION_MS;

    for (; ; await pause(environment, POLL_MS, signal)) {
      const error = this.#status.creationError;
      if (error && mayFail) throw error;
      if (error) return;
      // Keys are blocked for lack of other browsers, or of a log that the server has lost, so a new vault cannot get them
      // either. A person may have to end that wait, so the page must open.
      if (own?.keeper?.awaited().share) return;
      if (this.#status.isCreating) continue;

      // The other waits are bounded, and are of no use if the vault is away, unusable or removed.
      const status = this.#status.snapshot?.status;
      if (status !== 'starting' && status !== 'running' && status !== 'full') break;
      if (environment.now() >= endMs) break;

      // A merge is near if this tab's runner has no majority in the tab's lineage yet. A tab that is not the runner
      // expects one only if its network is a continuation.
      const runner = this.#state.runner;
      const isMergeNear = runner ? !runner.hasMajority : own?.ring.state.terms?.continues;

      // A usual join has neither reason to wait, and ends here in the first pass.
      const waitsForMerge = hasDataOutside && isMergeNear;
      const waitsForLog = mayBeRemoved && runner?.isLoading;
      if (!waitsForMerge && !waitsForLog) break;
    }

    // The peer of a new vault has its majority in memory. The server must have those writes too.
    const run = this.#state.runner?.run;
    if (this.#status.isNew) await unlessAborted(Promise.resolve(run?.flush()), signal);
  }
}
