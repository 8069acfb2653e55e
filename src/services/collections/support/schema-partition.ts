import type { Value } from '../../../index.ts';
import type { SchemaRecord } from '../model/schema-record.ts';

/* The names of a collection's records. A new device needs them before it has the code of `Layout`. */

export const SCHEMA = 'schema';

/** The partition with the schema. Its maps have names below it. */
export function schemaPartitionOf(collection: string): string {
  return `collection/${collection}`;
}

export function asSchema(value: Value | undefined): SchemaRecord {
  return { number: 0, indexes: [], rows: 'rows', ...(value as SchemaRecord | undefined) };
}
