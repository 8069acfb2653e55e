import type { Value } from '../../core/kernel/value.ts';

/** One page of the rows of a partition. */
export type RangePage<T = Value> = {
  /** The rows, in the requested order. */
  readonly entries: readonly (readonly [sortKey: string, value: T])[];
  /** The `after` option for the next page; null after the last one. */
  readonly next: string | null;
};
