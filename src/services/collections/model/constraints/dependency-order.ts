/**
 * Orders items so that each follows those that it needs, and otherwise keeps their order. Items that need each other
 * form one group. Tarjan's algorithm, without recursion: a chain may have a million rows.
 */
export function inDependencyOrder<T>(
  items: readonly T[],
  needsOf: (item: T) => readonly T[],
): T[][] {
  type Visit = { readonly item: T; readonly at: number; readonly needs: T[]; low: number };
  const groups: T[][] = [];
  /** The place of an item in `open`; Infinity once it is in a group. */
  const places = new Map<T, number>();
  const open: T[] = [];
  const path: Visit[] = [];
  const enter = (item: T): void => {
    const at = open.push(item) - 1;
    places.set(item, at);
    path.push({ item, at, needs: needsOf(item).toReversed(), low: at });
  };
  for (const root of items) {
    if (!places.has(root)) enter(root);
    for (let visit; (visit = path.at(-1));) {
      const next = visit.needs.pop();
      if (next !== undefined) {
        const place = places.get(next);
        if (place === undefined) enter(next);
        else visit.low = Math.min(visit.low, place);
        continue;
      }
      path.pop();
      const caller = path.at(-1);
      if (caller) caller.low = Math.min(caller.low, visit.low);
      if (visit.low < visit.at) continue;
      const group = open.splice(visit.at);
      for (const item of group) places.set(item, Infinity);
      groups.push(group);
    }
  }
  return groups;
}
