import { bytesToHex } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { count, parserOf, quantity } from '../../../core/kernel/schema.ts';
import { mark, type Mark } from '../frames.ts';
import type { LogContent } from '../log/log-content.ts';
import { previousTagOf } from '../log/record-cipher.ts';

const storedCopy = v.object({
  /** The generation, and the tag of the last record when this browser began the copy. */
  id: v.string(),
  /** Names its last record. */
  mark,
  lastTag: v.string(),
  first: count,
  /** When it was last extended, in milliseconds since the epoch. */
  atMs: quantity,
  bytes: count,
  /** Changes with the peer's place and cells. */
  layoutStamp: count,
});

/** One verified state of a log, with all its records and blobs. */
export type StoredCopy = v.InferOutput<typeof storedCopy>;

export const parseCopies = parserOf(v.array(storedCopy));

export type KeyRange = readonly [from: string, to: string];

/** The keys of a shelf. */
export const KEYS = {
  /** The list of copies, the newest first. */
  copies: 'copies',
  record: (id: string, number: number): string =>
    `record ${id} ${String(number).padStart(16, '0')}`,
  records: (id: string, from = 0, to = Number.MAX_SAFE_INTEGER): KeyRange => [
    KEYS.record(id, from),
    KEYS.record(id, to),
  ],
  /** The names of a copy's blobs. */
  names: (id: string): string => `names ${id}`,
  /** The entries with the place and the cells of a copy's peer. */
  layout: (id: string): string => `layout ${id}`,
  /** Copies share their blobs. */
  blob: (name: string): string => `blob ${name}`,
  blobs: ['blob ', 'blob ~'] as KeyRange,
};

/** The steps of one log since its last write to the shelf. */
export type Steps = {
  readonly content: LogContent;
  readonly generation: number;
  readonly peer: Mark['peer'];
  first: number;
  last: number;
  lastTag: string;
  /** They end with `last`. */
  readonly records: Uint8Array[];
  readonly blobs: Map<string, Uint8Array>;
  /** The log ends within a write, which the server has not made durable yet. */
  isUnfinished: boolean;
};

/** The copy that the steps extend; `'behind'` if another tab has stored a later state already. */
export function baseOf(
  steps: Steps,
  copies: readonly StoredCopy[],
  seen: Mark | null,
): StoredCopy | 'behind' | null {
  const { content, generation, peer, last } = steps;
  const runs = content.runs();
  const kin = copies.filter(({ mark }) => mark.generation === generation && mark.peer === peer);
  // After a rollback, later runs may have written the same numbers again.
  const isInLog = ({ number, run }: Mark): boolean =>
    (runs.findLast(({ first }) => first <= number)?.id ?? run) === run;
  const isAhead = ({ mark }: StoredCopy): boolean =>
    seen?.peer === mark.peer &&
    (mark.peer === peer ? Math.min(mark.number, seen.number) > last : mark.generation > generation);
  const base = kin.find(({ mark }) => mark.number <= last && isInLog(mark));
  return base ?? (copies.some(isAhead) ? 'behind' : null);
}

/** Whether the steps' records, with those of the base, are all records of the log. */
export function hasAllRecords({ first, last, records }: Steps, base: StoredCopy | null): boolean {
  const from = last + 1 - records.length;
  if (from <= first) return true;
  if (!base || base.first > first || base.mark.number + 1 < from) return false;
  const next = records[base.mark.number + 1 - from];
  return !next || bytesToHex(previousTagOf(next)) === base.lastTag;
}
