import { sizeOf } from '../../../kit/value-size.ts';
import type { BatchRequest } from '../messages.ts';
import { KEYS, parseRow, PLACES, type CallerRow, type Head, type ReplyCounts } from '../rows.ts';
import type { Workspace } from '../store/workspace.ts';
import type { Ref } from '../types.ts';

/** A caller's row. Without `row` it is closed, and only its number is kept in memory. */
type Remembered = {
  readonly number: number;
  readonly bytes: number;
  readonly row: CallerRow | null;
};

/**
 * The callers' rows that a host has committed, so that a turn need not read them.
 *
 * Every commit that writes such a row sets the head's `turn`. While that is the value which this
 * host committed last, the memory has every row that was written after revision `from`.
 */
export class CallerMemory {
  readonly rows = new Map<string, Remembered>();
  from = 0;
  #validAt = '';

  /** Forgets everything if another commit may have written rows. */
  check(head: Head): void {
    if (this.#validAt === `${head.origin} ${head.turn}`) return;
    this.rows.clear();
    this.from = head.revision;
    this.advance(head);
  }

  advance(head: Head): void {
    this.#validAt = `${head.origin} ${head.turn}`;
  }

  invalidate(): void {
    this.#validAt = '';
  }
}

/** The callers' rows of one object within one run of a turn. */
export class CallerRows {
  readonly #workspace: Workspace;
  readonly #ref: Ref;
  readonly #memory: CallerMemory;
  readonly #seen = new Map<string, Remembered>();
  readonly #written = new Map<string, Remembered>();
  #hasRemoved = false;

  constructor(workspace: Workspace, ref: Ref, memory: CallerMemory) {
    this.#workspace = workspace;
    this.#ref = ref;
    this.#memory = memory;
  }

  /** The session's row if it may be that of this batch; else its number; null without a row. */
  async get(batch: BatchRequest): Promise<CallerRow | number | null> {
    const { session, number, since } = batch;
    const known = this.#written.get(session) ?? this.#memory.rows.get(session);
    if (known && known.number !== number) return known.number;
    if (known?.row) return known.row;
    // The batch and its successors were sent after `since`, so their row would be in memory.
    if (!known && since >= this.#memory.from && since >= this.#head.floor) return null;
    const rows = this.#workspace.tx.partition(PLACES.object(this.#ref));
    const row = parseRow('caller', await rows.get(KEYS.caller(session)));
    if (row) this.#seen.set(session, { number: row.number, bytes: sizeOf(row), row });
    return row && (row.number === number ? row : row.number);
  }

  /** Returns the size of the row. */
  put(session: string, fields: Pick<CallerRow, 'number' | 'replies' | 'isClosed'>): number {
    const before =
      this.#written.get(session) ?? this.#memory.rows.get(session) ?? this.#seen.get(session);
    const row = putCallerRow(this.#workspace, this.#ref, session, fields);
    const bytes = sizeOf(row);
    countReplies(this.#workspace, this.#ref, {
      callers: before ? 0 : 1,
      bytes: bytes - (before?.bytes ?? 0),
    });
    this.#written.set(session, { number: row.number, bytes, row });
    return bytes;
  }

  /** The turn has committed with this head. */
  remember(head: Head): void {
    for (const [session, { number, bytes, row }] of this.#written) {
      this.#memory.rows.set(session, { number, bytes, row: row?.isClosed ? null : row });
    }
    if (this.#hasRemoved) this.#memory.invalidate();
    else this.#memory.advance(head);
  }

  /** This turn removes rows. */
  forgetAfterCommit(): void {
    this.#hasRemoved = true;
  }

  get #head(): Head {
    return this.#workspace.head(this.#ref) as Head;
  }
}

/** Records that this commit is a turn. Returns its revision. */
export function markTurn(workspace: Workspace, ref: Ref): number {
  const turn = (workspace.head(ref)?.revision ?? 0) + 1;
  workspace.change(ref, { head: { turn } });
  return turn;
}

export function putCallerRow(
  workspace: Workspace,
  ref: Ref,
  session: string,
  fields: Pick<CallerRow, 'number' | 'replies' | 'isClosed'>,
): CallerRow {
  const revision = markTurn(workspace, ref);
  const row = { ...fields, revision, atMs: workspace.tab.time.now() };
  workspace.tx.partition(PLACES.object(ref)).put(KEYS.caller(session), row);
  return row;
}

/** Adds to the head's counts of rows with replies. */
export function countReplies(workspace: Workspace, ref: Ref, added: Partial<ReplyCounts>): void {
  const { replies } = workspace.head(ref) as Head;
  const sum = (name: keyof ReplyCounts): number => Math.max(0, replies[name] + (added[name] ?? 0));
  const counts = { callers: sum('callers'), ids: sum('ids'), bytes: sum('bytes') };
  workspace.change(ref, { head: { replies: { ...replies, ...counts } } });
}
