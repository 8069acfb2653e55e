import type { PeerId } from '../../../index.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import { DISKS, parseDiskRow, type DiskRow } from './disk-row.ts';
import { ask } from './messages.ts';
import type { Context, Location } from './port.ts';
import { isInline, type FileRecord, type Role } from './record.ts';
import { forEachRow, readBytes } from './rows.ts';
import { SKEW_MS } from './timing.ts';

/** Reads and probes are shared for this long, so that work on many files asks about each disk once. */
const SHARE_MS = 1_000;

/** A disk's row, with what this tab knows of its presence. */
export interface DiskState extends DiskRow {
  readonly id: string;
  readonly isPresent: boolean;
}

/** All disks that have a row, by id. */
export type DiskStates = ReadonlyMap<string, DiskState>;

/** A disk that a record lists, and that has a row. */
export interface Holder extends DiskRow {
  readonly id: string;
  readonly role: Role;
}

/** What one tab knows about the disks of the network. It reads only when it is asked. */
export class Roster {
  readonly #context: Context;
  readonly #states: Shared<DiskStates>;
  readonly #rows: Shared<DiskRow | null>;
  readonly #probes: Shared<boolean>;
  /** When this tab saw each peer leave, on its monotonic clock. A row is written too seldom to tell. */
  readonly #leftAt = new Map<PeerId, number>();
  #lastStates: DiskStates | null = null;

  constructor(context: Context) {
    this.#context = context;
    this.#states = new Shared(context);
    this.#rows = new Shared(context);
    this.#probes = new Shared(context);
  }

  /** Notes that these peers have stopped serving a disk. */
  onLeft(peers: readonly PeerId[]): void {
    const { port, timing } = this.#context;
    const nowMs = port.environment.now();
    for (const [peer, atMs] of this.#leftAt) {
      if (nowMs - atMs > timing.absentMs) this.#leftAt.delete(peer);
    }
    for (const peer of peers) this.#leftAt.set(peer, nowMs);
  }

  states(): Promise<DiskStates> {
    return this.#states.get('', async () => (this.#lastStates = await this.#readStates()));
  }

  /** Makes the next call of `states` read them anew. */
  forgetStates(): void {
    this.#states.forget('');
  }

  /** Like `states`, but after this time it settles for the last result. Reads are slow just after a tab has crashed. */
  statesWithin(delayMs: number, signal: AbortSignal): Promise<DiskStates> {
    const reading = this.states();
    const waited = sleep(this.#context.port.environment, delayMs, signal);
    return Promise.race([reading, waited.then(() => this.#lastStates ?? reading)]);
  }

  /** The holders of a file, the most recently seen first. */
  async holders(record: FileRecord): Promise<Holder[]> {
    const { port } = this.#context;
    const listed = Object.entries(record.holders).map(async ([id, role]) => {
      const row = await this.#rows.get(id, async () => parseDiskRow(await port.get(DISKS, id)));
      return row ? [{ ...row, id, role }] : [];
    });
    return (await Promise.all(listed)).flat().sort((a, b) => b.seenAt - a.seenAt);
  }

  /** Where a file can be read. The bytes of an inline file are missing only after the ring has lost its data. */
  async locate(id: FileId, record: FileRecord): Promise<Location> {
    const { port, disk } = this.#context;
    const bytes = isInline(record) ? await readBytes(port, id) : null;
    const holders = bytes ? [] : await this.holders(record);
    return { bytes, peers: holders.filter(one => one.id !== disk.id).map(({ peer }) => peer) };
  }

  /** Whether the disk answers now. A ping takes at most two seconds. With `isDoubted`, an earlier yes does not count. */
  async probe({ id, peer }: Holder, isDoubted = false): Promise<boolean> {
    const { port, disk } = this.#context;
    if (id === disk.id) return true;
    const ping = async (): Promise<boolean> =>
      (await ask(port, peer, { type: 'ping', disk: id })) === 'yes';
    const isPresent = await this.#probes.get(`${id}/${peer}`, ping);
    return isPresent && isDoubted ? ping() : isPresent;
  }

  async #readStates(): Promise<DiskStates> {
    const { port } = this.#context;
    const rows = new Map<string, DiskRow>();
    const [members] = await Promise.all([
      port.members(),
      forEachRow(port, DISKS, {}, (id, value) => {
        const row = parseDiskRow(value);
        if (row) rows.set(id, row);
      }),
    ]);
    const unclaimed = new Set(members);
    const states = new Map<string, DiskState>();
    // A peer whose disk was replaced is in two rows. It serves the one that it wrote last.
    for (const [id, row] of [...rows].sort(([, a], [, b]) => b.seenAt - a.seenAt)) {
      states.set(id, {
        ...row,
        id,
        seenAt: this.#seenAt(row),
        isPresent: unclaimed.delete(row.peer),
      });
    }
    return states;
  }

  /** A row from a clock that is ahead must not make an absent disk count until that time. */
  #seenAt({ peer, seenAt }: DiskRow): number {
    const { port, timing } = this.#context;
    const nowMs = port.time.now();
    const leftAt = nowMs - port.environment.now() + (this.#leftAt.get(peer) ?? -Infinity);
    return Math.max(leftAt, seenAt > nowMs + SKEW_MS ? nowMs - timing.lostMs : seenAt);
  }
}

/** Shares each result while it is awaited, and for a moment afterwards. */
class Shared<T> {
  readonly #context: Context;
  readonly #results = new Map<string, Promise<T>>();

  constructor(context: Context) {
    this.#context = context;
  }

  get(key: string, load: () => Promise<T>): Promise<T> {
    const known = this.#results.get(key);
    if (known) return known;
    const result = load();
    const forget = (): void => this.forget(key);
    this.#results.set(key, result);
    const { port, signal } = this.#context;
    result.then(() => sleep(port.environment, SHARE_MS, signal)).then(forget, forget);
    return result;
  }

  forget(key: string): void {
    this.#results.delete(key);
  }
}
