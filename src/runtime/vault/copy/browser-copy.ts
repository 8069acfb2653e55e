import { TabringError } from '../../../core/kernel/errors.ts';
import type { Change } from '../../../core/kernel/machine.ts';
import type { Upkeep } from '../../../core/peer/contract.ts';
import type {
  CopyItems,
  LogCopies,
  LogCopy,
} from '../../../core/replication/standby/log-copies.ts';
import type { Lineage } from '../../../core/replication/views/view.ts';
import type { FirstCopy } from '../../../core/peer/first-copy.ts';
import { pause } from '../../wait.ts';
import type { StoredCopy } from './copy-write.ts';
import { valueOf } from '../log/log-content.ts';
import { LogFollower, type FollowerPorts } from './log-follower.ts';
import { bookkeepingOf, imageOf, itemsNear } from '../log/log-image.ts';
import { isUnusable, readCopy, type Log } from '../log/read-log.ts';
import type { VaultSite } from '../vault-contract.ts';

/** The pause before a failed read of the disk or an interrupted download is repeated. */
const RETRY_MS = 1_000;

type Layout = ReturnType<Upkeep['layoutOfLog']>;

/** `layout` is null if the copy does not have all data of a lineage. */
type Known = { readonly stored: StoredCopy; readonly layout: Layout; readonly offer: LogCopy };

/** Offers the browser's copies of a vault's log to the peers of this page, and keeps the newest one up to date for them. */
export class BrowserCopy implements LogCopies {
  isRead = false;
  readonly #site: VaultSite;
  readonly #ports: FollowerPorts;
  readonly #follower: LogFollower;
  /** Undefined until the first read has ended. */
  #known: readonly Known[] | undefined;
  /** The last tags of states that have turned out to be damaged. */
  readonly #damaged = new Set<string>();
  /** Called after the next check that begins. */
  readonly #waiters: (() => void)[] = [];
  #hasOffered = false;
  #isStarted = false;
  #isChecking = false;
  #isCheckDue = false;
  #toldFailure = '';

  constructor(site: VaultSite, ports: FollowerPorts) {
    this.#site = site;
    this.#ports = ports;
    this.#follower = new LogFollower(site, ports);
    site.memory.onSaved = () => this.update();
  }

  get canFollow(): boolean {
    const { memory } = this.#site;
    return memory.isOnDisk && !memory.failure && !this.isRemoved && this.#follower.isAble;
  }

  /** How much of a long first download is done. */
  get progress(): number | undefined {
    return this.#follower.progress?.share ?? undefined;
  }

  get isRemoved(): boolean {
    return this.#ports.isRemoved();
  }

  follow(): void {
    this.#follower.want();
    this.#isStarted = true;
    this.update();
  }

  /** For a new device: gives the session the log's data, without a link to the runner. */
  offerFirst(): void {
    if (this.#hasOffered) return;
    this.#hasOffered = true;
    this.#site.onFirstCopy?.(this.#readFirst());
  }

  /** It resumes after a short outage. After other failures the page joins as any other does, and the checks report the cause. */
  async #readFirst(): Promise<FirstCopy | null> {
    const { environment, ended } = this.#site;
    for (; !ended.aborted; await pause(environment, RETRY_MS)) {
      this.follow();
      await new Promise<void>(resolve => this.#waiters.push(resolve));
      if (!this.#follower.isInterrupted || !this.canFollow) break;
    }
    const { stored, layout } = this.#known?.[0] ?? {};
    // An interrupted first visit may have left the copy of another log.
    if (!stored || !layout || this.#follower.confirmedMs(stored) === null) return null;

    const { firstCopyOf } = await this.#site.upkeep();
    const take = (log: Log): FirstCopy | null =>
      firstCopyOf(bookkeepingOf(log), key => itemsNear(log, key));
    return this.#loadWith(layout.lineage, take).catch((error: TabringError) => {
      this.#report(error);
      return null;
    });
  }

  find(lineage: Lineage): LogCopy | null | undefined {
    if (!this.#isStarted) {
      this.#isStarted = true;
      this.update();
    }
    return this.#known && (this.#ofLineage(lineage)?.offer ?? null);
  }

  release(lineage: Lineage): void {
    if (!this.#known?.some(known => this.#isOver(known, lineage))) return;
    this.discard(lineage).catch((error: TabringError) => this.#report(error));
  }

  /** Deletes the copies of this lineage, unless the vault goes on with one. Rejects with a `TabringError`. */
  async discard(lineage: Lineage): Promise<void> {
    for (const known of await this.#read()) {
      if (this.#isOver(known, lineage)) await this.#site.memory.release(known.stored);
    }
    await this.#read();
  }

  /** The records of a store that has this lineage's copy as its standby copy; null without a copy. */
  async recordsOf(lineage: Lineage): Promise<readonly Change[] | null> {
    const loaded = await this.#load(lineage);
    return loaded && (await this.#site.upkeep()).standbyRecordsOf(loaded, { ...loaded, lineage });
  }

  /** The log may have changed. Peers call this within their steps, so the work begins in a task of its own. */
  update(): void {
    if (!this.#isStarted || this.#isCheckDue) return;
    this.#isCheckDue = true;
    if (!this.#isChecking) this.#site.environment.after(0, () => void this.#check());
  }

  async #check(): Promise<void> {
    const { memory, ended } = this.#site;
    this.#isChecking = true;
    while (this.#isCheckDue && !ended.aborted) {
      this.#isCheckDue = false;
      const waiters = this.#waiters.splice(0);
      try {
        const whole = (known: readonly Known[]): StoredCopy | undefined =>
          known.find(({ stored }) => !this.#damaged.has(stored.lastTag))?.stored;
        await this.#follower.advance(async () => whole(await this.#read()));
        const newest = this.#known?.[0]?.layout;
        const own = this.#site.own()?.peer.lineages.own;
        if (newest && own && isSame(newest.lineage, own)) await this.#follower.releaseSpent();
      } catch (error) {
        if (!(error instanceof TabringError)) throw error;
        this.#known ??= [];
        memory.failure = error;
      }
      if (memory.failure) this.#report(memory.failure);
      for (const resolve of waiters) resolve();
    }
    this.#isChecking = false;
  }

  async #read(): Promise<readonly Known[]> {
    const { memory } = this.#site;
    const known: Known[] = [];
    for (const stored of await memory.copies()) {
      const before = this.#known?.find(one => one.stored.id === stored.id);
      if (before?.stored.lastTag === stored.lastTag) {
        known.push(before);
        continue;
      }
      let layout = before?.stored.layoutStamp === stored.layoutStamp ? before.layout : undefined;
      if (layout === undefined) {
        // Only now, so that a first download does not wait for this code.
        const { layoutOfLog } = await this.#site.upkeep();
        const entries = await memory.layoutOf(stored);
        layout = layoutOfLog({ records: entries.map(one => ({ ...one, value: valueOf(one) })) });
      }
      known.push({ stored, layout, offer: this.#offerOf(stored, layout) });
    }
    if (known[0]?.layout && !this.#known?.[0]?.layout) memory.dropFormer();
    this.isRead = true;
    this.#known = known;
    return this.#known;
  }

  /** The last state of a removed vault has no data of any lineage. */
  #isOver({ stored, layout }: Known, lineage: Lineage): boolean {
    if (!layout) return this.isRemoved;
    return isSame(layout.lineage, lineage) && stored.mark.peer !== this.#ports.mark()?.peer;
  }

  #ofLineage(lineage: Lineage): Known | undefined {
    return this.#known?.find(
      ({ stored, layout }) =>
        layout && isSame(layout.lineage, lineage) && !this.#damaged.has(stored.lastTag),
    );
  }

  #offerOf(stored: StoredCopy, layout: Layout): LogCopy {
    const follower = this.#follower;
    return {
      get atMs() {
        return follower.confirmedMs(stored) ?? stored.atMs;
      },
      get isCurrent() {
        return follower.isCurrent(stored);
      },
      bytes: stored.bytes,
      views: layout?.views ?? [],
      load: onLoaded =>
        this.#site.environment.after(0, () => {
          if (layout) this.#loadPatiently(layout.lineage).then(onLoaded, () => {}); // The session has ended.
        }),
    };
  }

  /** A continuation that took a failure of the disk for the lack of a copy would begin without the data. */
  async #loadPatiently(lineage: Lineage): Promise<CopyItems | null> {
    const { environment, ended } = this.#site;
    for (;;) {
      try {
        return await this.#load(lineage);
      } catch (error) {
        this.#report(error as TabringError);
        await pause(environment, RETRY_MS, ended);
      }
    }
  }

  /** Null without an intact copy. Rejects if the disk fails. */
  async #load(lineage: Lineage): Promise<(CopyItems & { readonly atMs: number }) | null> {
    const { itemsOfLog } = await this.#site.upkeep();
    return this.#loadWith(lineage, (log, { offer }) => {
      const items = itemsOfLog(imageOf(log));
      return items && { ...items, atMs: offer.atMs };
    });
  }

  /** The same for whatever `take` makes of the copy. It returns null if a record is not valid. */
  async #loadWith<T>(
    lineage: Lineage,
    take: (log: Log, known: Known) => T | null,
  ): Promise<T | null> {
    await this.#read();
    for (let known; (known = this.#ofLineage(lineage));) {
      const memory = this.#site.memory.viewOf(known.stored);
      let cause = 'a record is not valid';
      try {
        const log = await readCopy({ ...this.#site, memory });
        const taken = log && take(log, known);
        if (taken) return taken;
      } catch (error) {
        if (memory.failure || !isUnusable(error)) throw memory.failure ?? error;
        cause = error.message.replace(/^.*?: |\. .*$/g, '');
      }
      // A compaction may have overtaken the read.
      if ((await this.#read()).includes(known)) this.#onDamaged(known.stored, cause);
    }
    return null;
  }

  #onDamaged({ lastTag }: StoredCopy, cause: string): void {
    this.#damaged.add(lastTag);
    this.#follower.distrust();
    const text = `this browser's copy of the vault is damaged, and is fetched again: ${cause}`;
    this.#report(new TabringError('store-failed', text));
  }

  #report(error: TabringError): void {
    if (error.message === this.#toldFailure || this.#site.ended.aborted) return;
    this.#toldFailure = error.message;
    if (error.code !== 'store-lost') this.#site.onProblem(error);
  }
}

function isSame(a: Lineage, b: Lineage): boolean {
  return a.id === b.id && a.foundedAtMs === b.foundedAtMs;
}
