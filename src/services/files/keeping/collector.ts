import type { FileId } from '../types.ts';
import { DISKS, diskRowIn, isLost } from './disk-row.ts';
import type { Context } from './port.ts';
import { newRecord, revived, type FileRecord } from './record.ts';
import type { DiskStates } from './roster.ts';
import { FileRows, isPinned, type StoredFile } from './rows.ts';
import { DROPPED_MS, MERGE_MS, type KeepingTiming } from './timing.ts';

/** Each file takes four of a transaction's 256 keys and ranges. */
const FILES_PER_TRANSACTION = 32;

const BACKGROUND = { priority: 'background' } as const;

/** One step of garbage collection. */
type Step =
  | { readonly type: 'put'; readonly record: FileRecord }
  | { readonly type: 'delete'; readonly row: 'record' | 'timedPin' | 'bytes' };

/** The steps that are due for a file: it is released, dropped a day later, and forgotten after 90 days. */
export function dueSteps(file: StoredFile, nowMs: number, timing: KeepingTiming): Step[] {
  const { record, pinnedUntil, inlineSize } = file;
  const steps: Step[] = [];
  if (pinnedUntil !== null && pinnedUntil <= nowMs) steps.push({ type: 'delete', row: 'timedPin' });
  const put = (next: FileRecord): Step[] => [...steps, { type: 'put', record: next }];
  // A merge can bring the bytes of an inline file without its record.
  if (record === null) return inlineSize === null ? steps : put(newRecord(inlineSize, 1));
  const { releasedAt, droppedAt } = record;
  if (isPinned(file, nowMs)) return releasedAt === null ? steps : put(revived(record));
  if (releasedAt === null) return put({ ...record, releasedAt: nowMs });
  if (droppedAt === null) {
    return nowMs - releasedAt < timing.releasedMs ? steps : put({ ...record, droppedAt: nowMs });
  }
  // The ring has the only copy of an inline file, and another lineage may have pinned it.
  if (inlineSize !== null && nowMs - droppedAt >= MERGE_MS) {
    steps.push({ type: 'delete', row: 'bytes' });
  }
  if (nowMs - droppedAt >= DROPPED_MS) steps.push({ type: 'delete', row: 'record' });
  return steps;
}

/** Collects the files of a scan. The scan only selects them; each step is decided again in its transaction. */
export async function collectFiles(
  { port, timing, signal }: Context,
  scanned: ReadonlyMap<FileId, StoredFile>,
): Promise<void> {
  const stepsOf = (file: StoredFile): Step[] => dueSteps(file, port.environment.wallMs(), timing);
  const due = [...scanned].filter(([, file]) => stepsOf(file).length > 0);
  const collect = async (rows: FileRows): Promise<void> => {
    for (const step of stepsOf(await rows.all())) {
      if (step.type === 'put') rows.putRecord(step.record);
      else rows.delete(step.row);
    }
  };
  for (let start = 0; start < due.length && !signal.aborted; start += FILES_PER_TRANSACTION) {
    const batch = due.slice(start, start + FILES_PER_TRANSACTION);
    await port.transaction(
      tx => Promise.all(batch.map(([id]) => collect(new FileRows(tx, id)))),
      BACKGROUND,
    );
  }
}

/** Deletes the rows of lost disks. A disk that returns writes its row again. */
export async function collectDisks({ port, timing }: Context, disks: DiskStates): Promise<void> {
  const nowMs = port.environment.wallMs();
  for (const disk of disks.values()) {
    if (disk.isPresent || !isLost(disk, nowMs, timing)) continue;
    await port.transaction(async tx => {
      if (isLost(await diskRowIn(tx, disk.id), nowMs, timing)) tx.partition(DISKS).delete(disk.id);
    }, BACKGROUND);
  }
}
