import type { CallOptions } from '../../../index.ts';
import { OWN_USE } from '../../../kit/own-use.ts';
import { Semaphore } from '../../../kit/semaphore.ts';
import { sleep, waitOf } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import { FILES_PER_TRANSACTION } from './collector.ts';
import { ask } from './messages.ts';
import type { Context } from './port.ts';
import { stamped, stampOf, type FileRecord } from './record.ts';
import type { DiskState, Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { FileRows, isPinned } from './rows.ts';

const REQUESTS_AT_ONCE = 8;

/** The call waits this long for the holders. One that has crashed would take half a minute to fail. */
const HOLDERS_MS = 3_000;

type Dropped = { readonly id: FileId; readonly record: FileRecord };

/**
 * Ends the holds of the files, drops those that have no pin then, and tells their present holders. The transaction reads
 * the pins and writes the record, so a concurrent `pin` or `add` either prevents the drop or sees it.
 */
export async function freeFiles(
  context: Context,
  roster: Roster,
  ids: readonly FileId[],
  options: CallOptions,
): Promise<void> {
  const { port, signal } = context;
  const telling: Promise<void>[] = [];
  const queues = new Map<string, Semaphore>();
  const tell = async ({ id: disk, peer }: DiskState, id: FileId): Promise<void> => {
    const queue = queues.get(disk) ?? new Semaphore(REQUESTS_AT_ONCE);
    queues.set(disk, queue);
    // A disk that misses this deletes the file at its next audit.
    await queue.run(() => ask(port, peer, { type: 'keep', disk, id }), signal);
  };
  for (const waiting = [...new Set(ids)]; waiting.length > 0;) {
    const batch = waiting.splice(0, FILES_PER_TRANSACTION);
    const dropped = await dropUnpinned(context, batch, options);
    const disks = dropped.length > 0 ? await roster.states() : null;
    for (const { id, record } of dropped) {
      for (const disk of Object.keys(record.holders).map(holder => disks?.get(holder))) {
        // Just after the start, the own disk is not listed as present yet.
        if (!disk || !(disk.isPresent || disk.id === context.disk.id)) continue;
        telling.push(tell(disk, id).catch(tolerate(port.environment)));
      }
    }
  }
  const ending = new AbortController();
  await Promise.race([Promise.all(telling), sleep(port.environment, HOLDERS_MS, ending.signal)]);
  ending.abort();
}

async function dropUnpinned(
  context: Context,
  ids: readonly FileId[],
  options: CallOptions,
): Promise<Dropped[]> {
  const { port } = context;
  const drop = async (rows: FileRows, id: FileId): Promise<Dropped[]> => {
    const holds = OWN_USE in options ? [] : await rows.holds();
    for (const hold of holds) rows.deleteHold(hold);
    // The lineage that this one has left may need the files, and its pins arrive only with the merge.
    if (port.lineage.isContinuation) return [];

    const file = await rows.all();
    const nowMs = stampOf(port.time);
    const { record } = file;
    if (record === null || isPinned(file)) return [];
    if (record.droppedAt === null) {
      rows.putRecord(stamped({ ...record, releasedAt: nowMs, droppedAt: nowMs }, context));
    }
    return [{ id, record }];
  };
  const dropping = port.transaction(
    tx => Promise.all(ids.map(id => drop(new FileRows(tx, id), id))),
    waitOf(options),
  );
  return (await dropping).flat();
}
