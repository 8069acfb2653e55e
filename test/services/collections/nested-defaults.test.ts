import assert from 'node:assert/strict';
import * as v from 'valibot';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { RowValidator } from '../../../src/services/collections/model/schema/row-validator.ts';

let count = 0;
const nextId = (): number => ++count;

const valibotLine = v.object({
  name: v.pipe(
    v.string(),
    v.transform(name => `${name}!`),
  ),
  amount: v.optional(v.number(), 1),
  id: v.optional(v.number(), nextId),
});
const zodLine = z.object({
  name: z.string().transform(name => `${name}!`),
  amount: z.number().default(1),
  id: z.number().default(nextId),
});
const zod3Line = z3.object({
  name: z3.string().transform(name => `${name}!`),
  amount: z3.number().default(1),
  id: z3.number().default(nextId),
});

const ROWS = {
  Valibot: v.object({
    id: v.string(),
    order: v.optional(v.object({ first: v.nullable(valibotLine), lines: v.array(valibotLine) })),
    label: v.pipe(
      valibotLine,
      v.transform(({ name }) => ({ name })),
    ),
  }),
  'Zod 4': z.object({
    id: z.string(),
    order: z.object({ first: zodLine.nullable(), lines: z.array(zodLine) }).optional(),
    label: zodLine.transform(({ name }) => ({ name })),
  }),
  'Zod 3': z3.object({
    id: z3.string(),
    order: z3.object({ first: zod3Line.nullable(), lines: z3.array(zod3Line) }).optional(),
    label: zod3Line.transform(({ name }) => ({ name })),
  }),
};

describe('a row that was stored before a nested field got its default', () => {
  for (const [library, row] of Object.entries(ROWS)) {
    it(`is read with constant defaults, and is otherwise unchanged (${library})`, async () => {
      const validator = new RowValidator(row, 'id');
      const label = { name: 'l!' };
      const lines = [{ name: 'b!' }, { name: 'c!', amount: 5, other: true }];
      const read = await validator.read({
        id: '1',
        order: { first: { name: 'a!' }, lines },
        label,
      });
      assert.deepEqual(read, {
        id: '1',
        order: { first: { name: 'a!', amount: 1 }, lines: [{ name: 'b!', amount: 1 }, lines[1]] },
        label,
      });
      assert.deepEqual(lines[0], { name: 'b!' });
      const complete = { id: '2', order: { first: null, lines: [] }, label };
      assert.equal(await validator.read(complete), complete);
    });
  }
});
