import { isTransient } from '../../../kit/errors.ts';
import type { CallOptions, Tabring } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { ObjectsError } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { keyOf } from '../refs.ts';
import { KEYS, parseRow, PLACES, type Notice } from '../rows.ts';
import type { Ref } from '../types.ts';
import { readAll } from './pages.ts';

const INTERVAL_MS = 1_000;

/** The number and size of the posts that wait for an object. */
export async function readBacklog(ring: Tabring, ref: Ref, options: CallOptions): Promise<Notice> {
  const range = { prefix: KEYS.notice(ref.name, ''), ...options };
  let count = 0;
  let bytes = 0;
  for (const [, value] of await readAll(ring, PLACES.due(ref.type), range)) {
    const notice = parseRow('notice', value);
    count += notice?.count ?? 0;
    bytes += notice?.bytes ?? 0;
  }
  return { count, bytes };
}

type Entry = {
  /** The backlog at the last read, plus this tab's posts since. */
  count: number;
  bytes: number;
  /** Whether the last read found it full. */
  isFull: boolean;
  atMs: number;
  reading: Promise<void> | null;
};

/**
 * Refuses posts to objects that are far behind. The backlog is read in the background, once a
 * second, so that a post costs no round trip. A post waits for that read only near the limit.
 */
export class Backlogs {
  readonly #ring: Tabring;
  readonly #report: (error: unknown) => void;
  readonly #entries = new Recent<string, Entry>(1_000);

  constructor(ring: Tabring, report: (error: unknown) => void) {
    this.#ring = ring;
    this.#report = report;
  }

  /** Counts a post. Rejects with `busy` if too many wait. */
  async admit(target: Ref, bytes: number): Promise<void> {
    const key = keyOf(target);
    const nowMs = this.#ring.environment.now();
    const fresh = { count: 0, bytes: 0, isFull: false, atMs: -Infinity, reading: null };
    const entry = this.#entries.useOrAdd(key, () => fresh);
    if (nowMs - entry.atMs >= INTERVAL_MS || (isOver(entry) && !entry.isFull)) {
      entry.reading ??= this.#read(target, entry);
      if (isOver(entry)) await entry.reading;
    }
    if (entry.isFull) {
      throw new ObjectsError('busy', `5,000 posts or 6 MiB already wait for ${key}`);
    }
    entry.count += 1;
    entry.bytes += bytes;
  }

  async #read(target: Ref, entry: Entry): Promise<void> {
    const wasOver = isOver(entry);
    const before = { count: entry.count, bytes: entry.bytes };
    try {
      const found = await readBacklog(this.#ring, target, { timeoutMs: INTERVAL_MS });
      entry.count += found.count - before.count;
      entry.bytes += found.bytes - before.bytes;
      entry.isFull = isOver(found);
    } catch (error) {
      if (!isTransient(error)) this.#report(error);
      // While this tab's posts waited, only the host or other senders can have disturbed the read.
      if (wasOver && !entry.isFull) Object.assign(entry, { count: 0, bytes: 0 });
    }
    entry.atMs = this.#ring.environment.now();
    entry.reading = null;
  }
}

function isOver({ count, bytes }: Notice): boolean {
  return count >= LIMITS.waitingPosts || bytes >= LIMITS.waitingPostBytes;
}
