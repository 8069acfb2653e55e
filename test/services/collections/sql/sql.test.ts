import { expect } from 'chai';
import * as v from 'valibot';
import { collection, sql } from '../../../../src/services/collections/index.ts';
import { describeInLabs } from '../labs.ts';
import { codeOf, task, tasksOf } from '../tasks.ts';

const PERSON = v.object({ id: v.string(), name: v.string(), age: v.nullable(v.number()) });

describeInLabs('SQL', (it, lab) => {
  async function open() {
    const ring = await lab.openTab();
    const [tasks, people] = [tasksOf(ring), collection(ring, 'people', { row: PERSON })];
    const rows = [
      task('a', { due: '2026-12-03' }),
      task('b', { due: '2026-12-01' }),
      task('c', { owner: 'bob', due: '2026-12-02' }),
      task('d', { owner: 'bob', done: true }),
      task('e', { owner: 'nobody', slug: '100%' }),
    ];
    const persons = [
      { id: 'ann', name: 'Ann', age: 41 },
      { id: 'bob', name: 'Bob', age: null },
      { id: 'cleo', name: 'Cleo', age: 20 },
    ];
    for (const row of rows) await tasks.insert(row);
    for (const person of persons) await people.insert(person);
    return { tasks, people, rows };
  }

  it('joins, groups, counts and orders', async () => {
    const { tasks, people } = await open();
    const found = await sql<{ name: string; n: number; first: string }>`
        SELECT p.name, count(*) AS n, min(t.due) AS first FROM ${tasks} t JOIN ${people} p ON t.owner = p.id
        WHERE t.done = false GROUP BY p.name ORDER BY n DESC`;
    expect(found).to.deep.equal([
      { name: 'Ann', n: 2, first: '2026-12-01' },
      { name: 'Bob', n: 1, first: '2026-12-02' },
    ]);
    await tasks.close();
    await people.close();
  });

  it('selects rows by conditions, and finds what was just written', async () => {
    const { tasks, rows } = await open();
    const ids = async (query: Promise<object[]>): Promise<string> =>
      (await query).map(row => ('id' in row ? row.id : '?')).join('');
    expect(await sql`SELECT * FROM ${tasks} WHERE id = ${'a'}`).to.deep.equal([rows[0]]);
    expect(await ids(sql`SELECT id FROM ${tasks} ORDER BY due, id DESC LIMIT 3 OFFSET 1`)).to.equal(
      'cae',
    );
    expect(
      await ids(sql`SELECT id FROM ${tasks} WHERE owner IN ${['bob', 'cleo']} ORDER BY id`),
    ).to.equal('cd');
    expect(
      await ids(sql`SELECT id FROM ${tasks} WHERE done OR owner = 'nobody' ORDER BY id`),
    ).to.equal('de');
    // A missing field is null: it neither is 'x' nor is it not.
    expect(await ids(sql`SELECT id FROM ${tasks} WHERE slug <> 'x'`)).to.equal('e');
    expect(await ids(sql`SELECT id FROM ${tasks} WHERE NOT slug = 'x'`)).to.equal('e');
    expect(await ids(sql`SELECT id FROM ${tasks} WHERE slug IS NULL ORDER BY id`)).to.equal('abcd');
    expect(await ids(sql`SELECT id FROM ${tasks} WHERE title LIKE 'T%_a'`)).to.equal('a');
    expect(
      await ids(
        sql`SELECT id FROM ${tasks} WHERE due BETWEEN '2026-12-02' AND ${'2026-12-03'} ORDER BY id`,
      ),
    ).to.equal('ac');
    const quote = "x' OR 'a' = 'a";
    expect(await sql`SELECT * FROM ${tasks} WHERE owner = ${quote}`).to.deep.equal([]);
    await tasks.insert(task('z', { owner: quote }));
    expect(await ids(sql`SELECT id FROM ${tasks} WHERE owner = ${quote}`)).to.equal('z');
    await tasks.close();
  });

  it('has one row of sums, also of nothing', async () => {
    const { people } = await open();
    const all =
      await sql`SELECT count(*) AS n, count(age) AS known, sum(age), avg(age), max(name) FROM ${people}`;
    expect(all).to.deep.equal([{ n: 3, known: 2, sum: 61, avg: 30.5, max: 'Cleo' }]);
    const none = await sql`SELECT count(*), sum(age), min(age) FROM ${people} WHERE age > 100`;
    expect(none).to.deep.equal([{ count: 0, sum: null, min: null }]);
    await people.close();
  });

  it('refuses wrong queries over an empty collection', async () => {
    const tasks = tasksOf(await lab.openTab());
    expect(await codeOf(sql`SELECT x.id FROM ${tasks} t`)).to.equal('syntax');
    expect(await codeOf(sql`SELECT id FROM ${tasks} t JOIN ${tasks} u ON t.id = u.id`)).to.equal(
      'syntax',
    );
    expect(await codeOf(sql`SELECT id FROM ${tasks} WHERE onwer = 'ann'`)).to.equal('syntax');
    expect(await codeOf(sql`SELECT id FROM ${tasks} WHERE owner = 1`)).to.equal('syntax');
    expect(await codeOf(sql`SELECT count(*) FROM ${tasks} ORDER BY due`)).to.equal('syntax');
    await tasks.close();
  });
});

// In real time: without a collection, no simulation knows that the query waits for its engine to load.
describe('SQL without a collection', () => {
  it('refuses a name in the place of a table', async () => {
    expect(await codeOf(sql`SELECT * FROM ${'tasks'}`)).to.equal('syntax');
  });
});
