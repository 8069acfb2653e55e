import { TabringError, type CallOptions } from '../../../index.ts';
import { ObjectsError } from '../errors.ts';
import { keyOf, lineageOf } from '../refs.ts';
import { KEYS, parseRow, PLACES, type Head, type Location, type StateRow } from '../rows.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import { readHeads, reunite, type Rows } from './reunion.ts';

/** An object at one moment. `state` is null unless it is live. */
export interface Snapshot {
  readonly head: Head | null;
  readonly state: StateRow | null;
}

/** The rows of an object, read outside a transaction. */
export function rowsOf({ ring }: Tab, ref: Ref, options: CallOptions): Rows {
  const partition = ring.partition(PLACES.object(ref));
  return {
    get: sortKey => partition.get(sortKey, options),
    range: range => partition.range({ ...range, ...options }),
  };
}

/** The head that runs in this tab's lineage. A continuation shows that of its former lineage. */
export function currentHead({ ring }: Tab, heads: readonly Head[]): Head | null {
  const { id, isContinuation } = ring.lineage;
  if (isContinuation) return heads.find(head => head.status === 'live') ?? heads[0] ?? null;
  return heads.find(head => head.lineage === id) ?? null;
}

/** Reads the current head; null if the name has none. One read if the birth is known. */
export async function findHead(tab: Tab, ref: Ref, rows: Rows): Promise<Head | null> {
  const birth = tab.copies.head(ref)?.head.birth;
  const known = birth === undefined ? null : parseRow('head', await rows.get(KEYS.head(birth)));
  const head = (known && currentHead(tab, [known])) ?? (await search(tab, ref, rows));
  if (head) tab.copies.setHead(ref, { head, version: undefined });
  else tab.copies.forget(ref);
  return head;
}

async function search(tab: Tab, ref: Ref, rows: Rows): Promise<Head | null> {
  const listed = await readHeads(rows);
  const heads = listed.filter(head => head !== null);
  const current = currentHead(tab, heads);
  const isAlone = listed.length === (current ? 1 : 0);
  if (isAlone || (current && tab.ring.lineage.isContinuation)) return current;
  if (heads.some(head => head !== current)) await reunite(tab, ref);
  // A transaction now sees its first reads again. If the reunion has changed them, it runs again.
  const reunited = (await readHeads(rows)).filter(head => head !== null);
  const after = currentHead(tab, reunited);
  if (after) return after;
  throw unsettled(ref);
}

/** Reads the state of a head. Outside a transaction it may be a later one. */
export async function findState(
  tab: Tab,
  ref: Ref,
  head: Head | null,
  rows: Rows,
): Promise<StateRow | null> {
  if (head?.status !== 'live') return null;
  const known = tab.copies.state(head);
  if (known) return known;
  const row = parseRow('state', await rows.get(KEYS.state(head.birth)));
  if (!row || row.revision < head.stateAt) throw unsettled(ref);
  tab.copies.setState(head.birth, row);
  return row;
}

/** A linearizable read of an object, without a transaction. */
export async function readObject(tab: Tab, ref: Ref, options: CallOptions): Promise<Snapshot> {
  const rows = rowsOf(tab, ref, options);
  const head = await findHead(tab, ref, rows);
  return { head, state: await findState(tab, ref, head, rows) };
}

/** Whether the ref reaches the object at this location. A ref without a birth always does. */
export function reaches({ birth }: Ref, location: Location | null): boolean {
  if (birth === undefined) return true;
  if (!location || location.status === 'deleted') return false;
  return location.birth === birth || location.absorbed.includes(birth);
}

/** Throws `deleted` unless the ref reaches the object, or a transient error during a merge. */
export async function checkReaches(tab: Tab, ref: Ref, location: Location | null): Promise<void> {
  if (reaches(ref, location)) return;
  const lineage = lineageOf(ref.birth ?? '');
  const isKnown = location?.birth === ref.birth || lineage === tab.ring.lineage.id;
  if (isKnown || tab.ring.lineage.isContinuation) throw deleted(ref);
  if (!(await tab.ring.lineage.hasMerged(lineage))) {
    const text = `${keyOf(ref)} was created in another network, which has not merged with this one`;
    throw new ObjectsError('unreachable', text);
  }
  await reunite(tab, ref);
  const after = await findHead(tab, ref, rowsOf(tab, ref, { signal: tab.signal }));
  throw reaches(ref, after) ? unsettled(ref) : deleted(ref);
}

export function deleted(ref: Ref): ObjectsError {
  return new ObjectsError('deleted', `${keyOf(ref)} was deleted`);
}

/** An error of the ring, so that no method is blamed for it and the work is tried again. */
function unsettled(ref: Ref): TabringError {
  return new TabringError(
    'conflict',
    `${keyOf(ref)} is being deleted, or merged from another network`,
  );
}
