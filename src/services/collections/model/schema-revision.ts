import { isSameValue } from '../../../kit/same-value.ts';
import { withConstraint } from './constraints/constraint.ts';
import { spanIndexesFor } from './constraints/span-index.ts';
import { isFolded } from './folded.ts';
import type {
  DroppedIndex,
  IndexDeclaration,
  IndexRecord,
  LatestVersion,
  SchemaRecord,
  StoredCheck,
} from './schema-record.ts';
import { withLatest } from './schema/versions.ts';

/** Backlogs that are kept, for the versions of a page that may be open at once; the oldest is dropped. */
const BACKLOGS_MAX = 3;
/** Dropped indexes that are remembered, so that open tabs do not add them again. */
const DROPPED_MAX = 32;

/** An entry of a page's option `checks`. */
export interface CheckWish {
  /** The `version` of the collection in that page. */
  readonly version: number;
  /** Null if the page removes the check. */
  readonly run: object | null;
}

/** What a page wants of the stored schema. */
export interface SchemaWishes {
  readonly key: string;
  indexes(schema: SchemaRecord): readonly IndexDeclaration[];
  readonly files: readonly string[];
  readonly latest: LatestVersion | undefined;
  /** By name. */
  readonly checks: ReadonlyMap<string, CheckWish>;
  /** Whether its references replace the `onDelete` of the stored ones, and whether it removes checks. */
  readonly mayReplace: boolean;
}

/**
 * The schema with the page's indexes, constraints and version, in one step: no tab sees a constraint without its
 * indexes. Returns the same object if nothing is missing. New indexes are complete only in a new collection.
 */
export function revised(
  before: SchemaRecord,
  wishes: SchemaWishes,
  newId: () => string,
): SchemaRecord {
  const wanted = wishes.indexes(before);
  const added = (schema: SchemaRecord, all: readonly IndexDeclaration[]): IndexRecord[] =>
    all
      .filter(index => !findIndex(schema, index))
      .map(index => ({ ...index, id: newId(), isReady: before.number === 0 }));
  const declared = added(before, wanted);
  // A release that cannot fold may build the index: the backlog then lists all rows for a tab that can.
  const isFolding = declared.some(({ fields }) => fields.some(isFolded));
  const kept = before.indexes.map(index => {
    if (index.wants) return isFolding ? { ...index, isReady: false } : index;
    const own = wanted.flatMap(one => (isSameIndex(one, index) ? (one.constraints ?? []) : []));
    let next = index;
    for (const one of own) {
      next = { ...index, constraints: withConstraint(next, one, wishes.mayReplace) };
    }
    return next;
  });
  const latest = withLatest(before.latest, wishes.latest);
  const files = [...new Set([...(before.files ?? []), ...wishes.files])];
  const plain = {
    ...withChecks(before, wishes),
    indexes: [...kept, ...declared],
    ...(latest && { latest }),
    ...(files.length > 0 && { files }),
  };
  const indexes = [...plain.indexes, ...added(plain, spanIndexesFor(plain))];
  const oldest = indexes.filter(({ wants }) => wants).slice(0, -BACKLOGS_MAX);
  const after = without(
    { ...plain, indexes },
    oldest.map(({ id }) => ({ id, isCleared: false })),
  );
  if (before.number > 0 && isSameValue(after, before)) return before;
  return { ...after, number: before.number + 1, key: wishes.key };
}

/** A page removes a check only when it is loaded. Otherwise it would take turns for ever with a page that still has it. */
function withChecks(schema: SchemaRecord, { checks, mayReplace }: SchemaWishes): SchemaRecord {
  const { checks: stored = [], ...others } = schema;
  const added = [...checks]
    .filter(([, { run }]) => run !== null)
    .map(([name, { version }]) => ({ name, version }))
    .filter(
      own => !stored.some(({ name, version }) => name === own.name && version >= own.version),
    );

  const kept = stored
    .filter(check => !added.some(({ name }) => name === check.name))
    .filter(check => !mayReplace || !isRemovedBy(checks.get(check.name), check));

  const all = [...kept, ...added];
  return {
    ...others,
    ...(all.length > 0 && { checks: all }),
    ...(added.length > 0 && schema.number > 0 && { hasNewChecks: true }),
  };
}

/** A null counts only in a page that is later than all pages with the check. A cache may serve it after the check has returned. */
export function isRemovedBy(wish: CheckWish | undefined, stored: StoredCheck): boolean {
  return wish?.run === null && wish.version > stored.version;
}

/** The schema without these indexes, and without the span indexes that no constraint needs any more. */
export function without(schema: SchemaRecord, named: readonly DroppedIndex[]): SchemaRecord {
  const rest = schema.indexes.filter(index => !named.some(({ id }) => id === index.id));
  const needed = spanIndexesFor({ ...schema, indexes: rest });
  const unused = rest.filter(index => index.span && !needed.some(one => isSameIndex(one, index)));
  const gone = [...named, ...unused.map(({ id }) => ({ id, isCleared: false }))];
  if (gone.length === 0) return schema;
  const all = [...(schema.dropped ?? []), ...gone];
  const dropped = all.filter(({ isCleared }, at) => !isCleared || at >= all.length - DROPPED_MAX);
  return { ...schema, indexes: rest.filter(index => !unused.includes(index)), dropped };
}

export function findIndex(schema: SchemaRecord, index: IndexDeclaration): IndexRecord | undefined {
  return schema.indexes.find(stored => isSameIndex(stored, index));
}

/** An index is what it has, not how the code calls it. */
function isSameIndex(a: IndexDeclaration, b: IndexDeclaration): boolean {
  const hasSameFields = a.fields.join('\n') === b.fields.join('\n');
  return a.isUnique === b.isUnique && hasSameFields && isSameValue(a.wants, b.wants);
}
