import { expect } from 'chai';
import * as v from 'valibot';
import * as z from 'zod';
import { describeSchema } from '../../../src/services/collections/model/schema/schema-fields.ts';
import type { StandardSchema } from '../../../src/services/collections/model/schema/standard-schema.ts';

function summary(schema: StandardSchema, side: 'input' | 'output' = 'input'): string[] | null {
  const shape = describeSchema(schema, side);
  if (!shape) return null;
  return Array.from(shape.fields, ([name, { types, isOptional }]) => {
    return `${name}${isOptional ? '?' : ''}: ${types?.join('|') ?? 'unknown'}`;
  });
}

describe('the fields of a validator', () => {
  const ofValibot = v.object({
    id: v.picklist([1, 2]),
    due: v.nullable(v.pipe(v.string(), v.isoDate())),
    done: v.optional(v.boolean(), false),
    cents: v.pipe(v.string(), v.transform(Number)),
    tags: v.array(v.string()),
  });
  const ofZod = z.object({
    id: z.literal([1, 2]),
    due: z.iso.date().nullable(),
    done: z.boolean().default(false),
    cents: z.string().transform(Number),
    tags: z.array(z.string()).meta({ id: 'tags' }),
  });

  it('are the same for Valibot and Zod', () => {
    const fields = [
      'id: number',
      'due: date|null',
      'done?: boolean',
      'cents: string',
      'tags: json',
    ];
    expect(summary(ofValibot)).to.deep.equal(fields);
    expect(summary(ofZod)).to.deep.equal(fields);
    expect(summary(ofValibot, 'output')).to.include('cents: unknown');
    expect(summary(ofZod, 'output')).to.include('cents: unknown');
  });

  it('are those of all alternatives of a union', () => {
    const fields = ['id: string|number', 'n?: number'];
    const options = [v.object({ id: v.string() }), v.object({ id: v.number(), n: v.number() })];
    expect(summary(v.union(options))).to.deep.equal(fields);
    const others = [z.object({ id: z.string() }), z.object({ id: z.number(), n: z.number() })];
    expect(summary(z.union(others))).to.deep.equal(fields);
  });

  it('are unknown after a transform of the whole row, and without a description', () => {
    expect(summary(v.pipe(ofValibot, v.transform(Object)), 'output')).to.equal(null);
    expect(summary(ofZod.transform(Object), 'output')).to.equal(null);
    expect(summary({ '~standard': ofValibot['~standard'] })).to.equal(null);
  });
});
