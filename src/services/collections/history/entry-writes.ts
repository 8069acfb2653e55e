import type { Value } from '../../../index.ts';
import {
  blindPut,
  LARGE_ITEMS_MAX,
  LARGE_VALUE_BYTES_MAX,
  type CommitItem,
  type ReadyRun,
} from '../../../kit/commit-hook.ts';
import { codeOf } from '../../../kit/errors.ts';
import { sizeOf } from '../model/values/value-size.ts';
import type { Signature } from '../support/row-changes.ts';
import type { StoredChange } from './changes.ts';
import type { HistoryClock } from './clock.ts';
import {
  DOUBT,
  isWorthShortening,
  keyCountOf,
  putEntry,
  shardOf,
  shortened,
  type StoredEntry,
} from './entries.ts';
import type { Step } from './step.ts';

/** A larger entry would take most of a shard. */
const ENTRY_KEYS_MAX = 4_000;

/** A step divides the changes of one commit into parts of this size, so that each fits into a value. */
const PART = { countMax: 1_200, bytesMax: 2 ** 19 };

/** A full disk takes a deletion only if its transaction writes no more. */
const FULL_DISK_BYTES_MAX = 16 * 1024;

/** An entry before it has an id. */
export interface Draft extends Pick<StoredEntry, 'action' | 'reverts' | 'isUnfinished'> {
  readonly by: Signature;
  readonly changes: readonly StoredChange[];
}

/** `thrifty`: an entry keeps its values only if they take next to no room. */
export type Detail = 'whole' | 'thrifty' | 'short';

/** What the entries add to a commit. */
export interface Writes {
  readonly ids: string[];
  readonly items: CommitItem[];
  /** Whether one of the entries lacks its values. */
  isShort: boolean;
}

interface Terms {
  readonly run: ReadyRun;
  readonly clock: HistoryClock;
  readonly step: Step | undefined;
  readonly detail: Detail;
  /** Whether this browser's disk is full. */
  isDiskFull(): boolean;
}

/** Each entry gets as much detail as the transaction has room for. One that does not even fit short is left out. */
export function writesOf(drafts: readonly Draft[], terms: Terms): Writes {
  const { run, step, detail } = terms;
  const writes: Writes = { ids: [], items: [], isShort: false };

  const add = (own: Writes | null): boolean => {
    if (!own) return false;
    const items = [...writes.items, ...own.items];
    const bytes = run.byteCount + bytesOfItems(items);
    if (run.keyCount + items.length > LARGE_ITEMS_MAX) return false;
    if (bytes > LARGE_VALUE_BYTES_MAX) return false;
    if (bytes > FULL_DISK_BYTES_MAX && terms.isDiskFull()) return false;
    writes.ids.push(...own.ids);
    writes.items.push(...own.items);
    return true;
  };

  for (const { by, changes, ...names } of drafts) {
    const [author, savedMs] = by;
    const entry: StoredEntry = { by: author, agoMs: 0, ...names, changes };
    const isShort =
      step?.isShort || detail === 'short' || (detail === 'thrifty' && isWorthShortening(entry));
    if (!isShort && add(writesOfEdit(step ? divided(entry) : [entry], savedMs, terms))) continue;

    // One row is enough if an earlier part of the step has named some, or if more do not fit.
    const namesRows = !step?.hasPart && add(writesOfEdit([shortened(entry)], savedMs, terms));
    if (!namesRows) add(writesOfEdit([shortened(entry, 1)], savedMs, terms));
    writes.isShort = true;
  }
  return writes;
}

export function bytesOfItems(items: readonly CommitItem[]): number {
  return items.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

function divided(entry: StoredEntry): StoredEntry[] {
  const parts: StoredChange[][] = [];
  let bytes = 0;
  for (const change of entry.changes) {
    const size = sizeOf(change);
    const last = parts.at(-1);
    if (last && last.length < PART.countMax && bytes + size <= PART.bytesMax) {
      last.push(change);
      bytes += size;
    } else {
      parts.push([change]);
      bytes = size;
    }
  }
  return parts.map(changes => ({ ...entry, changes }));
}

/** Gives the parts of one edit their ids and times. Null if one is too large or too deeply nested. */
function writesOfEdit(
  parts: readonly StoredEntry[],
  savedMs: number,
  { clock, step }: Terms,
): Writes | null {
  if (parts.some(part => keyCountOf(part) > ENTRY_KEYS_MAX)) return null;

  const ids: string[] = [];
  const items = new Map<string, CommitItem>();
  const partition = (name: string) => ({
    put(sortKey: string, value: Value): void {
      const item = blindPut(name, sortKey, value);
      items.set(item.key, item);
    },
  });

  const own = clock.nextId();
  const atMs = Math.min(Math.max(savedMs, 0), clock.now());
  for (const part of parts) {
    const { id, timeMs, isSure } = step?.nextPart() ?? own;
    const entry = { ...part, agoMs: Math.round(timeMs - atMs), ...(step && { commit: own.id }) };
    try {
      putEntry({ partition }, [id, entry]);
    } catch (error) {
      if (codeOf(error) === 'invalid-argument') return null;
      throw error;
    }
    if (!isSure) partition(shardOf(id)).put(DOUBT + id, -Math.abs(clock.shared.now()));
    ids.push(id);
  }
  return { ids, items: [...items.values()], isShort: false };
}
