import { isRecord } from '../../../kit/checks.ts';
import { findConstraint } from '../model/constraints/constraint.ts';
import { checks, invalid } from '../model/errors.ts';
import { isFolded } from '../model/folded.ts';
import type { DeclaredOn } from '../model/schema-record.ts';
import { isSameValue } from '../model/values/same-value.ts';
import type { IndexDeclaration } from '../ring/layout.ts';
import { contexts, type RowContext } from './backend.ts';
import type { PartitionStore } from './store.ts';

type Declared = DeclaredOn<RowContext>;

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
  if (!parent || parent.store !== store) {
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
