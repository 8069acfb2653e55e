import {
  handedTo,
  HeadRow,
  UNCLAIMED,
  watchHolder,
  type Claim,
} from '../../../kit/claims/index.ts';
import { guarded } from '../../../kit/listeners.ts';
import { backoffMs, onAbort, sleep, withTimeout } from '../../../kit/waiting.ts';
import { TabringError, type PeerId } from '../../../index.ts';
import type { Network } from '../caller/route.ts';
import { KEYS, parseRow, PLACES } from '../rows.ts';
import { isHost, reportUnexpected, type Tab } from '../tab.ts';
import { purgeTombstones, reuniteAll } from './upkeep.ts';
import { PING_MS, Waker } from './waker.ts';

const MERGE_POLL_MS = 1_000;
const FIRST_PURGE_MS = 3_000;
const PURGE_INTERVAL_MS = 10 * 60_000;
const TIMEOUT_MS = 5_000;

type KeeperClaim = Claim & { readonly run: string };

/**
 * This tab's part in keeping the `due` partition of one type in one lineage. One tab claims it, and
 * the type's other hosts watch that tab. Two keepers at once only repeat each other's wakes.
 */
export class Keeper {
  readonly #tab: Tab;
  readonly #network: Network;
  readonly #type: string;
  readonly #lineage: string;
  readonly #row: HeadRow<KeeperClaim>;
  readonly #life = new AbortController();
  /** Ends the role that this tab has for the claim that it knows. */
  #role = new AbortController();
  #claim: KeeperClaim | null = null;
  #waker: Waker | null = null;
  /** Other lineages that have rows here; true once they are merged completely. */
  readonly #others = new Map<string, boolean>();
  /** Those whose keeper has left a claim: their objects have not all been reunited. */
  readonly #formers = new Set<string>();
  readonly #reuniting = new Set<string>();

  constructor(network: Network, type: string) {
    const { ring } = network.tab;
    this.#tab = network.tab;
    this.#network = network;
    this.#type = type;
    this.#lineage = ring.lineage.id;
    const partition = PLACES.due(type);
    const sortKey = KEYS.keeper(this.#lineage);
    const parse = (value: unknown): KeeperClaim =>
      parseRow('keeper', value) ?? { ...UNCLAIMED, run: '' };
    this.#row = new HeadRow(ring, { partition, sortKey, parse });
    ring.partition(partition).observe(
      { prefix: KEYS.keeper('') },
      guarded(network.tab, changes => {
        for (const { sortKey: key, value } of changes) {
          const lineage = key.slice(KEYS.keeper('').length);
          if (key === sortKey) this.#onClaim(parse(value));
          else if (value === undefined) this.#formers.delete(lineage);
          else this.#formers.add(lineage);
        }
        if (!this.#claim) this.#onClaim(parse(undefined));
        this.#reuniteFormers();
      }),
      { signal: this.#life.signal },
    );
  }

  get isKeeping(): boolean {
    return this.#waker !== null;
  }

  /** Stops, and releases the claim so that another tab need not wait for its next question. */
  async stop(): Promise<void> {
    const claim = this.isKeeping ? this.#claim : null;
    this.#life.abort();
    this.#endRole();
    if (!claim || this.#lineage !== this.#tab.ring.lineage.id) return;
    const known = { head: claim, version: undefined };
    const release = (signal: AbortSignal): Promise<unknown> =>
      this.#row.commit(known, () => ({ head: handedTo(claim, null), result: null }), { signal });
    // After a failure, the other tabs find out by asking.
    await withTimeout(
      this.#tab.environment,
      { timeoutMs: TIMEOUT_MS },
      TabringError,
      release,
    ).catch(error => reportUnexpected(this.#tab, error));
  }

  #endRole(): void {
    this.#role.abort();
    this.#role = new AbortController();
    this.#waker?.stop();
    this.#waker = null;
    this.#reuniting.clear();
  }

  #onClaim(claim: KeeperClaim): void {
    if (this.#life.signal.aborted || (this.#claim && claim.epoch <= this.#claim.epoch)) return;
    this.#claim = claim;
    this.#endRole();
    const { signal } = this.#role;
    if (!isHost(this.#tab, claim)) return void this.#follow(claim, signal);
    this.#waker = new Waker(this.#network, this.#type, lineage => this.#isUsable(lineage));
    this.#reuniteFormers();
    void this.#purge(signal);
  }

  async #follow({ holder, epoch }: KeeperClaim, signal: AbortSignal): Promise<void> {
    const { ring, run, environment } = this.#tab;
    for (let failures = 0; !signal.aborted; failures++) {
      if (holder !== null && holder !== ring.id) await this.#untilLost(holder, signal);
      try {
        const options = {
          signal,
          timeoutMs: TIMEOUT_MS,
          change: (taken: KeeperClaim) => ({ ...taken, run }),
        };
        this.#onClaim((await this.#row.takeOver(epoch, options)).head);
      } catch (error) {
        if (!signal.aborted) reportUnexpected(this.#tab, error);
      }
      await sleep(environment, backoffMs(environment, failures), signal);
    }
  }

  /** A tab can be alive and yet have closed its space, so it is also asked from time to time. */
  async #untilLost(holder: PeerId, ended: AbortSignal): Promise<void> {
    const { ring, environment } = this.#tab;
    const lost = new AbortController();
    const abort = (): void => lost.abort();
    const stops = [watchHolder(ring, holder, abort), onAbort(ended, abort)];
    for (let waitMs = MERGE_POLL_MS; !lost.signal.aborted; waitMs = PING_MS) {
      await sleep(environment, waitMs, lost.signal);
      const answer = await this.#tab.send(
        holder,
        { kind: 'keeper', type: this.#type },
        lost.signal,
      );
      if (answer.kind === 'refused' && answer.reason === 'vacant') abort();
    }
    for (const stop of stops) stop();
  }

  async #purge(signal: AbortSignal): Promise<void> {
    const { environment } = this.#tab;
    // A keeper may not last long, so its first purge comes early.
    for (
      let waitMs = FIRST_PURGE_MS;
      !signal.aborted;
      waitMs = Math.min(20 * waitMs, PURGE_INTERVAL_MS)
    ) {
      await sleep(environment, waitMs, signal);
      await purgeTombstones(this.#tab, this.#type, signal).catch(error => {
        if (!signal.aborted) reportUnexpected(this.#tab, error);
      });
    }
  }

  /** Rows of another lineage arrive one by one. They wait until all are there. */
  #isUsable(lineage: string): boolean {
    if (lineage === this.#lineage) return true;
    if (!this.#others.has(lineage)) {
      this.#others.set(lineage, false);
      void this.#until(this.#life.signal, async signal => {
        if (!(await this.#tab.ring.lineage.hasMerged(lineage, { signal }))) return false;
        this.#others.set(lineage, true);
        this.#waker?.considerAll();
        this.#reuniteFormers();
        return true;
      });
    }
    return this.#others.get(lineage) ?? false;
  }

  #reuniteFormers(): void {
    for (const lineage of this.isKeeping ? this.#formers : []) {
      if (this.#reuniting.has(lineage) || !this.#isUsable(lineage)) continue;
      this.#reuniting.add(lineage);
      void this.#until(this.#role.signal, async signal => {
        if (!(await reuniteAll(this.#tab, this.#type, lineage, signal))) {
          await sleep(this.#tab.environment, PURGE_INTERVAL_MS, signal);
          return false;
        }
        await this.#tab.ring
          .partition(PLACES.due(this.#type))
          .delete(KEYS.keeper(lineage), { signal });
        return true;
      });
    }
  }

  /** Repeats the work until it resolves to true. */
  async #until(
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<boolean>,
  ): Promise<void> {
    while (!signal.aborted) {
      try {
        if (await work(signal)) return;
      } catch (error) {
        if (!signal.aborted) reportUnexpected(this.#tab, error);
      }
      await sleep(this.#tab.environment, MERGE_POLL_MS, signal);
    }
  }
}
