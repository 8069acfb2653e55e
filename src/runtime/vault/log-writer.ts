import { messageOf, TabringError } from '../../core/kernel/errors.ts';
import { REQUEST_COUNT_MAX, type Note } from './frames.ts';
import { contentsOf, entryOf, type Entry, type Head, type LogContent } from './log-content.ts';
import { randomName } from './new-log.ts';
import { keepLog, type Log, type LogSite } from './read-log.ts';
import { RecordCipher } from './record-cipher.ts';
import type { Ask } from './vault-connection.ts';

export type LogWrite = {
  readonly entries?: readonly Entry[];
  /** The fields of the head that change. */
  readonly head?: Partial<Head>;
  readonly beginsSegment?: boolean;
  /** Called when the entries are applied, before the cache gets them. */
  readonly onApplied?: () => void;
};

/** Appends the writes of one run, one after the other. It moves the browser's mark and cache, unless the log is staged. */
export class LogWriter {
  readonly run: string;
  readonly runFirst: number;
  readonly content: LogContent;
  readonly cipher: RecordCipher;
  readonly #site: LogSite;
  readonly #ask: Ask;
  readonly #log: Log;
  #isStaged: boolean;
  #state: Note['log'] = null;
  /** Stays rejected after a failure, because the log's end is unknown then. */
  #turn: Promise<void> = Promise.resolve();

  constructor(site: LogSite, ask: Ask, log: Log) {
    this.#site = site;
    this.#ask = ask;
    this.#log = log;
    this.#isStaged = log.isStaged ?? false;
    this.content = log.content;
    this.cipher = new RecordCipher(site);
    this.run = randomName(site);
    this.runFirst = log.content.last + 1;
  }

  /** As of the last acknowledged write. */
  get head(): Head {
    return this.#log.head;
  }

  get state(): Note['log'] {
    return this.#state;
  }

  get isStaged(): boolean {
    return this.#isStaged;
  }

  /** The fields by which a request names this log's generation. */
  get generation(): { readonly isStaged?: true } {
    return this.#isStaged ? { isStaged: true } : {};
  }

  get idle(): Promise<void> {
    return this.#turn;
  }

  /** `describe` is called when the earlier writes are acknowledged. Rejects with `store-failed`. */
  write(describe: () => LogWrite): Promise<void> {
    return this.#inTurn(async () => {
      const { entries: own = [], head: changes, beginsSegment = false, onApplied } = describe();
      const head = { ...this.head, ...changes };
      const isSame = JSON.stringify(head) === JSON.stringify(this.head);
      const entries = isSame ? own : [...own, entryOf('log', 'head', head)];
      if (entries.length === 0) return;
      await this.#append(contentsOf(entries), beginsSegment);
      this.content.apply(entries);
      this.#log.head = head;
      onApplied?.();
      this.#publish();
    });
  }

  /** Lets the server drop the records that a finished compaction has made needless. */
  trim(): Promise<void> {
    return this.#inTurn(async () => {
      const first = this.head.completeFrom;
      await this.#ask({ type: 'trim', first, ...this.generation });
      this.content.trim(first);
      this.#publish();
    });
  }

  commit(replaces: Uint8Array | null): Promise<void> {
    return this.#inTurn(async () => {
      await this.#ask({ type: 'commit', replaces });
      this.#isStaged = false;
      this.#publish();
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#turn = this.#turn.then(() => work().catch(failStore));
    return this.#turn;
  }

  #publish(): void {
    if (this.#isStaged) return;
    const { generation, peer, incarnation, completeFrom: first } = this.head;
    const mark = { generation, peer, run: this.run, number: this.content.last };
    this.#site.memory.mark = mark;
    this.#state = { mark, incarnation, first, runFirst: this.runFirst };
    keepLog(this.#site, this.#log);
  }

  async #append(contents: readonly Uint8Array[], beginsSegment: boolean): Promise<void> {
    const log = this.content;
    const underWay: Promise<unknown>[] = [];
    for (const [i, content] of contents.entries()) {
      const number = log.last + 1;
      const record = await this.cipher.seal(content, { number, previous: log.lastTag });
      log.addRecord(record);
      const ends = {
        beginsSegment: beginsSegment && i === 0,
        isDurable: i === contents.length - 1,
      };
      const stored = this.#ask({ type: 'append', number, record, ...ends, ...this.generation });
      stored.catch(() => {}); // It is awaited below, unless an earlier one fails.
      if (underWay.push(stored) >= REQUEST_COUNT_MAX) await underWay.shift();
    }
    await Promise.all(underWay);
  }
}

/** Never `store-full`: a peer with a full store sends some answers without a write, so they would pass the fence. */
export function failStore(cause: unknown): never {
  if (cause instanceof TabringError && cause.code === 'store-failed') throw cause;
  throw new TabringError('store-failed', messageOf(cause), { cause });
}
