import * as v from 'valibot';
import { sizeOf } from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';
import { attributeSchema, mergePartials, partialSchema } from './partial.ts';

export const GROUPS_MAX = 256;
/** For all queries together. A message holds 64 KiB. */
export const BYTES_MAX = 48 * 1024;
const CUT_LENGTH_MAX = 64;

const groupSchema = v.tuple([v.array(attributeSchema), v.array(partialSchema)]);
export type Group = v.InferOutput<typeof groupSchema>;

/**
 * The groups of one query over some of the tabs, in the order of their names. If groups were dropped, `cut` is at or
 * before the first of their names. Every merge drops the groups from there on, so no group that remains lacks a tab.
 */
export const groupsSchema = v.object({ groups: v.array(groupSchema), cut: v.nullable(v.string()) });
export type Groups = v.InferOutput<typeof groupsSchema>;

export const NO_GROUPS: Groups = { groups: [], cut: null };

const nameOf = ([keys]: Group): string => JSON.stringify(keys);

export function mergeGroups(a: Groups, b: Groups): Groups {
  const cut = [a.cut, b.cut].filter(each => each !== null).sort()[0] ?? null;
  const byName = new Map<string, Group>();
  for (const group of [...a.groups, ...b.groups]) {
    const name = nameOf(group);
    if (cut !== null && name >= cut) continue;
    const known = byName.get(name)?.[1];
    const partials = known?.map((partial, at) => mergePartials(partial, group[1][at]));
    byName.set(name, [group[0], partials ?? group[1]]);
  }
  const groups = [...byName].sort(([x], [y]) => (x < y ? -1 : 1)).map(([, group]) => group);
  return keepFirst({ groups, cut }, GROUPS_MAX);
}

/** Drops groups until the answers to all queries fit into one message. */
export function fitGroups(all: readonly Groups[]): Groups[] {
  const counts = countsThatFit(
    all.map(({ groups }) => groups),
    BYTES_MAX,
  );
  return all.map((groups, at) => keepFirst(groups, counts[at] ?? 0));
}

/** How many items of each list fit into the bytes. The largest list loses items first. */
export function countsThatFit(lists: readonly (readonly Value[])[], bytesMax: number): number[] {
  const sized = lists.map(list => {
    const sizes = list.map(sizeOf);
    return { sizes, bytes: sizes.reduce((sum, size) => sum + size, 0) };
  });
  let excess = sized.reduce((sum, { bytes }) => sum + bytes, 0) - Math.max(0, bytesMax);
  while (excess > 0) {
    const largest = sized.reduce((most, each) => (each.bytes > most.bytes ? each : most));
    const size = largest.sizes.pop() ?? 0;
    largest.bytes -= size;
    excess -= size;
  }
  return sized.map(({ sizes }) => sizes.length);
}

function keepFirst(all: Groups, count: number): Groups {
  const dropped = all.groups[count];
  if (!dropped) return all;
  // A message cannot hold half of a surrogate pair.
  const cut = nameOf(dropped)
    .slice(0, CUT_LENGTH_MAX)
    .replace(/[\ud800-\udbff]$/, '');
  return { groups: all.groups.filter(group => nameOf(group) < cut), cut };
}
