import { Recent } from '../../../kit/recent.ts';
import type { FileId } from '../types.ts';
import { withoutSoleHold, type FileRecord } from './record.ts';
import type { FileRows } from './rows.ts';

/*
 * The service cannot see where an application stores an id. So a plain `add` sets a hold: a lasting pin with a random
 * name. It ends with `free`, or when a pin takes it over. Equal contents share one id, so a pin takes over only the
 * hold that is known to be of its own `add`:
 *
 * 1. the hold of this tab's latest `add` of the file, or else
 * 2. the hold that the record names, if this browser has set it. No other `add` has been made since the file last had
 *    no pin. Another browser may only have read the id from a row that still needs the hold.
 *
 * In doubt a hold stays: it costs room, but ending the wrong one loses a file.
 */

/** Further adds of one file share a hold that only `free` ends, so that its rows are bounded. */
const HOLD_COUNT_MAX = 8;
const SHARED_HOLD = 'more';

const REMEMBERED_COUNT_MAX = 10_000;

/** By ring, the hold of this tab's latest `add` of each file. */
const latestHolds = new WeakMap<object, Recent<FileId, string>>();

/** By ring, the disk of its files, once they have been opened. */
export const ownDisks = new WeakMap<object, string>();

/** How an `add` keeps its file. With neither field, it only repeats an earlier `add`. */
export interface Use {
  /** The name of its temporary pin. */
  readonly pin?: string | undefined;
  /** The name of its hold. */
  readonly hold?: string | undefined;
}

/** Remembers an `add` of this tab. */
export function noteAdd(ring: object, id: FileId, { pin, hold }: Use): void {
  const holds = latestHolds.get(ring) ?? new Recent<FileId, string>(REMEMBERED_COUNT_MAX);
  latestHolds.set(ring, holds);

  if (hold !== undefined) holds.set(id, hold);
  else if (pin !== undefined) holds.delete(id);
}

/** Writes the hold of an `add` on `disk`, and returns the record to store. `hadPin` is the state before that `add`. */
export async function enterHold(
  rows: FileRows,
  record: FileRecord,
  { pin, hold }: Use,
  { disk, hadPin }: { readonly disk: string; readonly hadPin: boolean },
): Promise<FileRecord> {
  if (hold === undefined) return pin === undefined ? record : withoutSoleHold(record);

  if (!hadPin || record.soleHold?.name === hold) {
    rows.putHold(hold);
    return { ...record, soleHold: { name: hold, disk } };
  }

  const holds = await rows.holds();
  const hasRoom = holds.length < HOLD_COUNT_MAX || holds.includes(hold);
  rows.putHold(hasRoom ? hold : SHARED_HOLD);
  return withoutSoleHold(record);
}

/** The hold that a new pin of this tab takes over, if there is one. */
export function holdToTake(ring: object, id: FileId, record: FileRecord): string | undefined {
  const latest = latestHolds.get(ring)?.get(id);
  if (latest !== undefined) return latest;

  const { soleHold } = record;
  return soleHold?.disk === ownDisks.get(ring) ? soleHold?.name : undefined;
}

/** Ends a hold, and returns the record to store. Ending it twice does no harm. */
export function endHold(rows: FileRows, record: FileRecord, hold: string): FileRecord {
  rows.deleteHold(hold);
  return record.soleHold?.name === hold ? withoutSoleHold(record) : record;
}
