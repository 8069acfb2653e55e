import { CollectionError } from '../../../model/errors.ts';
import { partsOf } from '../../../model/schema/schema-parts.ts';
import type { Fields } from '../../../model/schema/update-fields.ts';
import type { RowContext, RowStep } from '../../../support/backend.ts';
import type { Intent } from '../disk/records.ts';

/*
 * A `put` keeps the fields that its page does not declare. Another page or a gateway may commit it, and may declare
 * more fields, so the action names those of its author.
 */

/** The fields that a `put` of this page replaces. Undefined if it replaces all. */
export async function declaredBy({ rowSchema }: RowContext): Promise<string[] | undefined> {
  const parts = partsOf(rowSchema);
  if (!parts || parts.isTransformed) return undefined;
  const probe = await parts.pick([])['~standard'].validate({ '~other': null });
  const isLoose = !probe.issues && Object.keys(probe.value as Fields).length > 0;
  return isLoose ? undefined : [...parts.fields];
}

/** Makes a `put` keep the fields that only this page declares. `args` has the stored values of its author's version. */
export function keepingUndeclared(
  { validator, rowSchema }: RowContext,
  { name, version, declared, args }: Pick<Intent, 'name' | 'version' | 'declared' | 'args'>,
  step: RowStep,
): RowStep {
  const parts = partsOf(rowSchema);
  if (name !== 'put' || !declared) return step;
  const others =
    parts && !parts.isTransformed && parts.fields.filter(one => !declared.includes(one));
  if (!others || others.length === 0) return step;
  const change: RowStep['change'] = async before => {
    const after = await step.change(before);
    if (!before || !after) return after;
    // A put of an earlier version also writes the fields that `upgrade` makes of its own, such as a renamed one.
    const made =
      version < validator.version && ((await validator.upgrade(args as Fields, version)) as Fields);
    const isKept = (one: string): boolean =>
      others.includes(one) && (!made || (Object.hasOwn(before, one) && !Object.hasOwn(made, one)));
    const stored = Object.entries(await validator.read(before));
    const row = { ...after, ...Object.fromEntries(stored.filter(([one]) => isKept(one))) };
    // The checks of the whole row have not seen the kept values.
    const objection = await validator.objection(row);
    if (objection !== null) throw new CollectionError('invalid-row', objection);
    return row;
  };
  return { ...step, change };
}
