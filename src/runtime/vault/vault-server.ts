import {
  VaultRefusal,
  type Note,
  type RunnerRequest,
  type ServerFrame,
  type TabFrame,
} from './frames.ts';

/** Tabs renew every second. A runner that is silent for this long is replaced, if another tab is not. */
const LEASE_MS = 3_500;

/**
 * The records of one vault on the server's disk, numbered from 1. They are stored in segments, which `trim` removes as a
 * whole. Calls never overlap. They reject with a `VaultRefusal`.
 */
export interface StoredLog {
  /** Whether there is a log, even a damaged or an ended one. Known before `open`. */
  readonly exists: boolean;
  /** Why no log can be created now; null if one can, or if one exists. */
  readonly noRoom: string | null;
  /** The size of data up to which the runner accepts more. It is 0 while the server is full. */
  readonly dataBytesMax: number;
  /** The numbers of the first and the last record, after `open` or `replace`. Without a log they are 1 and 0. */
  readonly first: number;
  readonly last: number;
  /** Called first by each runner. Drops a torn tail, and rejects with `damaged` for any other fault in the files. */
  open(): Promise<void>;
  /** The records from this number on, up to the one that reaches `READ_BYTES`. */
  read(from: number): Promise<Uint8Array[]>;
  /** With `isDurable`, it resolves when this record and all before it survive a loss of power. */
  append(
    record: Uint8Array,
    options: { readonly beginsSegment: boolean; readonly isDurable: boolean },
  ): Promise<void>;
  /** Removes the segments that end before this number, the oldest first. */
  trim(first: number): Promise<void>;
  /** Begins a new log with this record, atomically and durably. The former log is set aside, or with `isEnd` deleted. */
  replace(record: Uint8Array, options: { readonly isEnd: boolean }): Promise<void>;
}

/** One tab's connection. */
export type Attendee = { readonly isWanted: boolean; send(frame: ServerFrame): void };

/** Only the runner has a `term`. */
type Presence = { rank: number; heardMs: number; term: number | null };

/**
 * The server's side of one vault: elects the runner among the connected tabs, and carries out its requests. It has no
 * sockets, files or timers, so the signaling server and the simulator share it.
 *
 * Invariant: once a term has begun, no request of an earlier one is begun or confirmed. Requests to the disk run one at a
 * time, so a new runner reads all that its predecessor was told is written. The clock only decides when a term begins.
 */
export class VaultServer {
  readonly #log: StoredLog;
  readonly #now: () => number;
  readonly #tabs = new Map<Attendee, Presence>();
  #runner: Attendee | null = null;
  #term = 0;
  #note: Note | null = null;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(log: StoredLog, now: () => number) {
    this.#log = log;
    this.#now = now;
  }

  get tabCount(): number {
    return this.#tabs.size;
  }

  /** Resolves when the requests so far have ended. */
  get idle(): Promise<unknown> {
    return this.#queue;
  }

  /** The tab has shown the vault's token. It can be elected from its first renewal on. */
  add(tab: Attendee): void {
    this.#tabs.set(tab, { rank: 0, heardMs: -Infinity, term: null });
  }

  remove(tab: Attendee): void {
    this.#tabs.delete(tab);
    if (tab === this.#runner) this.#elect(this.#bestTab());
  }

  /** Resolves when the frame is answered. Rejects only with an error of the log that is no `VaultRefusal`. */
  async receive(tab: Attendee, frame: TabFrame): Promise<void> {
    const presence = this.#tabs.get(tab);
    if (!presence || frame.type === 'hello') return;
    presence.heardMs = this.#now();
    if (frame.type === 'claim') return this.#elect(tab);
    if (frame.type === 'renew') {
      presence.rank = frame.rank;
      return this.#onRenew(tab, frame.note);
    }
    // A confirmation needs no disk, so it does not wait behind a compaction.
    if (frame.type === 'confirm') return this.#answer(tab, frame);
    const answered = this.#queue.then(() => this.#answer(tab, frame));
    this.#queue = answered.catch(() => {}); // The caller gets the error.
    return answered;
  }

  #onRenew(tab: Attendee, note: Note | null): void {
    const runner = this.#runner && this.#tabs.get(this.#runner);
    if (!runner || !this.#isAwake(runner)) return this.#elect(this.#bestTab());
    const isNews = tab === this.#runner && JSON.stringify(note) !== JSON.stringify(this.#note);
    if (isNews) this.#note = note;
    this.#tell(isNews ? this.#tabs.keys() : [tab]);
  }

  #isAwake({ heardMs }: Presence): boolean {
    return this.#now() - heardMs < LEASE_MS;
  }

  #bestTab(): Attendee | null {
    const awake = [...this.#tabs].filter(([, presence]) => this.#isAwake(presence));
    return awake.sort(([, a], [, b]) => b.rank - a.rank)[0]?.[0] ?? null;
  }

  #elect(runner: Attendee | null): void {
    this.#runner = runner;
    for (const [tab, presence] of this.#tabs) presence.term = tab === runner ? ++this.#term : null;
    this.#note = null;
    this.#tell(this.#tabs.keys());
  }

  #tell(tabs: Iterable<Attendee>): void {
    const { exists: hasLog, noRoom, dataBytesMax } = this.#log;
    const isWanted = [...this.#tabs.keys()].some(tab => tab.isWanted);
    for (const tab of tabs) {
      const term = this.#tabs.get(tab)?.term ?? null;
      tab.send({ type: 'state', term, note: this.#note, hasLog, isWanted, noRoom, dataBytesMax });
    }
  }

  async #answer(tab: Attendee, request: RunnerRequest): Promise<void> {
    const { id, term } = request;
    try {
      if (term !== this.#tabs.get(tab)?.term) {
        throw new VaultRefusal('superseded', 'another tab runs the vault now');
      }
      const records = (await this.#carryOut(request)) ?? [];
      tab.send({ type: 'done', id, first: this.#log.first, last: this.#log.last, records });
    } catch (error) {
      if (!(error instanceof VaultRefusal)) throw error;
      tab.send({ type: 'refused', id, code: error.code, message: error.message });
    }
  }

  async #carryOut(request: RunnerRequest): Promise<Uint8Array[] | void> {
    const log = this.#log;
    switch (request.type) {
      case 'confirm':
        return;
      case 'open':
        return log.open();
      case 'read':
        checkNumber(request.from, [log.first, log.last]);
        return log.read(request.from);
      case 'append':
        checkNumber(request.number, [Math.max(2, log.last + 1), log.last + 1]);
        return log.append(request.record, request);
      case 'trim':
        checkNumber(request.first, [log.first, log.last]);
        return log.trim(request.first);
      case 'replace':
        return log.replace(request.record, request);
    }
  }
}

function checkNumber(number: number, [min, max]: readonly [number, number]): void {
  if (number >= min && number <= max) return;
  throw new VaultRefusal('malformed', `the record number must be ${min} to ${max}, got ${number}`);
}
