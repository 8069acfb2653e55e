import assert from 'node:assert/strict';
import * as v from 'valibot';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import {
  collection,
  UndoManager,
  type StandardSchema,
} from '../../../src/services/collections/index.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, task, tasksOf } from './tasks.ts';

type Loose = StandardSchema<Record<string, unknown>>;

let transformCount = 0;
function cents(euros: string): number {
  transformCount += 1;
  return Math.round(Number(euros) * 100);
}
const isCovered = (bill: { paid: number; amount: number }): boolean => bill.paid <= bill.amount;
const withSlug = <Bill extends { name: string }>(bill: Bill) => ({
  ...bill,
  slug: bill.name.toLowerCase(),
});

const money = v.pipe(v.string(), v.transform(cents));
const valibot = v.strictObject({ id: v.string(), name: v.string(), amount: money, paid: money });
const zod = z.strictObject({
  id: z.string(),
  name: z.string(),
  amount: z.string().transform(cents),
  paid: z.string().transform(cents),
});
const zod3 = z3.strictObject({
  id: z3.string(),
  name: z3.string(),
  amount: z3.string().transform(cents),
  paid: z3.string().transform(cents),
});
const BILLS = {
  Valibot: v.pipe(
    valibot,
    v.check(bill => isCovered(bill)),
    v.transform(withSlug),
  ),
  'Zod 4': zod.refine(isCovered).transform(withSlug),
  'Zod 3': zod3.refine(isCovered).transform(withSlug),
} as unknown as Record<string, Loose>;

describe('updates', () => {
  for (const [library, row] of Object.entries(BILLS)) {
    it(`validate only the named fields, and check the whole row (${library})`, async () => {
      const bills = collection(new MemoryStore(), 'bills', { row });
      await bills.insert({ id: 'a', name: 'Bred', amount: '3.5', paid: '1' });
      transformCount = 0;
      await bills.update('a', { name: 'Bread' });
      await bills.update('a', bill => ({ ...bill, name: 'Rye' }));
      assert.equal(transformCount, 0);
      await bills.update('a', { paid: '2' });
      assert.equal(await codeOf(bills.update('a', { paid: '4' })), 'invalid-row');
      assert.equal(await codeOf(bills.update('a', { name: undefined })), 'invalid-row');
      assert.equal(await codeOf(bills.update('a', { nmae: 'x' })), 'invalid-row');
      assert.deepEqual(await bills.get('a'), {
        id: 'a',
        name: 'Rye',
        slug: 'rye',
        amount: 350,
        paid: 200,
      });
    });
  }

  it('keep stored values with a validator that cannot be taken apart', async () => {
    const amount = v.pipe(
      v.number(),
      v.transform(euros => euros * 100),
    );
    const inner = v.object({ id: v.string(), name: v.string(), amount });
    const row = { '~standard': { ...inner['~standard'], vendor: 'other' } } as Loose;
    const bills = collection(new MemoryStore(), 'bills', { row });
    await bills.insert({ id: 'a', name: 'Bred', amount: 3.5 });
    assert.deepEqual(await bills.update('a', { name: 'Rye' }), {
      id: 'a',
      name: 'Rye',
      amount: 350,
    });
  });

  it("use the row's alternative of a discriminated union", async () => {
    const kind = z.object({ id: z.string(), kind: z.literal('note') });
    const row = z.discriminatedUnion('kind', [kind, zod.extend({ kind: z.literal('bill') })]);
    const bills = collection(new MemoryStore(), 'bills', { row });
    await bills.insert({ id: 'a', kind: 'bill', name: 'Bred', amount: '3.5', paid: '1' });
    const expected = { id: 'a', kind: 'bill', name: 'Rye', amount: 350, paid: 100 };
    assert.deepEqual(await bills.update('a', { name: 'Rye' }), expected);
  });

  it('keep nested values that a function hands back', async () => {
    const line = v.object({
      price: v.pipe(
        v.number(),
        v.transform(euros => euros * 100),
      ),
    });
    const bills = collection(new MemoryStore(), 'bills', {
      row: v.object({ id: v.number(), lines: v.array(line) }),
    });
    await bills.insert({ id: 1, lines: [{ price: 1 }] });
    await bills.update(1, bill => ({ ...bill, lines: [{ price: 2 }, ...bill.lines] }));
    assert.deepEqual((await bills.get(1))?.lines, [{ price: 200 }, { price: 100 }]);
  });

  it('keep fields that this version does not declare', async () => {
    const store = new MemoryStore();
    const entries = { id: v.number(), n: v.optional(v.number()) };
    const later = collection(store, 'rows', { row: v.object({ ...entries, note: v.string() }) });
    for (const row of [v.object(entries), v.strictObject(entries)]) {
      const former = collection(store, 'rows', { row });
      await later.put({ id: 1, note: 'kept' });
      await former.update(1, { n: 1 });
      await former.update(1, () => ({ id: 1, n: 2 }));
      await former.put({ id: 1, n: 3 });
      await former.insertAll([{ id: 1, n: 4 }], { replace: true });
      await former.update(1, { n: undefined });
      assert.deepEqual(await later.get(1), { id: 1, note: 'kept' });
    }
  });

  it('commit in call order, merged, and fail one by one', async () => {
    const store = new MemoryStore();
    const tasks = tasksOf(store);
    await tasks.insert(task('other', { slug: 'taken' }));
    const before = store.commitCount;
    const calls: Promise<unknown>[] = [
      tasks.insert(task('a')),
      tasks.delete('a'),
      tasks.insertAll([task('a')]),
    ];
    for (let at = 1; at <= 30; at++) calls.push(tasks.update('a', { title: String(at) }));
    await Promise.all(calls);
    assert.equal((await tasks.get('a'))?.title, '30');
    assert.ok(store.commitCount - before <= 6, `${store.commitCount - before} commits`);
    const mixed = [{ owner: 'bob' }, { done: 1 as never }, { slug: 'taken' }, { done: true }];
    const codes = await Promise.all(mixed.map(changes => codeOf(tasks.update('a', changes))));
    assert.deepEqual(codes, ['no error', 'invalid-row', 'duplicate', 'no error']);
    const slugs = ['first', 'taken', 'free'].map(slug => codeOf(tasks.update('a', { slug })));
    assert.deepEqual(await Promise.all(slugs), ['no error', 'duplicate', 'no error']);
    await Promise.all([tasks.insert(task('b')), tasks.clear(), tasks.insert(task('c'))]);
    assert.deepEqual(await tasks.where({}).all(), [task('c')]);
  });

  it('write nothing when they give up waiting', async () => {
    const store = new MemoryStore();
    const tasks = tasksOf(store);
    await tasks.insert(task('a'));
    let open = (): void => {};
    store.gate = new Promise(resolve => (open = resolve));
    const first = tasks.update('a', { title: 'first' });
    assert.equal(await codeOf(tasks.update('a', { done: true }, { timeoutMs: 5 })), 'timeout');
    open();
    await first;
    assert.deepEqual(await tasks.update('a', {}), task('a', { title: 'first' }));
  });

  it('are undone field by field', async () => {
    const store = new MemoryStore();
    const [tasks, undo] = [tasksOf(store), new UndoManager(store)];
    await tasks.insert(task('a'));
    await undo.transaction(tx => tasks.in(tx).update('a', { title: 'oops', slug: 'new' }));
    await tasks.update('a', { done: true });
    await undo.undo();
    assert.deepEqual(await tasks.where({ owner: 'ann', done: true }).all(), [
      task('a', { done: true }),
    ]);
    await tasks.update('a', { title: 'theirs' });
    assert.equal(await codeOf(undo.redo()), 'changed');
  });
});
