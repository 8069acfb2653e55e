import { bytesToHex } from '@noble/hashes/utils.js';
import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import type { Change, PeerId } from '../../core/kernel/machine.ts';
import { VAULT_PREFIX } from '../../core/kernel/vault-peer.ts';
import type { PLACE_KEY } from '../../core/peer/place.ts';
import type { Item } from '../../core/replication/replica-message.ts';
import { STORE_TABLES } from '../store/changes.ts';
import type { PeerStore, StoreImage } from '../store/peer-store.ts';
import { REQUEST_COUNT_MAX, type Note } from './frames.ts';
import {
  contentsOf,
  entryOf,
  LOG_FORMAT,
  LogContent,
  sizeOf,
  valueOf,
  type Entry,
  type Head,
} from './log-content.ts';
import type { Log, LogSite } from './read-log.ts';
import { NO_TAG, RecordCipher, tagOf } from './record-cipher.ts';
import type { Ask } from './vault-connection.ts';

/** A log may exceed twice its data by this much, so that a small one is not compacted all the time. */
const SLACK_BYTES = 256 * 1024;

/** One step of a compaction copies this much. A write waits for at most one step. */
const COPY_BYTES = 128 * 1024;

const DAY_MS = 86_400_000;

/** A browser that has missed more runs than this can only compare the numbers of records. */
const RUN_COUNT_MAX = 1_000;

/** Puts a log with a new peer, or with only an end record, in the place of the server's. */
export async function replaceLog(
  site: LogSite,
  ask: Ask,
  { generation, isEnd }: Pick<Head, 'generation' | 'isEnd'>,
): Promise<Log> {
  const peer = (VAULT_PREFIX + randomName(site)) as PeerId;
  const fresh = { incarnation: 0, completeFrom: 1, compactsFrom: 1, deletedMs: null };
  const head: Head = { format: LOG_FORMAT, generation, peer, isEnd, ...fresh };
  const entries = [entryOf('log', 'head', head)];
  const [only] = contentsOf(entries) as [Uint8Array];
  const record = await new RecordCipher(site).seal(only, { number: 1, previous: NO_TAG });
  await ask({ type: 'replace', record, isEnd });
  site.memory.trim(Infinity);
  site.memory.put(1, record);
  const content = new LogContent();
  content.addRecord(record.length, tagOf(record));
  content.apply(entries);
  return { content, head };
}

/**
 * The store of the vault's peer for one run. Every write is strict, and an empty one still asks the server.
 *
 * A compaction begins a new segment, writes all older entries again between the peer's writes, and then lets the server
 * drop the older segments. Its progress is in the log, so the next run continues it. Meanwhile each write copies twice
 * its own size, which bounds the log however early its runners leave.
 */
export class VaultStore implements PeerStore {
  readonly kind = 'custom';
  onLost: ((error: TabringError) => void) | null = null;
  readonly #site: LogSite;
  readonly #ask: Ask;
  readonly #cipher: RecordCipher;
  readonly #content: LogContent;
  readonly #run: string;
  readonly #runFirst: number;
  #head: Head;
  #state: Note['log'] = null;
  /** Stays rejected after a failure, because the log's end is unknown then. */
  #writing: Promise<void> = Promise.resolve();
  #isCompacting = false;
  #isClosed = false;

  constructor(site: LogSite, ask: Ask, { content, head }: Log) {
    this.#site = site;
    this.#ask = ask;
    this.#cipher = new RecordCipher(site);
    this.#content = content;
    this.#head = head;
    this.#run = randomName(site);
    this.#runFirst = content.last + 1;
  }

  /** The log as of its last acknowledged write; null before `open`. */
  get state(): Note['log'] {
    return this.#state;
  }

  get hasPlace(): boolean {
    return this.#content.get('meta', 'place' satisfies typeof PLACE_KEY) !== undefined;
  }

  async open(): Promise<StoreImage> {
    const content = this.#content;
    const forgotten = content.runs().slice(0, 1 - RUN_COUNT_MAX);
    const run = entryOf('runs', this.#run, this.#runFirst);
    const [{ peer }, incarnation] = [this.#head, this.#head.incarnation + 1];
    const entries = [run, ...forgotten.map(({ id }) => entryOf('runs', id))];
    await this.#inTurn(() => this.#commit(entries, { incarnation }));
    const records = STORE_TABLES.flatMap(table =>
      content.entriesOf(table).map(entry => ({ table, key: entry.key, value: valueOf(entry) })),
    );
    return { peer, incarnation, records, damaged: [] };
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return void (await this.isCurrent());
    const entries = changes.map(({ table, key, value }) => entryOf(table, key, value));
    const deletes = changes.some(({ table, value }) => table === 'items' && isTombstone(value));
    await this.#inTurn(() => {
      const isFirst = deletes && this.#head.deletedMs === null;
      return this.#commit(entries, isFirst ? { deletedMs: this.#site.environment.wallMs() } : {});
    });
  }

  /** Rejects instead of resolving to false. */
  isCurrent(): Promise<boolean> {
    return this.#ask({ type: 'confirm' }).then(() => true, failStore);
  }

  /** Compacts the log if that is due. A failure goes to `onLost`. */
  async compact(): Promise<void> {
    if (this.#isCompacting) return;
    this.#isCompacting = true;
    try {
      while (!this.#isClosed && (this.#isDue || this.#isUnfinished)) {
        await this.#inTurn(() => this.#commit([], {}));
      }
    } catch (error) {
      this.onLost?.(error as TabringError);
    }
    this.#isCompacting = false;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#writing;
  }

  /** Replaces the log by an end record. */
  async destroy(): Promise<void> {
    await this.close();
    const end = { generation: this.#head.generation + 1, isEnd: true };
    await replaceLog(this.#site, this.#ask, end).catch(failStore);
  }

  get #isUnfinished(): boolean {
    return this.#head.compactsFrom > this.#head.completeFrom;
  }

  get #isDue(): boolean {
    const { logBytes, dataBytes, first } = this.#content;
    const { deletedMs, compactsFrom } = this.#head;
    // Another runner's clock may have been ahead.
    const ageMs = deletedMs === null ? 0 : Math.abs(this.#site.environment.wallMs() - deletedMs);
    const isWorthIt = logBytes > 2 * dataBytes + SLACK_BYTES || ageMs >= DAY_MS;
    return isWorthIt && first >= compactsFrom;
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#writing = this.#writing.then(() => work().catch(failStore));
    return this.#writing;
  }

  /** Appends one write, with the next step of a compaction. */
  async #commit(own: readonly Entry[], changes: Partial<Head>): Promise<void> {
    const content = this.#content;
    const beginsSegment = this.#isDue;
    const head = { ...this.#head, ...changes };
    if (beginsSegment) head.compactsFrom = content.last + 1;
    if (beginsSegment) head.deletedMs = null;
    const old = content.entriesBefore(head.compactsFrom, 2 * sizeOf(own) || COPY_BYTES);
    if (old.length === 0) head.completeFrom = head.compactsFrom;
    // The copy of a value that this write deletes would stay in the new segment.
    const replaced = new Set(old.length > 0 ? own.map(({ table, key }) => `${table} ${key}`) : []);
    const entries = [...old.filter(({ table, key }) => !replaced.has(`${table} ${key}`)), ...own];
    const isSame = JSON.stringify(head) === JSON.stringify(this.#head);
    if (!isSame) entries.push(entryOf('log', 'head', head));
    await this.#append(contentsOf(entries), beginsSegment);
    content.apply(entries);
    this.#head = head;
    const { generation, peer, incarnation, completeFrom: first } = head;
    const mark = { generation, peer, run: this.#run, number: content.last };
    this.#site.memory.mark = mark;
    this.#state = { mark, incarnation, first, runFirst: this.#runFirst };
    if (first <= content.first) return;
    await this.#ask({ type: 'trim', first });
    content.trim(first);
  }

  async #append(contents: readonly Uint8Array[], beginsSegment: boolean): Promise<void> {
    const log = this.#content;
    const underWay: Promise<unknown>[] = [];
    for (const [i, content] of contents.entries()) {
      const number = log.last + 1;
      const record = await this.#cipher.seal(content, { number, previous: log.lastTag });
      log.addRecord(record.length, tagOf(record));
      const ends = {
        beginsSegment: beginsSegment && i === 0,
        isDurable: i === contents.length - 1,
      };
      const stored = this.#ask({ type: 'append', number, record, ...ends }).then(() =>
        this.#site.memory.put(number, record),
      );
      stored.catch(() => {}); // It is awaited below, unless an earlier one fails.
      if (underWay.push(stored) >= REQUEST_COUNT_MAX) await underWay.shift();
    }
    await Promise.all(underWay);
  }
}

function isTombstone(item: Change['value']): boolean {
  return (item as Item | undefined)?.value === null;
}

/** Never `store-full`: a peer with a full store sends some answers without a write, so they would pass the fence. */
function failStore(cause: unknown): never {
  throw new TabringError('store-failed', messageOf(cause), { cause });
}

function randomName({ environment }: LogSite): string {
  return bytesToHex(environment.randomBytes(new Uint8Array(8)));
}
