import * as v from 'valibot';
import type { Value } from '../../index.ts';
import { invalid } from './errors.ts';

export const finiteSchema = v.pipe(v.number(), v.finite());
/** A finite number that is not negative. */
export const quantitySchema = v.pipe(finiteSchema, v.minValue(0));
export const positiveSchema = v.pipe(finiteSchema, v.gtValue(0));
export const nameSchema = v.pipe(v.string(), v.nonEmpty(), v.maxLength(64));
export const modeSchema = v.picklist(['on', 'advise', 'off']);

/** Anything that was decoded from a message or the store is a value. */
export const decodedSchema = v.custom<Value>(input => input !== undefined);

const bounds = { min: v.optional(finiteSchema), max: v.optional(finiteSchema) };
const isOrdered = ({ min, max }: { min?: number | undefined; max?: number | undefined }): boolean =>
  (min ?? -Infinity) <= (max ?? Infinity);
const UNORDERED = 'min must not exceed max';

export const goalSchema = v.pipe(v.object(bounds), v.check(isOrdered, UNORDERED));
export const limitsSchema = v.pipe(
  v.object({ ...bounds, stepMax: v.optional(positiveSchema) }),
  v.check(limits => isOrdered(limits), UNORDERED),
);

/** The path of an issue, below `root`, and a message that names it. */
export function describeIssue(root: string, issue: v.BaseIssue<unknown>): [string, string] {
  const path = [root, v.getDotPath(issue)].filter(Boolean).join('.');
  const { message, expected, received } = issue;
  if (!message.startsWith('Invalid')) return [path, `${path}: ${message}`];
  if (issue.type.endsWith('object') && issue.path?.at(-1)?.origin === 'key') {
    return [path, `${path} is ${expected === 'never' ? 'not a known field' : 'missing'}`];
  }
  const wanted = `${issue.type.endsWith('length') ? 'a length ' : ''}${expected ?? `a value that is ${issue.type}`}`;
  return [path, `${path}: expected ${wanted}, got ${received}`];
}

/** Throws `invalid-argument` unless the input fits the schema. */
export function checkArgument(root: string, schema: v.GenericSchema, input: unknown): void {
  const { issues } = v.safeParse(schema, input, { abortEarly: true });
  if (issues) throw invalid(describeIssue(root, issues[0])[1]);
}
