import type { Environment } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { RowId } from '../../collections/index.ts';
import type { StoredRow } from '../../collections/remote/client-side.ts';
import {
  ALL_ROWS,
  planOfScope,
  refreshWhole,
  scopedCache,
  type CachedRun,
  type Plan,
  type RowCache,
} from '../../collections/remote/copy-side.ts';
import { rowKey, type OperationContext } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import { Rounds } from '../rounds.ts';
import type { Limits } from './limits.ts';
import type { ScopePart } from './rules.ts';
import { RETRY_MS, Shared } from './source.ts';

/** Finding out that a scope is too large can mean reading it up to the limit. */
const TOO_LARGE_RETRY_MS = 300_000;
/** A peer observes 1,024 runs at most, and live queries need some. 100,000 small rows take up to about 850. */
const RUN_COUNT_MAX = 900;

/** A reading compares each run with a majority. With many runs, a pause for each keeps the ring free for writes. */
const FEW_RUNS_COUNT = 32;
const RUN_PAUSE_MS = 2;

/** Throws `too-large` beyond the limits of a copy. */
export function checkCopySize(rowCount: number, byteCount: number, limits: Limits): void {
  if (rowCount <= limits.copyRowCount && byteCount <= limits.copyBytes) return;
  const text = `an offline copy has at most ${limits.copyRowCount} rows and ${limits.copyBytes} bytes`;
  throw new AccessError('too-large', text);
}

/**
 * The rows that a gateway follows for offline copies. A commit may write any sections, but a client can tell a part of
 * it from the whole only in its own. So a change is checked against the sections that some link sees together with it.
 */
export class Sections {
  /** The sections that are loaded. One that is loading, or has failed, does not hold back the others. */
  readonly followed = new Set<Section>();
  /** Called after a reading with its sections, whose rows have only whole commits at that moment. */
  readonly listeners = new Set<(read: ReadonlySet<Section>) => void>();
  readonly readings: Rounds<void> = new Rounds(() => this.#read());
  readonly #shared = new Shared<Section>();
  readonly #environment: Environment;
  /** For each link, the sections of each of its copies. */
  readonly #views = new Map<object, Set<readonly Section[]>>();
  #nextMs = -Infinity;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  /** Without an index that begins with the fields of the scope, the section is the whole collection. */
  take(
    context: OperationContext,
    scope: ScopePart,
    limits: Limits,
  ): { readonly value: Section; release(): void } {
    const own = planOfScope(context, scope);
    const plan = own ?? ALL_ROWS;
    const create = (): Section => new Section(this, context, plan, own && limits);
    return this.#shared.take(JSON.stringify([context.name, own && scope]), create);
  }

  /** A copy of this link has these sections, until the result is called. */
  view(link: object, sections: readonly Section[]): () => void {
    const copies = this.#views.get(link) ?? new Set();
    this.#views.set(link, copies.add(sections));
    return () => {
      copies.delete(sections);
      if (copies.size === 0) this.#views.delete(link);
    };
  }

  /** These sections, and the loaded ones that a link sees together with one of them. */
  seenWith(sections: readonly Section[]): Set<Section> {
    const given = new Set(sections);
    const found = new Set(sections);
    for (const copies of this.#views.values()) {
      const seen = [...copies].flat();
      if (!seen.some(section => given.has(section))) continue;
      for (const section of seen) if (this.followed.has(section)) found.add(section);
    }
    return found;
  }

  async #read(): Promise<void> {
    const pauseMs = this.#nextMs - this.#environment.now();
    if (pauseMs > 0) await sleep(this.#environment, pauseMs);
    const sections = [...this.followed];
    const read = new Set(sections);
    const checked = new Set<Section>();
    const seenWith = (changed: readonly Section[]): Section[] => {
      // A section that was loaded during this reading belongs to the next one.
      const seen = [...this.seenWith(changed)].filter(section => read.has(section));
      for (const section of seen) checked.add(section);
      return seen;
    };
    try {
      await refreshWhole(sections, { seenWith });
    } catch (error) {
      const failed = sections.filter(section => section.error !== null);
      for (const section of failed.length > 0 ? failed : sections) {
        section.fail(section.error ?? error);
      }
      return this.#read();
    }
    const distinct = new Set(
      [...checked].flatMap(({ runs }) => Array.from(runs, run => run.observed.content)),
    );
    this.#nextMs = this.#environment.now() + (distinct.size - FEW_RUNS_COUNT) * RUN_PAUSE_MS;
    for (const section of sections) section.publish();
    for (const listener of this.listeners) listener(read);
  }
}

/** The rows of one scope or collection, by their keys. */
export class Section {
  /** Called with the keys of changed rows after each reading, and after an error. */
  readonly listeners = new Set<(section: Section, touched: Iterable<string>) => void>();
  error: unknown = null;
  readonly #sections: Sections;
  readonly #context: OperationContext;
  readonly #plan: Plan;
  readonly #limits: Limits | null;
  readonly #loads = new Rounds(() => this.#load());
  /** For an index: the row of each entry, and the entries of each row. It has two in the middle of a move. */
  readonly #rowKeys = new Map<string, string>();
  readonly #entryKeys = new Map<string, readonly string[]>();
  #open: { readonly cache: RowCache; stop(): void } | null = null;
  #touched = new Set<string>();
  /** What the current refresh has read. */
  #size = { rowCount: 0, byteCount: 0 };
  #isStale = true;
  #mustCatchUp = false;
  #cancelRetry = (): void => {};
  #isStopped = false;

  /** Only the section of one scope has `limits`: no error may depend on hidden rows. */
  constructor(sections: Sections, context: OperationContext, plan: Plan, limits: Limits | null) {
    this.#sections = sections;
    this.#context = context;
    this.#plan = plan;
    this.#limits = limits;
  }

  get isOneScope(): boolean {
    return this.#limits !== null;
  }

  get runs(): Iterable<CachedRun> {
    return this.#open?.cache.runs ?? [];
  }

  keys(): Iterable<string> {
    return (this.#plan.index ? this.#entryKeys : this.#open?.cache.rows)?.keys() ?? [];
  }

  row(key: string): StoredRow | undefined {
    const place = this.#plan.index ? this.#entryKeys.get(key)?.at(-1) : key;
    return place === undefined ? undefined : this.#open?.cache.rows.get(place);
  }

  /** See `Source.sync`. */
  async sync(keys: readonly string[] | null): Promise<void> {
    if (codeOf(this.error) === 'too-large') return this.#tell([]);
    if (keys && !this.#plan.index) this.#open?.cache.suspect(keys);
    else if (keys?.length !== 0) this.#mustCatchUp = true;
    this.#isStale = true;
    if (!this.#sections.followed.has(this)) await this.#loads.next();
    // A link that begins to see this section may see others that were never checked against its changes.
    for (const other of keys ? [] : this.#sections.seenWith([this])) {
      if (other !== this) {
        other.#isStale = true;
        other.#mustCatchUp = true;
      }
    }
    if (this.#sections.followed.has(this)) await this.#sections.readings.next();
  }

  async refresh(): Promise<void> {
    if (!this.#isStale || this.#isStopped) return;
    const mustCatchUp = this.#mustCatchUp;
    this.#isStale = false;
    this.#mustCatchUp = false;
    this.#size = { rowCount: 0, byteCount: 0 };
    try {
      const { cache } = (this.#open ??= this.#follow());
      if (mustCatchUp) await cache.catchUp();
      await cache.refresh();
    } catch (error) {
      this.error = error;
      throw error;
    }
  }

  publish(): void {
    const touched = this.#touched;
    this.#touched = new Set();
    this.#tell(touched);
  }

  fail(error: unknown): void {
    const isTooLarge = codeOf(error) === 'too-large';
    this.error = error;
    this.#sections.followed.delete(this);
    if (isTooLarge) this.#close();
    if (this.#isStopped) return;
    this.#cancelRetry();
    this.#cancelRetry = this.#context.layout.environment.after(
      isTooLarge ? TOO_LARGE_RETRY_MS : RETRY_MS,
      () => void this.#loads.next().then(() => this.#sections.readings.next()),
    );
    this.#tell([]);
  }

  stop(): void {
    this.#isStopped = true;
    this.#sections.followed.delete(this);
    this.#cancelRetry();
    this.#close();
  }

  async #load(): Promise<void> {
    if (this.#sections.followed.has(this)) return;
    this.#cancelRetry();
    this.#isStale = true;
    this.#mustCatchUp = true;
    try {
      await this.refresh();
    } catch (error) {
      return this.fail(error);
    }
    this.error = null;
    if (!this.#isStopped) this.#sections.followed.add(this);
  }

  #tell(touched: Iterable<string>): void {
    for (const listener of this.listeners) listener(this, touched);
  }

  #close(): void {
    this.#open?.stop();
    this.#open = null;
    for (const each of [this.#rowKeys, this.#entryKeys, this.#touched]) each.clear();
  }

  #follow(): { readonly cache: RowCache; stop(): void } {
    const limits = this.#limits;
    const open = scopedCache(this.#context, this.#plan, {
      onStale: () => {
        this.#isStale = true;
        if (this.#sections.followed.has(this)) void this.#sections.readings.next();
      },
      checkRow: row => {
        const size = this.#size;
        size.rowCount += row ? 1 : 0;
        size.byteCount += row ? sizeOf(row) : 0;
        if (limits) checkCopySize(size.rowCount, size.byteCount, limits);
      },
      checkRuns: count => {
        if (limits && count > RUN_COUNT_MAX) checkCopySize(Infinity, 0, limits);
      },
    });
    open.cache.listen(({ removed, added }) => {
      for (const key of removed) this.#place(key, undefined);
      for (const { key, row } of added) this.#place(key, row);
    });
    return open;
  }

  #place(place: string, row: StoredRow | undefined): void {
    if (!this.#plan.index) return void this.#touched.add(place);
    const former = this.#rowKeys.get(place);
    if (former !== undefined) {
      const others = this.#entryKeys.get(former)?.filter(other => other !== place) ?? [];
      if (others.length > 0) this.#entryKeys.set(former, others);
      else this.#entryKeys.delete(former);
      this.#rowKeys.delete(place);
      this.#touched.add(former);
    }
    if (!row) return;
    const key = rowKey(row[this.#context.key] as RowId);
    this.#rowKeys.set(place, key);
    this.#entryKeys.set(key, [...(this.#entryKeys.get(key) ?? []), place]);
    this.#touched.add(key);
  }
}
