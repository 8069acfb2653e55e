import * as v from 'valibot';
import { count, key, quantity, valueBytes } from '../../kernel/schema.ts';
import { lineage } from '../views/view.ts';
import { elementRange } from './partition-key.ts';
import { version } from './version.ts';

/** Maximum number of rows in one answer. */
export const HOLDER_ROWS_MAX = 1_024;

const timeoutMs = v.pipe(count, v.maxValue(2 ** 31 - 1));

/** In an answer for a transaction: the age of the standby copy, if that was read. */
const ageMs = v.exactOptional(quantity);

/** Asks the holder of the sender's browser to read a key as it does for its own tab. */
const holderRead = v.object({
  type: v.literal('holder.read'),
  key,
  timeoutMs,
  /** For a transaction, which confirms the version. Otherwise the read is a local one. */
  willConfirm: v.boolean(),
  /** With `willConfirm`: the sender's lineage, as counters of another one would confirm nothing. */
  lineage: v.exactOptional(lineage),
});

const holderReadOk = v.object({
  type: v.literal('holder.readOk'),
  /** Null if the holder cannot read the key in this way. */
  found: v.nullable(
    v.object({
      value: v.nullable(valueBytes),
      version: v.nullable(version),
      base: count,
      unknown: v.exactOptional(valueBytes),
      ageMs,
    }),
  ),
});

/** Asks the holder for a local read of a range. */
const holderReadRange = v.object({
  type: v.literal('holder.readRange'),
  partition: key,
  range: elementRange,
  isReverse: v.boolean(),
  countMax: v.pipe(count, v.minValue(1), v.maxValue(HOLDER_ROWS_MAX)),
  timeoutMs,
  /** For a transaction, which compares the rows. */
  willConfirm: v.exactOptional(v.literal(true)),
});

const holderReadRangeOk = v.object({
  type: v.literal('holder.readRangeOk'),
  found: v.nullable(
    v.object({
      /** As many as fit. */
      rows: v.pipe(
        v.array(v.object({ key, version, value: valueBytes })),
        v.maxLength(HOLDER_ROWS_MAX),
      ),
      /** There may be more after the last of these. */
      hasMore: v.boolean(),
      collected: count,
      ageMs,
    }),
  ),
});

export const holderRequests = [holderRead, holderReadRange] as const;
export const holderAnswers = [holderReadOk, holderReadRangeOk] as const;

export type HolderRead = v.InferOutput<typeof holderRead>;
export type HolderReadRange = v.InferOutput<typeof holderReadRange>;
