import { expect } from 'chai';
import * as fc from 'fast-check';
import { allow, serve } from '../../../src/services/access/gateway/index.ts';
import {
  collection,
  type Page,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { errorOf } from '../../support/errors.ts';
import { long } from '../../support/scale.ts';
import { World } from '../../support/world.ts';
import { describeInLabs } from './labs.ts';
import { until } from './tasks.ts';

type Task = { id: number; team: string; state: string; due: number; code: string | null };

const TASKS: Task[] = Array.from({ length: 24 }, (_, id) => ({
  id,
  team: 'abcd'.charAt(id % 4),
  state: 'xyz'.charAt((id * 5) % 3),
  due: (id * 7) % 5,
  code: id % 5 === 0 ? null : String(Math.floor(id / 4)),
}));

const open = (store: PartitionStore, offline = false) =>
  collection<Task>(store, 'tasks', {
    indexes: { due: ['team', 'due'], state: ['team', 'state', 'due'] },
    unique: { code: ['team', 'code'] },
    offline,
  });

const teams = fc.array(fc.constantFrom('a', 'b', 'c', 'd', 'e'), { maxLength: 5 });
const states = fc.array(fc.constantFrom('x', 'y', 'z'), { maxLength: 3 });
const orders = (...all: string[]) => fc.constantFrom(...all.map(one => one.split(' ')));

/** Each order is complete, except for the key. */
const SHAPES = await fc.sample(
  fc.record({
    shape: fc.oneof(
      fc.tuple(
        fc.record({ team: teams }),
        orders('due', 'team due', 'due team', 'code', 'team code', 'code team'),
      ),
      fc.tuple(fc.record({ team: teams, state: states }), orders('due', 'state due team')),
      fc.tuple(
        fc.record({ id: fc.array(fc.nat(30), { maxLength: 20 }), state: states }),
        orders('id', 'due'),
      ),
      fc.tuple(fc.record({ id: fc.array(fc.nat(30), { maxLength: 9 }) }), orders('id')),
    ),
    reverse: fc.boolean(),
    size: fc.integer({ min: 1, max: 5 }),
  }),
  { seed: 1, numRuns: 40 },
);

const CASES = SHAPES.map(({ shape: [lists, order], reverse, size }) => {
  const entries = Object.entries(lists) as [keyof Task, unknown[]][];
  const place = (task: Task): string =>
    [...order, 'id'].map(field => String(task[field as keyof Task] ?? '').padStart(2)).join();
  const rows = TASKS.filter(task => entries.every(([field, list]) => list.includes(task[field])));
  rows.sort((a, b) => (place(a) < place(b) !== reverse ? -1 : 1));
  const where = Object.fromEntries(entries.map(([field, list]) => [field, { in: list }]));
  return {
    where,
    order: order as (keyof Task)[],
    reverse,
    size,
    rows,
  };
});

interface Readable {
  all(): Promise<Task[]>;
  first(): Promise<Task | undefined>;
  count(): Promise<number>;
  page(options: { size: number; after?: string }): Promise<Page<Task>>;
}

async function check(query: Readable, { rows, size, ...rest }: (typeof CASES)[number]) {
  const paged: Task[] = [];
  for (let end: string | null | undefined; end !== null && paged.length <= TASKS.length;) {
    const page = await query.page({ size, ...(end && { after: end }) });
    paged.push(...page.rows);
    end = page.end;
  }
  const found = [await query.all(), paged, await query.first(), await query.count()];
  expect(found, JSON.stringify(rest)).to.deep.equal([rows, rows, rows[0], rows.length]);
}

async function checkAll(tasks: ReturnType<typeof open>): Promise<void> {
  for (const one of CASES) {
    await check(tasks.where(one.where).orderBy(one.order, { reverse: one.reverse ?? false }), one);
  }
}

describeInLabs('the condition in', (it, lab) => {
  it('merges the rows of its values in the order of the query, also in a transaction', async () => {
    const store = await lab.openTab();
    const tasks = open(store);
    await tasks.insertAll(TASKS);
    await checkAll(tasks);
    for (const one of CASES) {
      await store.transaction(tx =>
        check(
          tasks
            .in(tx)
            .where(one.where)
            .orderBy(one.order, { reverse: one.reverse ?? false }),
          one,
        ),
      );
    }
  });

  it('is observed, and deletes only its rows', async () => {
    const tasks = open(await lab.openTab());
    await tasks.insertAll(TASKS);
    const query = tasks.where({ team: { in: ['a', 'c'] }, due: { to: 1 } }).orderBy('due');
    let shown = '';
    const stop = query.observe(rows => (shown = rows.map(({ id }) => id).join()));
    await until(() => shown === '0,10,20');
    await tasks.update(5, { team: 'c' });
    await until(() => shown === '0,5,10,20');
    expect(await query.delete()).to.equal(4);
    await until(() => shown === '');
    expect(await tasks.where({}).count()).to.equal(20);
    stop();
  });

  it('refuses a wrong list, a foreign cursor, and a query without an index', async () => {
    const tasks = open(await lab.openTab());
    const many = (length: number) => ({ in: Array.from({ length }, (_, at) => String(at)) });
    for (const team of [
      { in: 'a' },
      { in: undefined },
      { in: [], to: 'a' },
      { in: [{}] },
      many(1_001),
    ]) {
      expect(() => tasks.where({ team }))
        .to.throw()
        .with.property('code', 'invalid-argument');
    }
    expect(() => tasks.where({ team: many(40), state: many(26) })).to.throw('got 1040');
    const foreign = tasks.where({ team: many(2) }).page({ after: '4a' });
    expect(await errorOf(foreign)).to.include({ code: 'invalid-argument' });
    const unserved = await errorOf(tasks.where({ state: { in: [] }, due: { to: 3 } }).all());
    expect(unserved.message).to.include("['state', 'due']");
  });
});

describe('the condition in', () => {
  it('reads a list of keys under a scope without an index, and lets no hidden row end a page', () => {
    const world = new World({ slotCount: 2 });
    return world.sim.drive(async () => {
      const ring = await world.join();
      await open(ring).insertAll(TASKS);
      const gateway = await serve(ring, {
        rules: [allow(open(ring), { read: () => ({ team: 'a' }) })],
      });
      await gateway.create();
      const client = await gateway.connect();
      await client.accept(await gateway.invite({ level: 'reader' }));
      const query = open(client).where({ id: { in: [0, 1, 4, 5] } });
      const rows = [TASKS[0], TASKS[4]];
      const found = [await query.all(), await query.count(), await query.page({ size: 2 })];
      expect(found).to.deep.equal([rows, 2, { rows, end: null }]);
    });
  });

  // access/one-answer.test.ts compares such queries of clients and of their copies.
  long(it)('gives the same rows to clients and from offline copies', () => {
    const world = new World({ slotCount: 2 });
    return world.sim.drive(async () => {
      const ring = await world.join();
      await open(ring).insertAll(TASKS);
      const gateway = await serve(ring, { rules: [allow(open(ring), { read: 'visitor' })] });
      await gateway.create();
      await checkAll(open(await gateway.connect()));
      await checkAll(open(await gateway.connect({ device: 'other' }), true));
    });
  });
});
