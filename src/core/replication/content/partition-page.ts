import { TabringError } from '../../kernel/errors.ts';
import { utf8Length } from '../../kernel/bytes.ts';
import { pushTo } from '../../kernel/machine.ts';
import { LARGE_RANGES_MAX, type ReadRange } from '../locks/plan.ts';
import { digestOfItems } from './digest.ts';
import type { ElementRange } from './partition-key.ts';
import type { RangeQuery, RangeResult } from './partition-reader.ts';
import {
  behindPrefix,
  compareTexts,
  isIn,
  next,
  SORT_KEY_BYTES_MAX,
  toElement,
  toSortKey,
  upTo,
} from './sort-key.ts';

export { partitionKey, toSortKey } from './sort-key.ts';

/** Selects rows of a partition. Sort keys are ordered by their UTF-8 bytes. */
export type RangeOptions = {
  /** The first sort key, inclusive. */
  readonly from?: string;
  /** The end of the range, exclusive. */
  readonly to?: string;
  /** Continues after this sort key, in the direction of reading. Pass `next` of the previous page. */
  readonly after?: string;
  /** Only sort keys with this prefix. */
  readonly prefix?: string;
  /** Reads in descending order. Default false. */
  readonly reverse?: boolean;
  /** The maximum number of rows, 1 to 1,000. Default 100. */
  readonly limit?: number;
};

type Rows = Extract<RangeResult, { type: 'rows' }>;

/** What a transaction has written, by key; null deletes. */
type Writes = ReadonlyMap<string, Uint8Array | null>;

type Page = {
  readonly entries: readonly (readonly [sortKey: string, value: Uint8Array])[];
  readonly next: string | null;
};

const LIMIT = 100;
const LIMIT_MAX = 1_000;

/** The element that is stored for a sort key. Throws `invalid-argument` if it is not a valid sort key. */
export function checkSortKey(sortKey: unknown): string {
  const element = checkText('sort key', sortKey);
  if (element === '') throw invalid('sort key must not be empty');
  return element;
}

/** The range of these options. Throws `invalid-argument` if they are not valid. */
export function checkRange(options: Pick<RangeOptions, 'from' | 'to' | 'prefix'>): ElementRange {
  if (typeof options !== 'object' || options === null) {
    throw invalid(`range must be an object, got ${options === null ? 'null' : typeof options}`);
  }
  const { from, to, prefix } = options;
  const range = { from: bound('from', from), to: bound('to', to) };
  const begin = bound('prefix', prefix);
  return begin === null ? range : both(range, { from: begin, to: behindPrefix(begin) });
}

/** The same with the options that only pages have. */
export function checkPage(options: RangeOptions): {
  readonly range: ElementRange;
  readonly isReverse: boolean;
  readonly limit: number;
} {
  const range = checkRange(options);
  const { after, reverse: isReverse = false, limit = LIMIT } = options;
  if (typeof isReverse !== 'boolean') {
    throw invalid(`reverse must be a boolean, got ${typeof isReverse}`);
  }
  if (!Number.isInteger(limit) || limit < 1 || limit > LIMIT_MAX) {
    throw invalid(`limit must be an integer from 1 to ${LIMIT_MAX}, got ${String(limit)}`);
  }
  const last = bound('after', after);
  if (last === null) return { range, isReverse, limit };
  const rest = isReverse ? { from: null, to: last } : { from: next(last), to: null };
  return { range: both(range, rest), isReverse, limit };
}

/** The ranges of partitions that one attempt of a transaction reads. */
export class ReadRanges {
  readonly #ask: (query: RangeQuery) => Promise<Rows>;
  /** By query: a repeated query gets the same rows. */
  readonly #rows = new Map<string, Promise<Rows>>();
  /** Ranges that were returned, and must be unchanged when the transaction commits. */
  readonly #seen = new Map<string, { readonly partition: string; readonly range: ReadRange }>();
  /** The last query that only this browser's copy has answered, with its rows. */
  #unconfirmed: { readonly query: RangeQuery; readonly rows: Rows['rows'] } | null = null;
  #areSnapshots = true;

  constructor(ask: (query: RangeQuery) => Promise<Rows>) {
    this.#ask = ask;
  }

  get isUnconfirmed(): boolean {
    return this.#unconfirmed !== null;
  }

  /**
   * If the only query was answered by this browser's copy, asks a majority, which needs no lock. Returns false if the
   * rows differ.
   */
  async confirmOnly(): Promise<boolean> {
    if (!this.#unconfirmed || this.count > 1) return true;
    const { query, rows } = this.#unconfirmed;
    const current = await this.#ask({ ...query, willConfirm: false });
    this.#areSnapshots = current.isSnapshot;
    return digestOfItems(current.rows) === digestOfItems(rows);
  }

  get count(): number {
    return this.#rows.size;
  }

  /** Whether the rows of each range were all there at one moment; that moment may differ between ranges. */
  get areSnapshots(): boolean {
    return this.#areSnapshots;
  }

  /** One page of the stored rows, with the transaction's own writes applied. */
  async read(partition: string, options: RangeOptions, writes: Writes): Promise<Page> {
    const { range, isReverse, limit } = checkPage(options);
    const own = [...writes].filter(([key]) => isOf(partition, range, key));
    // One more row shows whether there are others, and one for each deleted row takes its place.
    const countMax = limit + 1 + own.filter(([, value]) => value === null).length;
    const stored = await this.#rowsOf({ partition, range, isReverse, countMax });
    const last = stored.length < countMax ? null : elementOf(partition, stored.at(-1)?.key);
    const known = upTo(range, last, isReverse);
    const values = new Map(stored.map(({ key, value }): [string, Uint8Array] => [key, value]));
    for (const [key, value] of own) {
      if (value === null) values.delete(key);
      else if (isOf(partition, known, key)) values.set(key, value);
    }
    const rows = [...values].sort(([a], [b]) => compareTexts(a, b) * (isReverse ? -1 : 1));
    const shown = rows.slice(0, limit);
    const end = rows.length > limit ? elementOf(partition, shown.at(-1)?.[0]) : null;
    this.#see(partition, upTo(range, end, isReverse), stored);
    return {
      entries: shown.map(([key, value]) => [toSortKey(elementOf(partition, key)), value]),
      next: end === null ? null : toSortKey(end),
    };
  }

  /** The ranges that the transaction has read, to be compared when it commits. */
  items() {
    const byPartition = new Map<string, ReadRange[]>();
    for (const { partition, range } of this.#seen.values()) pushTo(byPartition, partition, range);
    return [...byPartition].map(([key, ranges]) => ({ key, base: 0, ranges, value: undefined }));
  }

  /** Notes the range that was returned: other transactions may write after its last row. */
  #see(partition: string, seen: ElementRange, stored: Rows['rows']): void {
    const content = digestOfItems(stored.filter(({ key }) => isOf(partition, seen, key)));
    const range = { ...seen, content };
    const name = JSON.stringify([partition, range]);
    // With other writes of the transaction a repeated query returns another range.
    if (!this.#seen.has(name)) checkCount(this.#seen);
    this.#seen.set(name, { partition, range });
  }

  async #rowsOf(query: RangeQuery): Promise<Rows['rows']> {
    const name = JSON.stringify(query);
    const known = this.#rows.get(name);
    if (!known) checkCount(this.#rows);
    const asked = known ?? this.#ask(query);
    this.#rows.set(name, asked);
    const { rows, isSnapshot, isUnconfirmed } = await asked;
    if (isUnconfirmed) this.#unconfirmed = { query, rows };
    this.#areSnapshots &&= isSnapshot;
    return rows;
  }
}

/** Throws if there is no room for one range more. */
function checkCount({ size }: ReadonlyMap<string, unknown>): void {
  if (size >= LARGE_RANGES_MAX) throw invalid('a transaction may read at most 4,000 ranges');
}

function isOf(partition: string, range: ElementRange, key: string): boolean {
  return key.startsWith(partition) && isIn(range, elementOf(partition, key));
}

function elementOf(partition: string, key = ''): string {
  return key.slice(partition.length);
}

/** The intersection of two ranges. */
function both(a: ElementRange, b: ElementRange): ElementRange {
  const from = a.from === null || b.from === null ? (a.from ?? b.from) : laterOf(a.from, b.from);
  if (a.to === null || b.to === null) return { from, to: a.to ?? b.to };
  return { from, to: laterOf(a.to, b.to) === a.to ? b.to : a.to };
}

function laterOf(a: string, b: string): string {
  return compareTexts(a, b) > 0 ? a : b;
}

/** Null if it is not given. */
function bound(name: string, text: unknown): string | null {
  return text === undefined ? null : checkText(name, text);
}

function checkText(name: string, text: unknown): string {
  if (typeof text !== 'string') throw invalid(`${name} must be a string, got ${typeof text}`);
  if (!text.isWellFormed()) throw invalid(`${name} must not contain a lone surrogate`);
  const element = toElement(text);
  const bytes = utf8Length(element);
  if (bytes <= SORT_KEY_BYTES_MAX) return element;
  throw invalid(`${name} must be at most ${SORT_KEY_BYTES_MAX} bytes, got ${bytes}`);
}

function invalid(message: string): TabringError {
  return new TabringError('invalid-argument', message);
}
