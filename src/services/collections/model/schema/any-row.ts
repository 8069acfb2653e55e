import { isRecord, kindOf } from '../../../../kit/checks.ts';
import type { StandardSchema } from './standard-schema.ts';

/** The validator of a collection that has none of its own. It accepts any object. */
export const ANY_ROW: StandardSchema = {
  '~standard': {
    version: 1,
    vendor: 'tabring',
    validate: value =>
      isRecord(value)
        ? { value: { ...value } }
        : { issues: [{ message: `a row must be an object, got ${kindOf(value)}` }] },
  },
};
