/** A rule about the fields of an index, which is stored with that index. */
export type Constraint = (NoOverlap | Reference) & {
  /** Set once `ready` has found that the existing rows keep it. */
  readonly isChecked?: true;
};

/** The last field of the index begins an interval, and the field `to` ends it. The other fields form groups. */
export type NoOverlap = { readonly type: 'noOverlap'; readonly to: string };

/** The only field of the index holds the key of a row of `collection`. */
export type Reference = { readonly type: 'references'; readonly collection: string };

/** A field of another collection that refers to the rows of this one. */
export type Referrer = { readonly collection: string; readonly field: string };

type Constrained = { readonly constraints?: readonly Constraint[] };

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

function targetOf(constraint: Constraint): string {
  return constraint.type === 'noOverlap' ? constraint.to : constraint.collection;
}
