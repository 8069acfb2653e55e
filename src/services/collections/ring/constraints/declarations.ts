import { isRecord } from '../../../../kit/checks.ts';
import { checks, invalid } from '../../model/errors.ts';
import { contexts } from '../contexts.ts';
import { isFolded } from '../../model/folded.ts';
import type { IndexDeclaration } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import type { PartitionStore } from '../../support/store.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import {
  findConstraint,
  type NoOverlap,
  type Reference,
} from '../../model/constraints/constraint.ts';

/** A constraint as a page declares it. `name` is its key in the options. */
export type Declared = { readonly name: string; readonly index: IndexDeclaration } & (
  | { readonly constraint: NoOverlap; readonly parent: null }
  | { readonly constraint: Reference; readonly parent: OperationContext }
);

/** Reads the options `noOverlap` and `references`. Throws `invalid-argument`. */
export function readConstraints(
  store: PartitionStore,
  {
    noOverlap = {},
    references = {},
  }: { readonly noOverlap?: unknown; readonly references?: unknown },
): Declared[] {
  if (!isRecord(noOverlap)) {
    const expected = "an object such as { slot: { equal: ['room'], from: 'start', to: 'end' } }";
    throw checks.refusal('noOverlap', expected, noOverlap);
  }
  if (!isRecord(references)) {
    throw checks.refusal('references', 'an object such as { room: rooms }', references);
  }
  return [
    ...Object.entries(noOverlap).map(([name, rule]) => readNoOverlap(name, rule)),
    ...Object.entries(references).map(([field, parent]) => readReference(store, field, parent)),
  ];
}

/** The indexes with the constraints added. A constraint shares a declared index that has the same fields. */
export function withConstraints(
  indexes: readonly IndexDeclaration[],
  declared: readonly Declared[],
): IndexDeclaration[] {
  const all = [...indexes];
  for (const { index, constraint } of declared) {
    const at = all.findIndex(each => !each.isUnique && isSameValue(each.fields, index.fields));
    if (findConstraint(all[at], constraint)) continue;
    const constraints = [...(all[at]?.constraints ?? []), constraint];
    all[at < 0 ? all.length : at] = { ...index, constraints };
  }
  return all;
}

function readNoOverlap(name: string, rule: unknown): Declared {
  const {
    equal = [],
    from,
    to,
    ...others
  } = isRecord(rule) ? rule : ({} as Record<string, unknown>);
  if (Array.isArray(equal) && isPlainField(from) && isPlainField(to)) {
    const fields: unknown[] = [...equal, from];
    const isValid =
      new Set([...fields, to]).size > fields.length && Object.keys(others).length === 0;
    if (isValid && fields.every(field => typeof field === 'string')) {
      const index = { fields, isUnique: false };
      return { name, index, constraint: { type: 'noOverlap', to }, parent: null };
    }
  }
  throw invalid(
    `noOverlap.${name} must name distinct fields, as in { equal: ['room'], from: 'start', to: 'end' }`,
  );
}

function readReference(store: PartitionStore, field: string, collection: unknown): Declared {
  const parent = contexts.get(collection as object);
  if (!parent || parent.layout.store !== store) {
    throw checks.refusal(`references.${field}`, 'a collection of the same ring', collection);
  }
  if (isFolded(field)) throw invalid(`references needs plain fields, got ${field}`);
  const index = { fields: [field], isUnique: false };
  return {
    name: field,
    index,
    constraint: { type: 'references', collection: parent.name },
    parent,
  };
}

function isPlainField(field: unknown): field is string {
  return typeof field === 'string' && !isFolded(field);
}
