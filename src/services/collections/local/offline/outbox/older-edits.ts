import { CollectionError, outdatedPage } from '../../../model/errors.ts';
import { VERSION, versionOf, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import { renamePatch, upgradePatch } from '../../../model/schema/older-patches.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { changedFields, type Fields } from '../../../model/schema/update-fields.ts';
import { CREATION } from '../../../model/values/creation.ts';
import { sizeOf } from '../../../model/values/value-size.ts';
import type { RowContext, RowStep } from '../../../support/backend.ts';
import type { RowChange } from '../../../support/row-changes.ts';
import { updateStep } from '../../../support/row-steps.ts';
import type { Intent } from '../disk/records.ts';

/* Pending patches that an earlier version of the page has saved. */

/** Each key that is typed may save a patch, so a larger row is not saved with it. */
export const BASE_BYTES_MAX = 2 ** 13;

export type Patch = { readonly id: RowId; readonly changes: Fields };

/** What a later version needs in order to upgrade the patch that has made these changes in its first run. */
export function baseOf(intent: Intent, [change]: readonly RowChange[]): Pick<Intent, 'base'> {
  const { before, after } = change ?? {};
  if (intent.kind !== 'row' || intent.name !== 'update' || !before || !after) return {};
  const row = { ...visible(before), [VERSION]: versionOf(before) };
  const named = Object.keys((intent.args as Patch).changes).filter(field => field in after);
  const fields = new Set([...named, ...changedFields(visible(before), visible(after))]);
  const values = Object.fromEntries(Array.from(fields, field => [field, after[field]]));
  const isSmall = [row, after].every(each => sizeOf(each) <= BASE_BYTES_MAX);
  return isSmall ? { base: { row, values } } : {};
}

/** The step for a patch of an earlier version. */
export async function olderPatchStep(context: RowContext, intent: Intent): Promise<RowStep> {
  const { validator } = context;
  const { id, changes } = intent.args as Patch;
  const step = await updateStep(context, id, changes);
  const change: RowStep['change'] = async before => {
    if (!before) return step.change(before);
    const row = await validator.read(before);
    if (!intent.base) return validator.update(before, await renamed(context, intent, row));
    if (versionOf(before) > validator.version) {
      throw outdatedPage(`the row ${JSON.stringify(id)} has version ${versionOf(before)}`);
    }
    // These are stored values, which no transform may change again.
    const values = await upgradePatch(validator, intent.base.row, intent.base.values);
    const next = await validator.accept({ ...row, ...values }, before[CREATION] as string);
    const objection = await validator.objection(next.row);
    if (objection !== null) throw new CollectionError('invalid-row', objection);
    return next.row;
  };
  return { id: step.id, change };
}

/** The patch with the current names of its fields. Throws `outdated` if `upgrade` converts one of them. */
export async function renamed(
  context: RowContext,
  intent: Intent,
  row?: StoredRow,
): Promise<Fields> {
  const { id, changes: patch } = intent.args as Patch;
  const key = { [context.key]: id };
  const found = await renamePatch(context.validator, { version: intent.version, key, patch }, row);
  if (typeof found !== 'string') return found;
  throw notUpgraded(context, intent, found);
}

export function notUpgraded(
  { name, validator }: RowContext,
  { version }: Intent,
  field: string,
): CollectionError {
  const text = `this change of ${field} is from version ${version} of ${name}, and cannot be converted to version ${validator.version}: make it again`;
  return new CollectionError('outdated', text);
}
