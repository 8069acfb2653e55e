/** A rule about the fields of an index, which is stored with that index. */
export type Constraint = (NoOverlap | Reference) & {
  /** Set once `ready` has found that the existing rows keep it. */
  readonly isChecked?: true;
};

/** The last field of the index begins an interval, and the field `to` ends it. The other fields form groups. */
export type NoOverlap = {
  readonly type: 'noOverlap';
  readonly to: string;
  readonly openEnd?: true;
};

/** A `noOverlap` constraint together with the fields of its index. */
export type IntervalRule = {
  readonly equal: readonly string[];
  readonly from: string;
  readonly to: string;
  /** Whether a missing end means "for ever". */
  readonly openEnd: boolean;
};

/** The only field of the index holds the key of a row of `collection`. */
export type Reference = {
  readonly type: 'references';
  readonly collection: string;
  readonly onDelete?: 'cascade';
};

/** A `references` constraint together with the field of its index. `collection` has the parents. */
export type ReferenceRule = Reference & { readonly field: string };

/** A field of another collection that refers to the rows of this one. */
export type Referrer = { readonly collection: string; readonly field: string };

/** How a write of a transaction keeps the constraints. */
export interface WriteMode {
  /** They are checked at the end of the transaction. */
  readonly isDeferred?: boolean;
  /** The same for an undo or a redo, which also never cascades: it lists all rows that it may change. */
  readonly isReplay?: boolean;
}

type Constrained = {
  readonly fields: readonly string[];
  readonly constraints?: readonly Constraint[];
};

/** The index's own record of this constraint. */
export function findConstraint(
  index: Constrained | undefined,
  wanted: Constraint,
): Constraint | undefined {
  return index?.constraints?.find(
    each => each.type === wanted.type && targetOf(each) === targetOf(wanted),
  );
}

/** The number of constraints that a new or changed row has to keep. */
export function constraintCount(indexes: readonly Constrained[]): number {
  return indexes.reduce((sum, { constraints }) => sum + (constraints?.length ?? 0), 0);
}

/** The rules of all `references` constraints of these indexes. */
export function referencesOf(indexes: readonly Constrained[]): ReferenceRule[] {
  return indexes.flatMap(({ fields: [field = ''], constraints = [] }) =>
    constraints.flatMap(one => (one.type === 'references' ? { ...one, field } : [])),
  );
}

/**
 * The index's constraints with a declared one among them. An open end is never taken back. `onDelete` is taken from the
 * declaration only with `mayReplace`: otherwise two open versions of a page would take turns in rewriting it.
 */
export function withConstraint(
  index: Constrained | undefined,
  declared: Constraint,
  mayReplace = false,
): readonly Constraint[] {
  const all = index?.constraints ?? [];
  const stored = findConstraint(index, declared);
  if (!stored) return [...all, declared];
  const replace = (next: Constraint): Constraint[] => all.map(one => (one === stored ? next : one));
  if (declared.type === 'noOverlap') {
    return declared.openEnd && !('openEnd' in stored) ? replace(declared) : all;
  }
  return mayReplace ? replace({ ...declared, ...(stored.isChecked && { isChecked: true }) }) : all;
}

function targetOf(constraint: Constraint): string {
  return constraint.type === 'noOverlap' ? constraint.to : constraint.collection;
}
