import { expect } from 'chai';
import * as v from 'valibot';
import * as z from 'zod';
import { allow } from '../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  UndoManager,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { Club } from '../access/club.ts';
import { codeOf } from './tasks.ts';

let count = 0;
const cents = (euros: number): number => euros * 100;
const VALIBOT = v.object({
  id: v.optional(
    v.pipe(
      v.string(),
      v.transform(id => `#${id}`),
    ),
    () => `${count++}`,
  ),
  fee: v.optional(v.pipe(v.number(), v.transform(cents)), 5),
  place: v.optional(v.object({ code: v.optional(v.number(), () => count++) })),
  any: v.optional(v.unknown()),
});
const ZOD = z.object({
  id: z
    .string()
    .default(() => `${count++}`)
    .transform(id => `#${id}`),
  fee: z.number().transform(cents).default(500),
  place: z.object({ code: z.number().default(() => count++) }).optional(),
  any: z.unknown().optional(),
});

function open(store: PartitionStore, offline = false) {
  const dues = collection(store, 'dues', { row: VALIBOT, offline });
  const plan = actions(store, 'plan', {
    add: (tx, row: v.InferInput<typeof VALIBOT>) => dues.in(tx).insert(row),
    // A new validator in each run, as a function that opens the collection makes it.
    async reopen(tx, id: string) {
      await dues.in(tx).get(id);
      await collection(store, 'dues', { row: { ...VALIBOT }, offline })
        .in(tx)
        .insert({ id });
    },
  });
  const zod = collection(store, 'zod', { row: ZOD, offline }) as unknown as typeof dues;
  return { store, dues, plan, zod };
}

/** Wraps objects as Vue does. */
function reactive<T>(value: T): T {
  if (!/Object|Array/.test(Object.prototype.toString.call(value).slice(8))) return value;
  return new Proxy(value as object, { get: (...args) => reactive(Reflect.get(...args)) }) as T;
}

for (const mode of ['peer', 'offline peer', 'client', 'offline client']) {
  describe(`the input of a write, for the ${mode}`, () => {
    type App = ReturnType<typeof open>;
    function run(test: (own: App, committed: () => Promise<App>) => Promise<void>): Promise<void> {
      let served: App;
      const rules = (_: unknown, ring: PartitionStore) => {
        served = open(ring);
        const terms = { read: 'reader', insert: 'writer', update: 'writer' } as const;
        const calls = Object.values(served.plan).map(call =>
          allow(call as App['plan']['add'], { call: 'writer', accepts: v.any() }),
        );
        return [allow(served.dues, terms), allow(served.zod, terms), ...calls];
      };
      return Club.run(
        async club => {
          const store = mode.endsWith('peer')
            ? await club.join()
            : (await club.admit('writer')).client;
          await test(open(store, mode.startsWith('offline')), async () => {
            await outbox(store).flush();
            expect(outbox(store).state.rejected).to.deep.equal([]);
            return served;
          });
        },
        { rules },
      );
    }

    it('is copied by the call, also from reactive state', () =>
      run(async (own, committed) => {
        const [dues, form] = [reactive(own.dues), reactive({ any: { tags: ['late'] } })];
        const writes = [
          dues.insert(reactive({ id: 'a' })),
          dues.update('#a', form),
          own.plan.add(reactive({ id: 'b', any: form.any })).committed,
        ];
        form.any.tags.length = 0;
        await Promise.all(writes);
        const rows = await reactive((await committed()).dues.where({})).all();
        expect(rows.map(({ any }) => any)).to.deep.equal([{ tags: ['late'] }, { tags: ['late'] }]);
        expect(reactive(outbox(own.store)).state.pending).to.deep.equal([]);
        expect(reactive(new UndoManager(own.store)).state.canUndo).to.equal(false);
      }));

    it('gets its defaults and transforms once, and is stored as the call returns it', () =>
      run(async (own, committed) => {
        for (const name of ['dues', 'zod'] as const) {
          const row = await own[name].insert({ place: {} });
          expect(row.id).to.match(/^#\d+$/);
          expect(row.fee).to.equal(500);
          expect(await (await committed())[name].where({}).all()).to.deep.equal([row]);
        }
      }));

    it('is refused by the call if it cannot be stored', () =>
      run(async ({ dues }, committed) => {
        const row = await dues.insert({ id: 'a' });
        for (const any of [new Date(0), new Map(), [undefined], Infinity, 'x'.repeat(2 ** 20)]) {
          expect(await codeOf(dues.insert({ id: 'b', any }))).to.equal('invalid-argument');
          expect(await codeOf(dues.update('#a', { any }))).to.equal('invalid-argument');
        }
        expect(await (await committed()).dues.where({}).all()).to.deep.equal([row]);
      }));

    it('is not listed in the outbox if the caller has got its refusal', () =>
      run(async ({ dues }, committed) => {
        await dues.insert({ id: 'a' });
        expect(await codeOf(dues.insert({ id: 'a' }))).to.equal('duplicate');
        await committed();
      }));

    it('may come from an action that opens its collection', () =>
      run(async ({ plan }, committed) => {
        await plan.reopen('a').committed;
        expect(await (await committed()).dues.get('#a')).to.deep.equal({ id: '#a', fee: 500 });
      }));
  });
}
