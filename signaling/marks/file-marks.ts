import {
  MemoryMarkStore,
  type Mark,
  type MarkEdit,
} from '../../src/runtime/rendezvous/mark-store.ts';
import { SerialQueue } from '../../src/runtime/serial-queue.ts';
import { codeOf } from '../vaults/files.ts';
import { HEADER, lineOf, parseMarks } from './format.ts';
import { LogFile } from './log-file.ts';
import type { Marks } from './contract.ts';

/** The file is compacted when it has twice as many lines as there are marks, and this many more. */
const SPARE_LINE_COUNT = 1_000;

/** A compaction writes this many lines at a time. */
const CHUNK_LINE_COUNT = 500;

/** While the disk fails, at most this many marks are changed in memory alone. */
const UNSAVED_COUNT_MAX = 1_000;

export type FileMarksOptions = {
  readonly bytesMax?: number | undefined;
  /** Called before each write. Rejects if this server may not write there now. */
  prepare(): Promise<void>;
};

/**
 * Keeps the marks in memory, and their changes in a file. Changes that come during a write share the next one.
 *
 * A change that cannot be written stays in memory, and every call for its network tries again, and rejects until that works.
 * So a full disk grants no first write, and still keeps new devices out of a network whose keeper has come and gone.
 */
export class FileMarks implements Marks {
  readonly isShared = false;
  readonly place: string;
  readonly #file: LogFile;
  readonly #options: FileMarksOptions;
  readonly #memory: MemoryMarkStore;
  readonly #writes = new SerialQueue();
  /** The networks whose last change is not being written yet. */
  #unsaved = new Set<string>();
  #current: { readonly networks: ReadonlySet<string>; readonly done: Promise<void> } | null = null;
  #next: Promise<void> | null = null;
  #lineCount = 0;
  #needsRewrite = false;
  #fault: string | null = null;

  private constructor(path: string, options: FileMarksOptions) {
    this.place = path;
    this.#file = new LogFile(path);
    this.#options = options;
    this.#memory = new MemoryMarkStore({
      bytesMax: options.bytesMax,
      onChange: network => this.#unsaved.add(network),
    });
  }

  /** Rejects if the file is damaged, or cannot be read and written. */
  static async open(path: string, options: FileMarksOptions): Promise<FileMarks> {
    const marks = new FileMarks(path, options);
    await options.prepare();
    await marks.#file.checkFolder();

    const { marks: stored, lineCount, isComplete } = parseMarks(await marks.#file.read());
    for (const [network, mark] of stored) marks.#memory.set(network, mark);
    marks.#unsaved.clear();
    marks.#lineCount = lineCount;
    if (!isComplete) await marks.#rewrite();
    return marks;
  }

  get count(): number {
    return this.#memory.count;
  }

  get bytes(): number {
    return this.#memory.bytes;
  }

  async read(network: string): Promise<Mark | null> {
    const [mark] = await Promise.all([this.#memory.read(network), this.#saved(network)]);
    return mark;
  }

  async update(network: string, edit: MarkEdit): Promise<Mark | null> {
    if (this.#fault !== null && this.#unsaved.size >= UNSAVED_COUNT_MAX) await this.#flush();
    const [mark] = await Promise.all([this.#memory.update(network, edit), this.#saved(network)]);
    return mark;
  }

  /** Also writes the file again if it has been removed. */
  async expire(nowMs: number): Promise<void> {
    await this.#memory.expire(nowMs);
    await this.#flush();
  }

  async fault(): Promise<string | null> {
    if (this.#fault !== null) await this.#flush().catch(() => {}); // It notes the fault.
    return this.#fault;
  }

  async close(): Promise<void> {
    await this.#writes.ended;
  }

  /** Resolves when the network's last change is on the disk. */
  #saved(network: string): Promise<void> | undefined {
    if (this.#unsaved.has(network)) return this.#flush();
    return this.#current?.networks.has(network) ? this.#current.done : undefined;
  }

  #flush(): Promise<void> {
    return (this.#next ??= this.#writes.take(() => {
      const networks = this.#unsaved;
      this.#unsaved = new Set();
      this.#next = null;
      this.#current = { networks, done: this.#write(networks) };
      return this.#current.done;
    }));
  }

  async #write(networks: ReadonlySet<string>): Promise<void> {
    try {
      await this.#options.prepare();
      if (await this.#file.isChanged()) await this.#takeOver(networks);

      const isLong = this.#lineCount > 2 * this.#memory.count + SPARE_LINE_COUNT;
      if (this.#needsRewrite || isLong) {
        await this.#rewrite();
      } else if (networks.size > 0) {
        await this.#file.append(this.#linesOf([...networks]));
        this.#lineCount += networks.size;
      }
      this.#fault = null;
    } catch (cause) {
      for (const network of networks) this.#unsaved.add(network);
      this.#fault = `a write to the marks has failed: ${codeOf(cause)}`;
      throw new Error(`Cannot write the marks to ${this.place}: ${String(cause)}`, { cause });
    } finally {
      this.#current = null;
    }
  }

  /** Adds the marks of a file that something else has changed, as the former server does during a deploy. */
  async #takeOver(changed: ReadonlySet<string>): Promise<void> {
    const { marks } = parseMarks(await this.#file.read());
    for (const [network, mark] of marks) {
      const isOwn = this.#memory.all.has(network) || changed.has(network);
      if (!isOwn && !this.#unsaved.has(network)) this.#memory.set(network, mark);
    }
    this.#needsRewrite = true;
  }

  async #rewrite(): Promise<void> {
    const networks = [...this.#memory.all.keys()];
    await this.#file.replace(this.#chunksOf(networks));
    this.#lineCount = networks.length;
    this.#needsRewrite = false;
  }

  *#chunksOf(networks: readonly string[]): Generator<string> {
    yield HEADER;
    for (let start = 0; start < networks.length; start += CHUNK_LINE_COUNT) {
      yield this.#linesOf(networks.slice(start, start + CHUNK_LINE_COUNT));
    }
  }

  #linesOf(networks: readonly string[]): string {
    return networks.map(one => lineOf(one, this.#memory.all.get(one) ?? null)).join('');
  }
}
