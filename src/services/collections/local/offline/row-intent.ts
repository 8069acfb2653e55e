import { visible } from '../../model/schema/row-validator.ts';
import type { Fields } from '../../model/schema/update-fields.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { RowCall, RowContext, RowStep } from '../../support/backend.ts';
import type { Intent } from './records.ts';

/** A new row is stored as the validator has returned it, so that generated values stay the same in every run. */
export function rowIntent(context: RowContext, call: RowCall, { id, row }: RowStep): Intent {
  const { name, validator } = context;
  const args = call.type === 'update' ? { id, changes: call.update } : row ? visible(row) : { id };
  const intent: Intent = {
    kind: 'row',
    group: name,
    name: call.type,
    version: validator.version,
    args,
  };
  if (!('input' in call) || !context.isRemote) return intent;
  const input = withGenerated(context, call.input as Fields, args);
  return isSameValue(input, args) ? intent : { ...intent, input };
}

/** The input with the defaults of its output, so that a second validation generates no other values. */
function withGenerated({ validator, key }: RowContext, input: Fields, output: Fields): Fields {
  const defaulted = [key, ...(validator.defaulted ?? Object.keys(output))];
  const missing = defaulted.filter(field => input[field] === undefined && field in output);
  return { ...input, ...Object.fromEntries(missing.map(field => [field, output[field]])) };
}
