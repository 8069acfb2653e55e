import type { Value } from '../index.ts';
import { CollectionError, invalid } from './errors.ts';
import type { RowId, StoredRow } from './index-entry.ts';
import { describeIssues, type StandardSchema } from './standard-schema.ts';

/** Makes rows of what the application gives, by its own validator. */
export class RowValidator {
  readonly #schema: StandardSchema;
  readonly #key: string;

  constructor(schema: StandardSchema, key: string) {
    const standard = (schema as Partial<StandardSchema> | undefined)?.['~standard'];
    if (typeof standard?.validate !== 'function') {
      throw invalid(
        'row is a validator of Standard Schema: v.object({ … }) of Valibot, or another',
      );
    }
    this.#schema = schema;
    this.#key = key;
  }

  async validate(input: unknown): Promise<{ readonly id: RowId; readonly row: StoredRow }> {
    const result = await this.#schema['~standard'].validate(input);
    if (result.issues) throw new CollectionError('invalid-row', describeIssues(result.issues));
    return this.accept(result.value);
  }

  /** Takes a row that is the validator's output already. */
  async accept(output: unknown): Promise<{ readonly id: RowId; readonly row: StoredRow }> {
    if (typeof output !== 'object' || output === null) {
      throw new CollectionError('invalid-row', 'a row is an object');
    }
    // What is undefined is not stored: it is the same as missing.
    const fields = Object.entries(output).filter(([, value]) => value !== undefined);
    const row: StoredRow = Object.fromEntries<Value>(fields);
    return { id: checkId(row[this.#key], this.#key), row };
  }
}

/** The key of a row as it was given to a call. */
export function checkId(id: unknown, key: string): RowId {
  if (typeof id === 'string' || typeof id === 'number') return id;
  throw new CollectionError('invalid-row', `${key}, the key of a row, is a string or a number`);
}
