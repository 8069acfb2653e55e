import * as v from 'valibot';
import * as z from 'zod';
import type { Schema } from './program.ts';

type Fields = Record<string, unknown>;

/** The parts of a row's validator, in the library that the schema names. */
export function validatorsOf({ isZod, hasDefault, hasTransform }: Schema) {
  const toCents = (euros: number): number => 100 * euros;
  if (isZod) {
    const price = hasTransform ? z.number().transform(toCents) : z.number();
    const key = z.union([z.string(), z.number()]);
    return {
      object: (fields: Fields) => z.object(fields as z.ZodRawShape),
      key,
      text: z.string().nullish(),
      value: z.union([key, z.literal(Infinity)]).nullish(),
      price: hasDefault ? price.prefault(5) : price.optional(),
      meta: z
        .object({ tags: z.array(z.string()).optional(), rank: z.number().default(1) })
        .optional(),
      tags: z.array(z.string()).optional(),
      extra: z.unknown().optional(),
      file: z.object({ id: z.string(), size: z.number() }).nullish(),
      color: z.string().default('grey'),
    };
  }
  const price = hasTransform ? v.pipe(v.number(), v.transform(toCents)) : v.number();
  const key = v.union([v.string(), v.number()]);
  return {
    object: (fields: Fields) => v.object(fields as v.ObjectEntries),
    key,
    text: v.nullish(v.string()),
    value: v.nullish(key),
    price: hasDefault ? v.optional(price, 5) : v.optional(price),
    meta: v.optional(
      v.object({ tags: v.optional(v.array(v.string())), rank: v.optional(v.number(), 1) }),
    ),
    tags: v.optional(v.array(v.string())),
    extra: v.optional(v.unknown()),
    file: v.nullish(v.object({ id: v.string(), size: v.number() })),
    color: v.optional(v.string(), 'grey'),
  };
}
