import { bytesToHex } from '@noble/hashes/utils.js';
import { TabringError } from '../../../core/kernel/errors.ts';
import { crc32c } from '../../store/crc32c.ts';
import {
  baseOf,
  hasAllRecords,
  KEYS,
  parseCopies,
  type KeyRange,
  type Steps,
  type StoredCopy,
} from './copy-write.ts';
import type { Mark } from '../frames.ts';
import type { Entry, LogContent } from '../log/log-content.ts';
import { REVISION_KEY, type Shelf } from './shelf.ts';
import type { LogStep, VaultMemory, VaultSite } from '../vault-contract.ts';

/** Each transaction costs milliseconds, so the next one waits for this long. */
const SAVE_MS = 250;
const READ_COUNT = 1_024;

type Site = Pick<VaultSite, 'environment'>;

type Index = { readonly revision: number; readonly copies: readonly StoredCopy[] };

type Write = { readonly puts: Map<string, unknown>; readonly deletions: KeyRange[] };

/**
 * The copies of a vault's log in a browser. Any of its tabs may extend them.
 *
 * Invariants: 1. a listed copy has all its records and blobs, because one write takes it from one state to the next;
 * 2. a copy changes only into a log that contains it, and otherwise stays until `release`.
 */
export class LogMemory implements VaultMemory {
  failure: TabringError | null = null;
  onSaved: () => void = () => {};
  readonly #site: Site;
  readonly #shelf: Shelf;
  /** Undefined stands for the newest copy. */
  readonly #viewed: StoredCopy | null | undefined;
  readonly #steps = new Map<LogContent, Steps>();
  /** The names of a log's blobs, from their last change until that is saved. */
  readonly #unsavedNames = new WeakMap<LogContent, readonly string[]>();
  readonly #looseBlobs = new Map<string, Uint8Array>();
  /** The loose blobs that are on the shelf. */
  readonly #written = new Set<string>();
  #queue: Promise<void> = Promise.resolve();
  #isSaveDue = false;
  #restUntilMs = -Infinity;

  constructor(site: Site, shelf: Shelf, viewed?: StoredCopy | null) {
    this.#site = site;
    this.#shelf = shelf;
    this.#viewed = viewed;
  }

  get mark(): Mark | null {
    return this.#shelf.mark;
  }

  set mark(seen: Mark | null) {
    this.#shelf.mark = seen;
  }

  get isOnDisk(): boolean {
    return this.#shelf.isOnDisk;
  }

  async copies(): Promise<readonly StoredCopy[]> {
    await this.#save();
    return (await this.#index()).copies;
  }

  viewOf(copy: StoredCopy | null): LogMemory {
    return new LogMemory(this.#site, this.#shelf, copy);
  }

  async layoutOf({ id }: StoredCopy): Promise<Entry[]> {
    return listOf<Entry>((await this.#shelf.get([KEYS.layout(id)]))[0]);
  }

  range(): ReturnType<VaultMemory['range']> {
    return this.#orElse(null, async () => {
      const copy = await this.#copy();
      return copy && { first: copy.first, last: copy.mark.number };
    });
  }

  read(from: number, end: number): Promise<Uint8Array[]> {
    return this.#orElse([], async () => {
      const copy = await this.#copy();
      if (!copy || from >= end) return [];
      const found = await this.#shelf.entries(...KEYS.records(copy.id, from, end - 1), READ_COUNT);
      const records: Uint8Array[] = [];
      for (;;) {
        const record = found.get(KEYS.record(copy.id, from + records.length));
        if (!(record instanceof Uint8Array)) return records;
        records.push(record);
      }
    });
  }

  async readBlobs(names: readonly string[]): Promise<(Uint8Array | null)[]> {
    const found = await this.#orElse([], () => this.#shelf.get(names.map(KEYS.blob)));
    return names.map((_, i) => (found[i] instanceof Uint8Array ? found[i] : null));
  }

  putBlob(name: string, bytes: Uint8Array): void {
    if (!this.isOnDisk) return;
    this.#looseBlobs.set(name, bytes);
    this.#saveSoon();
  }

  keep({ content, generation, peer, first, last, records, blobs, names }: LogStep): void {
    if (!this.isOnDisk) return;
    const before = this.#steps.get(content);
    const steps: Steps = {
      ...{ content, generation, peer, first, last, lastTag: bytesToHex(content.lastTag) },
      records: before?.records ?? [],
      blobs: before?.blobs ?? new Map(),
      isUnfinished: content.unfinished !== null,
    };
    for (const record of records) steps.records.push(record);
    for (const [name, bytes] of blobs) steps.blobs.set(name, bytes);
    // A step without new records may follow a gap, if a compaction has removed those in between.
    if (before && before.last + records.length !== last) {
      steps.records.splice(0, Infinity, ...records);
    }
    this.#steps.set(content, steps);
    if (names) this.#unsavedNames.set(content, names);
    this.#saveSoon();
  }

  release(released: StoredCopy): Promise<void> {
    const { id } = released;
    return this.#inTurn(async () => {
      for (let isWritten = false; !isWritten;) {
        const { revision, copies: all } = await this.#index();
        const copies = all.filter(copy => copy.id !== id);
        if (copies.length === all.length) return;
        const single = [KEYS.names(id), KEYS.layout(id)].map((key): KeyRange => [key, key]);
        const write: Write = { puts: new Map(), deletions: [KEYS.records(id), ...single] };
        await this.#keepOnlyBlobs([], copies, write);
        isWritten = await this.#write({ revision, copies }, write);
      }
    });
  }

  dropFormer(): void {
    this.#shelf.dropFormer();
  }

  async #copy(): Promise<StoredCopy | null> {
    return this.#viewed === undefined ? ((await this.copies())[0] ?? null) : this.#viewed;
  }

  async #index(): Promise<Index> {
    const [revision = 0, copies] = await this.#shelf.get([REVISION_KEY, KEYS.copies]);
    return { revision: revision as number, copies: parseCopies(copies) ?? [] };
  }

  /** A reader of the log takes from the server what the cache does not give it. */
  async #orElse<T>(missing: T, read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof TabringError)) throw error;
      this.failure = error;
      return missing;
    }
  }

  #saveSoon(): void {
    if (this.#isSaveDue) return;
    const { environment } = this.#site;
    this.#isSaveDue = true;
    environment.after(Math.max(0, this.#restUntilMs - environment.now()), () => {
      this.#restUntilMs = environment.now() + SAVE_MS;
      this.#isSaveDue = false;
      void this.#save().then(() => this.onSaved());
    });
  }

  /** Steps that fail are dropped. The copy stays as it was, and the follower fetches them again. */
  #save(): Promise<void> {
    return this.#inTurn(() =>
      this.#orElse(undefined, async () => {
        const all = [...this.#steps.values()].filter(steps => this.#isDurable(steps));
        for (const { content } of all) this.#steps.delete(content);
        const saves = all.map(steps => ({ steps, names: this.#unsavedNames.get(steps.content) }));
        await this.#saveLooseBlobs();
        for (const { steps, names } of saves) {
          while (!(await this.#saveSteps(steps, names ?? null)));
          this.failure = null;
        }
      }),
    );
  }

  #isDurable({ isUnfinished, peer, last }: Steps): boolean {
    const seen = isUnfinished ? this.mark : null;
    return !isUnfinished || (seen?.peer === peer && seen.number >= last);
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {}); // The caller gets the error.
    return done;
  }

  async #saveLooseBlobs(): Promise<void> {
    const blobs = [...this.#looseBlobs];
    this.#looseBlobs.clear();
    if (blobs.length === 0) return;
    const puts = new Map(blobs.map(([name, bytes]) => [KEYS.blob(name), alone(bytes)]));
    await this.#shelf.write({ puts, deletions: [] });
    for (const [name] of blobs) this.#written.add(name);
  }

  /** False if another tab has written meanwhile. */
  async #saveSteps(steps: Steps, names: readonly string[] | null): Promise<boolean> {
    const { revision, copies } = await this.#index();
    const base = baseOf(steps, copies, this.mark);
    if (base === 'behind' || !hasAllRecords(steps, base) || !(base ?? names)) return true;
    const others = copies.filter(copy => copy !== base);
    const write: Write = { puts: new Map(), deletions: [] };
    const copy = this.#addRecords(steps, base, write);
    if (names) {
      const stored = await this.#keepOnlyBlobs(names, others, write);
      for (const name of names) {
        const key = KEYS.blob(name);
        const bytes = steps.blobs.get(name);
        if (!bytes && !stored.has(key)) return true;
        if (bytes && !(stored.has(key) && this.#written.has(name))) {
          write.puts.set(key, alone(bytes));
        }
      }
      write.puts.set(KEYS.names(copy.id), names);
    }
    if (!(await this.#write({ revision, copies: [copy, ...others] }, write))) return false;
    if (this.#unsavedNames.get(steps.content) === names) this.#unsavedNames.delete(steps.content);
    if (names) this.#written.clear();
    return true;
  }

  /** Returns the copy's next state. */
  #addRecords(steps: Steps, base: StoredCopy | null, { puts, deletions }: Write): StoredCopy {
    const { content, generation, peer, first, last, lastTag, records } = steps;
    const id = base?.id ?? `${generation} ${lastTag}`;
    for (const [i, record] of records.entries()) {
      const number = last + 1 - records.length + i;
      if (number >= first) puts.set(KEYS.record(id, number), alone(record));
    }
    if (base && base.first < first) deletions.push(KEYS.records(id, 0, first - 1));
    const place = content.entriesOf('meta').filter(({ key }) => key === 'place');
    const layout = [...place, ...content.entriesOf('cells')];
    const layoutStamp = layout.reduce((sum, { bytes }) => sum + crc32c(bytes), 0);
    if (layoutStamp !== base?.layoutStamp) puts.set(KEYS.layout(id), layout);
    const run = content.runs().findLast(one => one.first <= last)?.id ?? '';
    const bytes = content.bytesFrom(content.first) + content.blocks.totals.storedBytes;
    const atMs = this.#site.environment.wallMs();
    const mark = { generation, peer, run, number: last };
    return { id, mark, lastTag, first, atMs, bytes, layoutStamp };
  }

  /** Deletes the blobs that neither these names nor these copies have. Returns the keys of all stored ones. */
  async #keepOnlyBlobs(
    names: readonly string[],
    copies: readonly StoredCopy[],
    { deletions }: Write,
  ): Promise<Set<string>> {
    const [stored, lists] = await Promise.all([
      this.#shelf.keys(...KEYS.blobs),
      this.#shelf.get(copies.map(({ id }) => KEYS.names(id))),
    ]);
    const named = new Set([...names, ...lists.flatMap(listOf<string>)].map(KEYS.blob));
    for (const key of stored) if (!named.has(key)) deletions.push([key, key]);
    return new Set(stored);
  }

  #write({ revision, copies }: Index, { puts, deletions }: Write): Promise<boolean> {
    puts.set(KEYS.copies, copies).set(REVISION_KEY, revision + 1);
    return this.#shelf.write({ puts, deletions, revision });
  }
}

function listOf<T>(stored: unknown): T[] {
  return Array.isArray(stored) ? (stored as T[]) : [];
}

/** IndexedDB would store the whole frame of which the bytes are a part. */
function alone(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : bytes.slice();
}
