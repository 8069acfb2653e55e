import type { FileId } from '../types.ts';
import { DISKS, diskRowIn, isLost, parseDiskRow, type DiskRow } from './disk-row.ts';
import type { Context } from './port.ts';
import { newRecord, revived, stamped, stampOf, type FileRecord } from './record.ts';
import type { DiskStates } from './roster.ts';
import { FileRows, forEachRow, type StoredFile, type VaultRow } from './rows.ts';
import { DROPPED_MS, MERGE_MS, SKEW_MS } from './timing.ts';

/** Each file takes four of a transaction's 256 keys and ranges. */
export const FILES_PER_TRANSACTION = 32;

const BACKGROUND = { priority: 'background' } as const;

/** One step of garbage collection. */
type Step =
  | { readonly type: 'put'; readonly record: FileRecord }
  | { readonly type: 'pin'; readonly untilMs: number }
  | { readonly type: 'retire'; readonly row: VaultRow }
  | { readonly type: 'delete'; readonly row: 'record' | 'timedPin' | 'bytes' };

/** The shared time of one moment. Each cutoff is computed once, because that may read the disk. */
interface Moment extends Context {
  readonly nowMs: number;
  readonly isConfirmed: boolean;
  /** Whether a period that began at this time is over. */
  hasPassed(sinceMs: number, periodMs: number): boolean;
}

function momentOf(context: Context): Moment {
  const { time } = context.port;
  const cutoffs = new Map<number, number>();
  const hasPassed = (sinceMs: number, periodMs: number): boolean => {
    const cutoff = cutoffs.get(periodMs) ?? time.cutoff(periodMs);
    cutoffs.set(periodMs, cutoff);
    return sinceMs <= cutoff;
  };
  return { ...context, nowMs: stampOf(time), isConfirmed: time.isConfirmed, hasPassed };
}

/** The steps that are due for a file: it is released, dropped a day later, and forgotten after 90 days. */
function dueSteps(file: StoredFile, moment: Moment): Step[] {
  const { record, pinnedUntil, inlineSize, vaultRows = [] } = file;
  const { nowMs, timing } = moment;
  const pinMs = record?.adder === null ? MERGE_MS : timing.addedMs;
  const isRevived = file.hasPin && record !== null && record.releasedAt !== null;
  const corrections = isRevived ? [] : correctTimes(file, pinMs, moment);
  if (corrections.length > 0) return corrections;
  const hasEnded = pinnedUntil !== null && moment.hasPassed(pinnedUntil - pinMs, pinMs);
  const steps: Step[] = hasEnded ? [{ type: 'delete', row: 'timedPin' }] : [];
  const put = (next: FileRecord): Step[] => [...steps, { type: 'put', record: next }];
  // A merge can bring the bytes of an inline file, or a key, without the record.
  const size = inlineSize ?? vaultRows[0]?.size;
  if (record === null) return size === undefined ? steps : put(newRecord(size, 1));
  const { releasedAt, droppedAt } = record;
  const isPinned = file.hasPin || (pinnedUntil !== null && !hasEnded);
  if (isPinned) return releasedAt === null ? steps : put(revived(record));
  if (releasedAt === null) return put(stamped({ ...record, releasedAt: nowMs }, moment));
  if (droppedAt === null) {
    const isDue = moment.hasPassed(releasedAt, timing.releasedMs);
    return isDue ? put(stamped({ ...record, droppedAt: nowMs }, moment)) : steps;
  }
  // The ring may have the only copy of an inline file, and another lineage may have pinned it.
  if (inlineSize !== null && moment.hasPassed(droppedAt, MERGE_MS)) {
    steps.push({ type: 'delete', row: 'bytes' });
  }
  for (const row of vaultRows) {
    if (moment.hasPassed(droppedAt, MERGE_MS)) steps.push({ type: 'retire', row });
  }
  if (moment.hasPassed(droppedAt, DROPPED_MS)) steps.push({ type: 'delete', row: 'record' });
  return steps;
}

/** A time of a single clock is good only for that browser, whose running time shows how long ago it was. */
function isDoubtful(record: FileRecord | null, { isConfirmed, disk }: Moment): boolean {
  return record?.unconfirmedBy !== undefined && (isConfirmed || record.unconfirmedBy !== disk.id);
}

/** Begins the periods again that are doubtful, or that lie in the future. */
function correctTimes({ record, pinnedUntil }: StoredFile, pinMs: number, now: Moment): Step[] {
  const steps: Step[] = [];
  const { nowMs } = now;
  const isAhead = (atMs: number): boolean => now.isConfirmed && atMs > nowMs + SKEW_MS;
  if (pinnedUntil !== null) {
    const isShort = isDoubtful(record, now) && pinnedUntil < nowMs + pinMs;
    const isWrong = isShort || isAhead(pinnedUntil - MERGE_MS);
    if (isWrong) steps.push({ type: 'pin', untilMs: nowMs + pinMs });
  }
  if (record && (isDoubtful(record, now) || isAhead(record.droppedAt ?? record.releasedAt ?? 0))) {
    const { unconfirmedBy: _, releasedAt, droppedAt, ...rest } = record;
    const again = (atMs: number | null): number | null => (atMs === null ? null : nowMs);
    const times = { releasedAt: again(releasedAt), droppedAt: again(droppedAt) };
    steps.push({ type: 'put', record: stamped({ ...rest, ...times }, now) });
  }
  return steps;
}

/** Collects the files of a scan. The scan only selects them; each step is decided again in its transaction. */
export async function collectFiles(
  context: Context,
  scanned: ReadonlyMap<FileId, StoredFile>,
): Promise<void> {
  // This comes first, because a correction of the record removes its doubt.
  await expirePins(context, scanned);
  const moment = momentOf(context);
  const due = [...scanned].filter(([, file]) => dueSteps(file, moment).length > 0);
  await inBatches(context, due, async (rows, now, { vaultRows = [] }) => {
    for (const step of dueSteps({ ...(await rows.all()), vaultRows }, now)) {
      if (step.type === 'put') rows.putRecord(step.record);
      else if (step.type === 'pin') rows.putEndOfPin(step.untilMs);
      else if (step.type === 'retire') rows.retire(step.row);
      else rows.delete(step.row);
    }
  });
}

/** Deletes the temporary pins that have ended. The next collection releases their files. */
async function expirePins(
  context: Context,
  scanned: ReadonlyMap<FileId, StoredFile>,
): Promise<void> {
  const { addedMs } = context.timing;
  const verdict = (id: FileId, untilMs: number | null, now: Moment): 'ended' | 'wrong' | null => {
    if (untilMs === null) return null;
    if (isDoubtful(scanned.get(id)?.record ?? null, now)) return 'wrong';
    if (now.hasPassed(untilMs - addedMs, addedMs)) return 'ended';
    return now.isConfirmed && untilMs > now.nowMs + MERGE_MS ? 'wrong' : null;
  };
  const moment = momentOf(context);
  const due = [...scanned].flatMap(([id, { temporaryPins = [] }]) =>
    temporaryPins
      .filter(([, ms]) => verdict(id, ms, moment))
      .map(([name]) => [id, { id, name }] as const),
  );
  await inBatches(context, due, async (rows, now, { id, name }) => {
    const found = verdict(id, await rows.endOfPin(name), now);
    if (found === 'ended') rows.deletePin(name);
    if (found === 'wrong') rows.putEndOfPin(now.nowMs + addedMs, name);
  });
}

async function inBatches<Detail>(
  context: Context,
  files: readonly (readonly [FileId, Detail])[],
  work: (rows: FileRows, now: Moment, detail: Detail) => Promise<void>,
): Promise<void> {
  const { port, signal } = context;
  for (let start = 0; start < files.length && !signal.aborted; start += FILES_PER_TRANSACTION) {
    const batch = files.slice(start, start + FILES_PER_TRANSACTION);
    await port.transaction(tx => {
      const now = momentOf(context);
      return Promise.all(batch.map(([id, detail]) => work(new FileRows(tx, id), now, detail)));
    }, BACKGROUND);
  }
}

/** Deletes the rows of lost disks, and corrects those that lie in the future. A disk that returns writes its row again. */
export async function collectDisks(context: Context, disks: DiskStates): Promise<void> {
  const { port, timing } = context;
  const { time } = port;
  const isAhead = ({ seenAt }: DiskRow): boolean =>
    time.isConfirmed && seenAt > time.now() + SKEW_MS;
  const due: string[] = [];
  // The roster does not show that a time is ahead, so the rows are read again.
  await forEachRow(port, DISKS, {}, (id, value) => {
    const row = parseDiskRow(value);
    if (row && !disks.get(id)?.isPresent && (isAhead(row) || isLost(row, context))) due.push(id);
  });
  for (const id of due) {
    await port.transaction(async tx => {
      const row = await diskRowIn(tx, id);
      // The disk must not look as if it had only just left, or it would count as a keeper.
      const seenAt = Math.max(0, time.now() - 2 * timing.absentMs);
      if (row && isAhead(row)) tx.partition(DISKS).put(id, { ...row, seenAt });
      else if (isLost(row, context)) tx.partition(DISKS).delete(id);
    }, BACKGROUND);
  }
}
