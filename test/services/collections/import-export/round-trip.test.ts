import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import * as v from 'valibot';
import * as z from 'zod';
import {
  collection,
  exportFile,
  importFile,
  type StandardSchema,
} from '../../../../src/services/collections/index.ts';
import { isLong, long } from '../../../support/scale.ts';
import { MemoryStore } from '../memory-store.ts';

/*
 * Goal: importing an export gives the same rows. Method: generate a schema, build it with Valibot, with Zod, or hide
 * its description; insert generated inputs; export in a generated format; import into an empty collection.
 */

const text = fc.oneof(
  fc.string({ unit: 'grapheme', maxLength: 6 }),
  fc.constantFrom(
    '',
    ' ',
    'NULL',
    '007',
    '1,5',
    '1.250',
    'true',
    '=A1',
    "'-",
    'a;"b"\r\n',
    '[1]',
    '1/2/2027',
  ),
);
const number = fc.oneof(
  fc.integer({ min: -999, max: 99_999 }),
  fc.constantFrom(0, 1.125, -12.345, 1e21, 2 ** 60, 1e-7),
);
const cents = (euros: number): number => euros * 100;
const words = (line: string): string[] => line.split(' ');
const shout = (line: string): string => `${line}!`;
const invert = (flag: boolean): boolean => !flag;

const KINDS: readonly (readonly [v.GenericSchema, z.ZodType, fc.Arbitrary<unknown>])[] = [
  [v.string(), z.string(), text],
  [v.number(), z.number(), number],
  [v.boolean(), z.boolean(), fc.boolean()],
  [v.pipe(v.string(), v.isoDate()), z.iso.date(), fc.constantFrom('2027-01-02', '1999-12-31')],
  [v.array(v.string()), z.array(z.string()), fc.array(text, { maxLength: 2 })],
  [v.union([v.string(), v.number()]), z.union([z.string(), z.number()]), fc.oneof(text, number)],
  [v.instance(Uint8Array), z.instanceof(Uint8Array), fc.uint8Array({ maxLength: 3 })],
  [v.pipe(v.number(), v.transform(cents)), z.number().transform(cents), number],
  [v.pipe(v.string(), v.transform(words)), z.string().transform(words), text],
  [v.pipe(v.string(), v.transform(shout)), z.string().overwrite(shout), text],
  [v.pipe(v.boolean(), v.transform(invert)), z.boolean().transform(invert), fc.boolean()],
  [v.pipe(v.string(), v.transform(Number)), z.string().transform(Number), number.map(String)],
];

const field = fc.constantFrom(...KINDS).chain(([valibot, zod, input]) =>
  input.chain(usual => {
    const absent = fc.option(input, { nil: undefined, freq: 2 });
    const nullable = fc.option(input, { freq: 2 });
    return fc.constantFrom<{
      valibot: v.GenericSchema;
      zod: z.ZodType;
      input: fc.Arbitrary<unknown>;
    }>(
      { valibot, zod, input },
      { valibot: v.optional(valibot), zod: zod.optional(), input: absent },
      { valibot: v.optional(valibot, usual), zod: zod.prefault(usual), input: absent },
      { valibot: v.nullable(valibot), zod: zod.nullable(), input: nullable },
      { valibot: v.nullish(valibot), zod: zod.nullish(), input: fc.oneof(absent, nullable) },
    );
  }),
);

const scenario = fc.array(field, { maxLength: 4 }).chain(fields => {
  const pick = <Name extends 'valibot' | 'zod' | 'input'>(name: Name) =>
    Object.fromEntries(fields.map((one, at) => [`field${at}`, one[name]]));
  const valibot = v.object({ id: v.string(), ...pick('valibot') });
  const zod = z.object({ id: z.string(), ...pick('zod') });
  const rows = fc.uniqueArray(fc.record({ id: text, ...pick('input') }), {
    selector: ({ id }) => id,
    maxLength: 5,
  });
  return fc.record({
    schemas: fc.constant(Object.assign({ valibot, zod }, { [fc.toStringMethod]: () => 'schemas' })),
    rows,
  });
});

const format = fc.constantFrom(
  ...([
    { format: 'jsonl' },
    { format: 'csv' },
    { format: 'csv', separator: ';' },
    { format: 'csv', separator: '\t' },
  ] as const),
);

type Schemas = typeof scenario extends fc.Arbitrary<{ schemas: infer Both }> ? Both : never;
const nest = ({ id, ...rest }: { id: string }) => ({ id, fieldCount: Object.keys(rest).length });
const VALIDATORS: Readonly<Record<string, (schemas: Schemas) => StandardSchema>> = {
  Valibot: ({ valibot }) => valibot,
  Zod: ({ zod }) => zod,
  'a validator without a description': ({ valibot }) => ({ '~standard': valibot['~standard'] }),
  'a transform of the whole row': ({ zod }) => zod.transform(nest),
};

describe('importing an export', () => {
  for (const [name, validatorOf] of Object.entries(VALIDATORS)) {
    // The transform of the whole row uses Zod too.
    const declare = name === 'Zod' ? long(it) : it;
    declare(`gives the same rows with ${name} (seed 32)`, async () => {
      let markedCount = 0;
      const property = fc.property(scenario, format, async ({ schemas, rows }, options) => {
        const row = validatorOf(schemas);
        const [from, to] = [1, 2].map(() => collection(new MemoryStore(), 'rows', { row }));
        await from!.insertAll(rows);
        const file = await exportFile(from!, options);
        const content = await file.text();
        if (content.includes('$stored')) markedCount += 1;
        await importFile(to!, file).catch((error: unknown) =>
          assert.fail(`${String(error)} in\n${content}`),
        );
        assert.deepEqual(await to!.where({}).all(), await from!.where({}).all(), content);
        for (const one of [from!, to!]) await one.close();
      });
      await fc.assert(property, { seed: 32, numRuns: isLong ? 400 : 50, endOnFailure: true });
      assert.ok(markedCount > 10, 'too few files had values that need a mark');
    });
  }
});
