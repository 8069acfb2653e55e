import type { PeerId } from '../../../index.ts';
import { sleep } from '../../../kit/waiting.ts';
import { DISKS, isLost, parseDiskRow, type DiskRow } from './disk-row.ts';
import { ask } from './messages.ts';
import type { Context } from './port.ts';
import type { FileRecord, Role } from './record.ts';
import { forEachRow } from './rows.ts';

/** Reads and probes are shared for this long, so that work on many files asks about each disk once. */
const SHARE_MS = 1_000;

/** A disk's row, with what this tab knows of its presence. */
export interface DiskState extends DiskRow {
  readonly id: string;
  readonly isPresent: boolean;
}

/** All disks that have a row, by id. */
export type DiskStates = ReadonlyMap<string, DiskState>;

/** A disk that a record lists, and that is not lost. */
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
  /** When this tab saw each peer leave. A row is written too seldom to tell. */
  readonly #leftAt = new Map<PeerId, number>();

  constructor(context: Context) {
    this.#context = context;
    this.#states = new Shared(context);
    this.#rows = new Shared(context);
    this.#probes = new Shared(context);
  }

  /** Notes that these peers have stopped serving a disk. */
  onLeft(peers: readonly PeerId[]): void {
    const { port, timing } = this.#context;
    const nowMs = port.environment.wallMs();
    for (const [peer, atMs] of this.#leftAt) {
      if (nowMs - atMs > timing.absentMs) this.#leftAt.delete(peer);
    }
    for (const peer of peers) this.#leftAt.set(peer, nowMs);
  }

  states(): Promise<DiskStates> {
    return this.#states.get('', () => this.#readStates());
  }

  /** The holders of a file, the most recently seen first. */
  async holders(record: FileRecord): Promise<Holder[]> {
    const { port, timing } = this.#context;
    const listed = Object.entries(record.holders).map(async ([id, role]) => {
      const row = await this.#rows.get(id, async () => parseDiskRow(await port.get(DISKS, id)));
      return row && !isLost(row, port.environment.wallMs(), timing) ? [{ ...row, id, role }] : [];
    });
    return (await Promise.all(listed)).flat().sort((a, b) => b.seenAt - a.seenAt);
  }

  /** The last known peers of the other disks that hold a file. */
  async sources(record: FileRecord): Promise<PeerId[]> {
    const others = (await this.holders(record)).filter(({ id }) => id !== this.#context.disk.id);
    return others.map(({ peer }) => peer);
  }

  /** Whether the disk answers now. Takes at most two seconds. */
  async probe({ id, peer }: Holder): Promise<boolean> {
    const { port, disk } = this.#context;
    if (id === disk.id) return true;
    const ping = async (): Promise<boolean> =>
      (await ask(port, peer, { type: 'ping', disk: id })) === 'yes';
    return this.#probes.get(`${id}/${peer}`, ping);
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
      const seenAt = Math.max(row.seenAt, this.#leftAt.get(row.peer) ?? 0);
      states.set(id, { ...row, id, seenAt, isPresent: unclaimed.delete(row.peer) });
    }
    return states;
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
    const forget = (): void => void this.#results.delete(key);
    this.#results.set(key, result);
    const { port, signal } = this.#context;
    result.then(() => sleep(port.environment, SHARE_MS, signal)).then(forget, forget);
    return result;
  }
}
