import { leaveSignal } from '../../../kit/closing.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { CallOptions, PeerId } from '../../../index.ts';
import type { Definition } from '../definition.ts';
import { IdArchive } from '../id-archive.ts';
import { DROP_FILL } from '../limits.ts';
import { fillOf, headRowOf, partitionOf, type Head } from '../rows.ts';

const FRESH_MS = 1_000;
/** A reading is also outdated once this tab has added this much to the fill. */
const ADDED_FILL_MAX = 1 / 8;
/** An older reading says nothing. */
const FORGET_MS = 60_000;
/** A tab that stands by replaces a lost consumer within this time, as a rule. */
const TAKEOVER_MS = 2_000;

/** What a sender knows of a lane: how full it is, and which tab consumes it. */
export class Gauge {
  readonly lane: number;
  readonly partition: string;
  readonly archive: IdArchive;
  readonly #definition: Definition;
  #fill = 0;
  #addedFill = 0;
  #readAtMs = -Infinity;
  #usedAtMs = -Infinity;
  #isWatching = false;
  #head: Pick<Head, 'holder' | 'epoch' | 'stamp'> | null = null;
  /** The claim whose holder has not answered. `stamp` is null until the head has been read again. */
  #silent: { readonly epoch: number; readonly atMs: number; stamp: string | null } | null = null;
  #reading: Promise<void> | null = null;

  constructor(definition: Definition, lane: number) {
    this.#definition = definition;
    this.lane = lane;
    this.partition = partitionOf(definition.name, lane);
    this.archive = new IdArchive(definition.ring, definition.name, lane);
  }

  get isFresh(): boolean {
    return this.#ageMs < FRESH_MS && this.#addedFill < ADDED_FILL_MAX;
  }

  get fill(): number {
    return this.#ageMs < FORGET_MS ? this.#fill + this.#addedFill : 0;
  }

  /** Null if the lane has no consumer, or one that has not answered. */
  get holder(): PeerId | null {
    return this.#silent ? null : (this.#head?.holder ?? null);
  }

  /** Whether the holder fell silent just now, so that the next reading may name another. */
  get expectsHeir(): boolean {
    const nowMs = this.#definition.ring.environment.now();
    return this.#silent !== null && nowMs - this.#silent.atMs < TAKEOVER_MS;
  }

  get #ageMs(): number {
    return this.#definition.ring.environment.now() - this.#readAtMs;
  }

  /** Records a new reading. */
  set(fill: number): void {
    this.#fill = fill;
    this.#addedFill = 0;
    this.#readAtMs = this.#definition.ring.environment.now();
  }

  /** Records a segment that this tab has written. */
  add(bytes: number, rows: number): void {
    this.#addedFill += fillOf({ rows, bytes }, this.#definition.shape.capacity);
  }

  /** Stops using the holder until it commits again or is replaced. */
  onSilence(): void {
    const atMs = this.#definition.ring.environment.now();
    this.#silent = { epoch: this.#head?.epoch ?? 0, atMs, stamp: null };
    this.#readAtMs = Math.min(this.#readAtMs, atMs - FRESH_MS);
  }

  refresh(options: CallOptions = {}): Promise<void> {
    this.#reading ??= this.#read(options).finally(() => (this.#reading = null));
    return this.#reading;
  }

  /** Keeps the reading current for a transaction, which cannot wait for one. */
  prefetch(): void {
    this.#usedAtMs = this.#definition.ring.environment.now();
    if (!this.isFresh) void this.#refreshInBackground();
    if (!this.#isWatching && this.fill >= DROP_FILL) void this.#watch();
  }

  /** After a failure the last reading stays in use. If the lane is unavailable, the caller's commit says so. */
  #refreshInBackground(): Promise<void> {
    return this.refresh().catch((error: unknown) => this.#definition.report(error));
  }

  /** Follows a crowded lane for a while, so that it does not count as full after it has drained. */
  async #watch(): Promise<void> {
    const { ring } = this.#definition;
    const isWanted = (): boolean => ring.environment.now() - this.#usedAtMs < FORGET_MS;
    this.#isWatching = true;
    while (this.fill >= DROP_FILL && isWanted() && ring.status !== 'left') {
      await sleep(ring.environment, FRESH_MS, leaveSignal(ring));
      await this.#refreshInBackground();
    }
    this.#isWatching = false;
  }

  async #read(options: CallOptions): Promise<void> {
    const { ring, shape } = this.#definition;
    const [size, { head }] = await Promise.all([
      ring.partition(this.partition).size(options),
      headRowOf(ring, this.partition, ring.lineage.id).read(options),
    ]);
    const { holder, epoch, stamp, overhead } = head;
    const used = { rows: size.rows - overhead.rows, bytes: size.bytes - overhead.bytes };
    this.set(fillOf(used, shape.capacity));
    this.#head = { holder, epoch, stamp };
    if (this.#silent?.epoch === epoch) this.#silent.stamp ??= stamp;
    if (this.#silent?.epoch !== epoch || this.#silent.stamp !== stamp) {
      this.#silent = null;
    }
  }
}
