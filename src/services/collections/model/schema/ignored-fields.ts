import { partsOf } from './schema-parts.ts';
import type { StandardSchema } from './standard-schema.ts';
import { isRecord, type Fields } from './update-fields.ts';

/**
 * The paths of the values that a validator leaves out of an input, such as `address.zip`; null if it refuses the input.
 * With `row`, the input is a patch of that row.
 */
export async function ignoredBy(
  schema: StandardSchema,
  input: Fields,
  row?: Fields,
): Promise<string[] | null> {
  const parts = row && partsOf(schema);
  // To remove a field is a change as well, which a validator ignores if it does not know the field.
  const given = Object.entries(input).flatMap(([field, value]): [string, unknown][] =>
    value !== undefined
      ? [[field, value]]
      : parts && !parts.fields.includes(field)
        ? [[field, null]]
        : [],
  );
  const fields = Object.fromEntries(given);
  const result = await (parts ? parts.pick(Object.keys(fields)) : schema)['~standard'].validate(
    structuredClone(parts ? fields : { ...row, ...input }),
  );
  return result.issues ? null : [...new Set(missingPaths(fields, result.value, ''))];
}

function* missingPaths(input: unknown, output: unknown, path: string): Generator<string> {
  if (Array.isArray(input) && Array.isArray(output) && input.length === output.length) {
    for (const [at, element] of input.entries()) yield* missingPaths(element, output[at], path);
  } else if (isRecord(input) && isRecord(output)) {
    for (const [name, value] of Object.entries(input)) {
      if (value === undefined) continue;
      if (!Object.hasOwn(output, name)) yield path + name;
      else yield* missingPaths(value, output[name], `${path}${name}.`);
    }
  }
}
