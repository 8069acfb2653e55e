import {
  findConstraint,
  type Constraint,
  type Referrer,
} from '../../model/constraints/constraint.ts';
import { CollectionError } from '../../model/errors.ts';
import type { StoredRow } from '../../model/index-entry.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import { BACKGROUND } from '../../support/store.ts';
import { findIndex, type SchemaRecord } from '../layout.ts';
import type { Declared, OperationContext } from '../operation-context.ts';
import { findViolations, type Violation } from './violations.ts';

/** Records a page's constraints in the stored schemas, so that all tabs keep them. Their indexes are declared already. */
export async function declareConstraints(
  { layout, name }: OperationContext,
  declared: readonly Declared[],
): Promise<void> {
  for (const one of declared) {
    if (one.parent) await addReferrer(one.parent, { collection: name, field: one.name });
    const add = (schema: SchemaRecord): SchemaRecord | undefined => {
      const index = findIndex(schema, one.index);
      if (!index || findConstraint(index, one.constraint)) return undefined;
      return { ...withConstraint(schema, one, one.constraint), number: schema.number + 1 };
    };
    if (add(await layout.schema(1))) await layout.update(add);
  }
}

/** Checks the existing rows against each constraint that has not passed this check yet. Throws for the first violation. */
export async function checkExistingRows(
  context: OperationContext,
  declared: readonly Declared[],
): Promise<void> {
  const { layout } = context;
  await declareConstraints(context, declared);
  for (const one of declared) {
    const storedIn = (schema: SchemaRecord) =>
      findConstraint(findIndex(schema, one.index), one.constraint);
    if (storedIn(await layout.schema(1))?.isChecked) continue;
    // From here on every tab keeps the constraint, so the scan misses nothing.
    for (const each of one.parent ? [layout, one.parent.layout] : [layout]) {
      await each.require((await each.readSchema()).number);
    }
    const [violation, ...others] = await findViolations(context, [one], BACKGROUND);
    if (violation) throw errorOf(context, violation, others.length);
    await layout.update(schema =>
      storedIn(schema)
        ? withConstraint(schema, one, { ...one.constraint, isChecked: true })
        : undefined,
    );
  }
}

async function addReferrer(parent: OperationContext, referrer: Referrer): Promise<void> {
  const add = (schema: SchemaRecord): SchemaRecord | undefined => {
    const { referrers = [], number } = schema;
    if (referrers.some(each => isSameValue(each, referrer))) return undefined;
    return { ...schema, referrers: [...referrers, referrer], number: number + 1 };
  };
  await parent.open();
  if (add(await parent.layout.schema(1))) await parent.layout.update(add);
}

/** Adds the constraint to its index, or replaces its record there. */
function withConstraint(
  schema: SchemaRecord,
  declared: Declared,
  record: Constraint,
): SchemaRecord {
  const own = findIndex(schema, declared.index);
  const others = own?.constraints?.filter(each => each !== findConstraint(own, record)) ?? [];
  const indexes = schema.indexes.map(index =>
    index === own ? { ...index, constraints: [...others, record] } : index,
  );
  return { ...schema, indexes };
}

function errorOf(
  { name, key }: OperationContext,
  { constraint, code, row }: Violation<StoredRow>,
  otherCount: number,
): CollectionError {
  const rows = `the row ${JSON.stringify(row[key])}${otherCount > 0 ? ` and ${otherCount} more` : ''}`;
  const text = `the constraint ${constraint} of ${name} is broken by ${rows}: see violations()`;
  return new CollectionError(code, text);
}
