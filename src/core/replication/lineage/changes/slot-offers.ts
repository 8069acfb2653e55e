import { encode } from '../../../kernel/codec.ts';
import { partitionOf } from '../../content/partition-key.ts';
import { toElement, toSortKey } from '../../content/sort-key.ts';
import { markIn, type Copy } from './bases.ts';
import type { KeyChange } from './key-change.ts';
import { headOfState, isServiceKey } from './key-kinds.ts';
import { boundsKeyOf, hasLeftRun } from './losers.ts';
import { shortDigest, tagOfLineage, VALUE_SUFFIX } from './names.ts';
import {
  OF_FORMER,
  parseRowRecord,
  rowEntries,
  toPut,
  type Put,
  type RowRecord,
} from './records.ts';
import type { SlotData } from './slot-data.ts';
import {
  copyStep,
  FINAL,
  newStep,
  readTrail,
  withOwnStep,
  type Step,
  type Trail,
} from './steps.ts';
import { withheldIn } from './withheld.ts';

const NOTHING: Copy = { floor: 0, entries: new Map() };

/** A merging lineage, and how the receiver is related to it. All lineages are given by their ids. */
export type Kinship = {
  readonly sender: string;
  /** The ordinary lineage that the sender continues, or is. */
  readonly root: string;
  readonly delivery: string;
  /** The tags of the sender and of its parents, without the root. */
  readonly continuations: readonly string[];
  /** The root, or a lineage that it has replaced: the latest of these that the receiver knows. */
  readonly common: string;
  /** The receiver has all that the sender has inherited from `common`. Otherwise it has marks of that lineage, or nothing. */
  readonly hasCommon: boolean;
  /** The receiver has replaced or taken in the root, or a lineage that the root has replaced. */
  readonly isKin: boolean;
  /** The receiver has continued `common` for good, and its marks show which keys it has had from there. */
  readonly isSuccessor: boolean;
  /** No row of the sender lacks its trail, as it can after a continuation for good, or with slots without a copy. */
  readonly hasAllTrails: boolean;
};

/** What the receiver has of the slot. `lacksCopy`: it continues the same root, but without this slot. */
export type SlotThere = { readonly marks: Copy | null; readonly lacksCopy: boolean };

export type Offers = { readonly records: Put[]; readonly changes: KeyChange[] };

/** All changes in a slot: as records for rows, and as steps for plain keys. */
export function offersOf(data: SlotData, kinship: Kinship, there: SlotThere): Offers {
  const { sender, root, delivery, isKin, isSuccessor, hasAllTrails } = kinship;
  const author = tagOfLineage(sender);
  const records = [...forwardedRecords(data, kinship), ...withheldIn(data, root)];
  const changes = new Map<string, KeyChange>();
  const add = (key: string, steps: readonly Step[], more: Partial<KeyChange> = {}): void => {
    const known = changes.get(key);
    changes.set(key, { ...known, ...more, key, steps: [...(known?.steps ?? []), ...steps] });
  };
  const addRow = (
    { collection, row }: { readonly collection: string; readonly row: string },
    source: string,
    part: Omit<RowRecord, 'row' | 'from' | 'hops' | 'isApplied'>,
  ): void => {
    const record = { row, from: sender, hops: [delivery], isApplied: false, ...part };
    const hasLeft = part.after === null && hasLeftRun(source, data.values.get(boundsKeyOf(source)));
    const entries = rowEntries(
      collection,
      source,
      hasLeft ? { ...record, hasLeftRun: true } : record,
    );
    records.push(...entries.map(toPut));
  };
  const ofRoot = sender === root ? data.current() : data.copies.marksOf(root);
  const ofCommon = kinship.common === root ? ofRoot : data.copies.marksOf(kinship.common);
  const inherited = data.inherited(ofRoot, ofCommon, there.marks);
  const trails = data.trails();
  for (const [key, { before, after, counter }] of inherited) {
    const kind = data.kindOf(key);
    const part = { author: tagOfLineage(root), stamp: counter, before, after };
    if (kind.type === 'row') {
      addRow(kind, key, { ...part, kind: 'inherited', isKin, hasAllTrails });
      continue;
    }
    const head = headOfState(key);
    // Services settle their own keys.
    const isCounted = isKin && !head && !isServiceKey(key);
    const step = copyStep({ ...part, name: String(counter), isKin: isCounted }, before, after);
    const { past, receipts } = trails.get(key) ?? readTrail(null, [key]);
    const heads = head && [inherited.get(head)?.before ?? null, markIn(ofRoot, head).state];
    add(key, [{ ...step, past, ...(isSuccessor && { receipts }) }], heads ? { heads } : {});
  }
  const hasRoot = kinship.hasCommon && kinship.common === root;
  const isFormer = (trail: Trail | null): boolean =>
    !hasRoot && trail?.past.results[0] !== undefined;
  for (const [key, trail] of trails) {
    if (!isFormer(trail)) continue;
    add(key, [], {
      former: inherited.has(key) ? { trail } : { trail, unchanged: data.valueIn(ofRoot, key) },
    });
  }
  // A row is in another slot than its trail, so this slot cannot tell which rows differ from their marks.
  for (const { key, value } of data.items) {
    const trail = data.kindOf(key).type === 'trail' ? readTrail(value, []) : null;
    const [collection = '', row = ''] = trail?.subject ?? [];
    const stamp = isFormer(trail) ? OF_FORMER : 0;
    const part = { kind: 'trail', author, stamp, before: null, after: value } as const;
    const hasSteps = sender !== root && trail?.steps[0] !== undefined;
    if (hasSteps || isFormer(trail)) addRow({ collection, row }, '', part);
  }
  if (sender === root) return { records, changes: [...changes.values()] };

  const written = data.written();
  for (const [key, trail] of trails) {
    // The trail may have only the digest of a large value.
    const value = data.values.get(key) ?? null;
    const steps = written.has(key) ? [] : withOwnStep(trail, author, null);
    if (steps[0]) add(key, [...steps, newStep('', FINAL, value, value)]);
  }
  for (const [key, { start, current }] of written) {
    const kind = data.kindOf(key);
    const trail = trails.get(key) ?? readTrail(null, [key]);
    if (kind.type !== 'row') add(key, withOwnStep(trail, author, { start, current, stamp: FINAL }));
    else addRow(kind, key, { kind: 'own', author, stamp: FINAL, before: start, after: current });
  }
  for (const [key, { after }] of there.lacksCopy ? data.inherited(ofRoot, ofRoot, NOTHING) : []) {
    if (data.kindOf(key).type !== 'plain') continue;
    const { receipts, steps } = trails.get(key) ?? readTrail(null, [key]);
    for (const { id } of steps) receipts.delete(id);
    add(key, [], { fill: { value: after, receipts } });
  }
  const all = [...changes.values()];
  return { records, changes: all.filter(({ steps, fill, former }) => steps[0] ?? fill ?? former) };
}

/** The changes of rows that no collection has applied here, and those that a continuation has inherited. */
export function forwardedRecords(
  data: SlotData,
  { sender, root, delivery }: Pick<Kinship, 'sender' | 'root' | 'delivery'>,
): Put[] {
  return data.items.flatMap(({ key, value }) => {
    const record = data.kindOf(key).type === 'inbox' ? parseRowRecord(value) : null;
    const partition = partitionOf(key) ?? '';
    const sortKey = toSortKey(key.slice(partition.length));
    // An ordinary lineage delivers its rows as they are, with all that they have inherited.
    if (!record || sortKey.endsWith(VALUE_SUFFIX) || (record.isApplied && sender === root)) {
      return [];
    }
    const renamed =
      partition + toElement(sortKey.replace(/\w+$/, id => shortDigest(id + delivery)));
    const large = data.values.get(key + toElement(VALUE_SUFFIX));
    return [
      ...(large ? [{ key: renamed + toElement(VALUE_SUFFIX), value: large }] : []),
      {
        key: renamed,
        value: encode({ ...record, hops: [...record.hops, delivery], isApplied: false }),
      },
    ];
  });
}
