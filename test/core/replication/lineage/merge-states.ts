import { decode, encode } from '../../../../src/core/kernel/codec.ts';
import type { Value } from '../../../../src/core/kernel/value.ts';
import { toldKey } from '../../../../src/core/replication/content/sort-key.ts';
import type { Put } from '../../../../src/core/replication/lineage/changes/records.ts';

/** A key's value in a story; undefined if the key is absent. */
export type Shown = Value | undefined;

export function bytesOf(value: Shown): Uint8Array | null {
  return value === undefined ? null : encode(value);
}

export function shown(bytes: Uint8Array | null | undefined): Shown {
  return bytes ? decode(bytes)?.value : undefined;
}

/** The losing value of each conflict that these writes list. */
export function losersIn(puts: readonly Put[]): Shown[] {
  const values = new Map(puts.map(({ key, value }) => [toldKey(key), value]));
  const listed = [...values.keys()].filter(key => key.includes('/list/'));
  return listed.map(key => shown(values.get(key.replace('/list/', '/other/'))));
}
