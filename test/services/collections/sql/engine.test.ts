import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import * as v from 'valibot';
import {
  CollectionError,
  sql,
  type StandardSchema,
} from '../../../../src/services/collections/index.ts';

/** All that a query uses of a collection. sql.test.ts and sqlite.test.ts use real ones. */
function table(name: string, row: StandardSchema, rows: readonly object[]) {
  return { name, key: 'id', row, localRows: async () => rows };
}

const people = table(
  'people',
  v.object({ id: v.number(), name: v.string(), end: v.optional(v.string()) }),
  [
    { id: 2, name: 'Émile', added: true },
    { id: 1, name: 'Ann' },
  ],
);
const tasks = table(
  'tasks',
  v.object({ id: v.number(), owner: v.number(), cost: v.number(), tags: v.array(v.string()) }),
  [
    { id: 1, owner: 1, cost: 3, tags: ['home'] },
    { id: 2, owner: 1, cost: 1.5, tags: [] },
  ],
);
const numbers = (length: number) =>
  table(
    'numbers',
    v.object({ id: v.number() }),
    Array.from({ length }, (_, id) => ({ id })),
  );

const dynamic = (strings: string[], ...values: unknown[]) =>
  sql(Object.assign(strings, { raw: strings }), ...values);
const where = (condition: string) => dynamic(['SELECT id FROM ', ` WHERE ${condition}`], people);

describe('the result of a query', () => {
  it('names its columns, by their text where names collide', async () => {
    assert.deepEqual(await sql`SELECT count(*), sum(id), sum(cost), 1 + 1 FROM ${tasks}`, [
      { count: 2, 'sum(id)': 3, 'sum(cost)': 4.5, '1 + 1': 2 },
    ]);
    assert.deepEqual(
      await sql`SELECT p.*, tasks.ID FROM ${people} p LEFT JOIN ${tasks} ON owner = p.id
        WHERE cost IS NULL`,
      [{ 'p.id': 2, name: 'Émile', added: true, 'tasks.ID': null }],
    );
    assert.deepEqual(await sql`SELECT owner, count(*) FROM ${tasks} GROUP BY 1 ORDER BY count`, [
      { owner: 1, count: 2 },
    ]);
  });

  it('has declared fields that no row has, stored fields that are not declared, and arrays', async () => {
    assert.deepEqual(await sql`SELECT end, added FROM ${people}`, [
      { end: null, added: null },
      { end: null, added: true },
    ]);
    assert.deepEqual(await sql`SELECT tags FROM ${tasks} LIMIT 1`, [{ tags: ['home'] }]);
  });

  it('divides exactly, whatever other rows the column has', async () => {
    assert.deepEqual(
      await sql`SELECT id / 2 a, id / 2.0 b, cost / 2 c, 7.5 % 2 d, id / 0 e FROM ${tasks} LIMIT 1`,
      [{ a: 0.5, b: 0.5, c: 1.5, d: 1.5, e: null }],
    );
  });

  it('ignores the case of all letters only with ILIKE', async () => {
    assert.deepEqual(await where("name LIKE 'é%' OR name LIKE 'ANN'"), [{ id: 1 }]);
    assert.deepEqual(await where("name ILIKE 'é%'"), [{ id: 2 }]);
  });
});

describe('a refused query', () => {
  const [some, many] = [numbers(1_001), numbers(4_000)];
  const joins = Array.from({ length: 16 }, (_, at) => ` t${at}${at > 0 ? ' ON 1' : ''} JOIN `);
  const refusals: readonly [() => Promise<unknown>, RegExp][] = [
    [() => sql`SELEC * FROM ${people}`, /^expected SELECT, at 0, near “SELEC/],
    [() => sql`SELECT * FROM people`, /expected a collection as a value/],
    [() => sql`SELECT * FROM ${'people'}`, /expected a collection, got string/],
    [() => sql`SELECT * FROM ${people} WHERE name = '${'Ann'}'`, /inside quotes/],
    [() => sql`SELECT * FROM ${people} WHERE id = ${undefined}`, /got undefined/],
    [() => sql`SELECT * FROM ${people} LIMIT ${-1}`, /a non-negative integer/],
    [() => sql`SELECT * FROM ${people} ORDER BY ${'name'}`, /not a constant/],
    [() => sql`SELECT id FROM ${people} ORDER BY 2`, /position from 1 to 1/],
    [() => sql`SELECT name, count(*) FROM ${people}`, /name may differ within a group/],
    [() => sql`SELECT DISTINCT name FROM ${people} ORDER BY end`, /end must be selected/],
    [() => sql`SELECT id, name AS id FROM ${people}`, /two columns are called id/],
    [() => sql`SELECT id FROM ${people} JOIN ${tasks} ON owner = 1`, /id is ambiguous/],
    [() => sql`SELECT name FROM ${people} RIGHT JOIN ${tasks} ON 1`, /RIGHT is not supported/],
    [() => sql`SELECT id FROM ${tasks} ORDER BY tags`, /tags is an array/],
    [() => sql`SELECT sum(name) FROM ${people}`, /name is a text, expected a number/],
    [() => sql`SELECT 0x10 FROM ${people}`, /decimal number/],
    [() => sql`SELECT 9007199254740992 + id FROM ${people}`, /too large for a JavaScript number/],
    [() => where('nmae = 1'), /unknown column nmae: expected id, name, end or added, at 23/],
    [() => where('name = "Ann"'), /single quotes: 'Ann'/],
    [() => where("id > '1'"), /id is a number, but is compared with a text/],
    [() => where("id IN (1, '2')"), /compared with a text/],
    [() => where('count(*) > 1'), /use HAVING/],
    [() => where('id IN (SELECT 1)'), /subqueries/],
    [() => where('CASE WHEN 1 THEN 1 END'), /CASE is not supported/],
    [() => where('median(id)'), /median is not supported/],
    [() => where(`${'('.repeat(101)}1${')'.repeat(101)}`), /nested too deep/],
    [() => where(`${'NOT '.repeat(101)}1`), /nested too deep/],
    [() => where(`${'1 AND '.repeat(100_000)}1`), /over 4,000 tokens/],
    [() => where(' '.repeat(1_000_000)), /over 1,000,000 characters/],
    [() => where(`name LIKE '${'a'.repeat(1_001)}'`), /pattern is too long/],
    [() => dynamic(['SELECT 1 FROM ', ...joins, ''], ...joins.map(() => tasks), tasks), /16/],
    [() => sql`SELECT count(*) FROM ${some} a JOIN ${some} b ON 1`, /over 1,000,000 rows/],
    [() => sql`SELECT count(*) FROM ${many} a JOIN ${many} b ON a.id < b.id`, /10,000,000 pairs/],
  ];
  for (const [query, message] of refusals) {
    it(`says: ${message.source}`, () => assert.rejects(query, { code: 'syntax', message }));
  }

  it('always has a position, whatever its text is', async () => {
    const words = `( ) , . * = < - || AND NOT IN IS LIKE BETWEEN GROUP BY ORDER LIMIT 1 id name people.id count( 'x' " ' ; é --`;
    const piece = fc.oneof(fc.constantFrom(...words.split(' ')), fc.string({ maxLength: 3 }));
    const property = fc.property(fc.array(piece, { maxLength: 8 }), async pieces => {
      await where(pieces.join(' ')).catch((error: unknown) => {
        assert.ok(error instanceof CollectionError && error.position !== null, String(error));
      });
    });
    await fc.assert(property, { seed: 2, numRuns: 1_000 });
  });
});

describe('a large query', () => {
  it('may chain up to 500 operators', async () => {
    assert.deepEqual(await where(`${'id = 1 AND '.repeat(498)} 1`), [{ id: 1 }]);
    assert.deepEqual(await where(`${'0 + '.repeat(498)} id = 1`), [{ id: 1 }]);
    await assert.rejects(where(`${'0 + '.repeat(1_990)} id = 1`), /chain of operators is too long/);
    await assert.rejects(
      where(`id${' IS NOT NULL'.repeat(1_300)}`),
      /chain of operators is too long/,
    );
  });

  // Each of these would not end, or would be refused, if its cost grew faster than its input.
  it('joins on equal values, and tests long lists, in linear time', async () => {
    const many = numbers(30_000);
    const ids = Array.from({ length: 30_000 }, (_, at) => at * 2);
    assert.deepEqual(
      await sql`SELECT count(*) FROM ${many} a JOIN ${many} b ON b.id = a.id + 1 WHERE b.id IN ${ids}`,
      [{ count: 14_999 }],
    );
  });

  it('does not backtrack in LIKE, or repeat the operand of BETWEEN', async () => {
    assert.deepEqual(await where(`'${'a'.repeat(50_000)}' LIKE '${'%a_'.repeat(500)}%b'`), []);
    assert.deepEqual(await where(`id${' BETWEEN 1 AND 1'.repeat(80)}`), [{ id: 1 }]);
  });
});
