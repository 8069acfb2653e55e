import type { Value } from '../../../../index.ts';

/** A row as it is stored. */
export type StoredRow = { readonly [field: string]: Value };
